/** Play, pause, steps and the slider. */
import type { JSX } from 'preact';
import { dependOn } from '../depend-on.ts';
import { lookAhead, looked, stopLooking } from '../futures.ts';
import { play } from '../playback.ts';
import { timeIn } from '../run/times.ts';
import {
  forkObstacle,
  growth,
  isFocused,
  isPlaying,
  run,
  seek,
  seekTime,
  speed,
  speeds,
  step,
  textMs,
} from '../state.ts';
import { isByHand } from './hand-events.tsx';
import { isByStep, zoomBy } from './space-time.tsx';
import { seekListed } from './step-log.tsx';

const speedName = (value: number): string => (value >= 1 ? `${value}×` : `1/${Math.round(1 / value)}×`);

const Icon = ({ path }: { path: string }): JSX.Element => (
  <svg width="14" height="14" aria-hidden="true" class="icon">
    <path d={path} />
  </svg>
);

export function Controls(): JSX.Element {
  dependOn(growth);
  const log = run.value?.log;
  const broke = log?.broke;
  const end = log?.endMs ?? 0;
  return (
    <footer class="controls">
      <div class="buttons">
        <button title="First step (Home)" aria-label="First step" onClick={() => seek(-1)}>
          <Icon path="M3 2v10M12 2v10L5 7z" />
        </button>
        <button title="Step back (←)" aria-label="Step back" onClick={() => seekListed(-1)}>
          <Icon path="M10 2v10L3 7z" />
        </button>
        <button
          class="play"
          title="Play or pause (space)"
          aria-label={isPlaying.value ? 'Pause' : 'Play'}
          onClick={play}
        >
          <Icon path={isPlaying.value ? 'M4 2v10M10 2v10' : 'M3 1v12l9-6z'} />
        </button>
        <button title="Step (→)" aria-label="Step" onClick={() => seekListed(1)}>
          <Icon path="M4 2v10l7-5z" />
        </button>
        <button title="Last step (End)" aria-label="Last step" onClick={() => seek(Infinity)}>
          <Icon path="M11 2v10M2 2v10l7-5z" />
        </button>
      </div>
      <select
        aria-label="Speed"
        title="Speed (- and +)"
        value={speed.value}
        onChange={(event) => (speed.value = Number(event.currentTarget.value))}
      >
        {speeds.map((value) => (
          <option key={value} value={value}>
            {speedName(value)}
          </option>
        ))}
      </select>
      <div class="slider">
        <input
          type="range"
          aria-label="Time"
          min={0}
          max={end}
          step="any"
          value={Math.min(textMs.value, end)}
          onInput={(event) => seekTime(Number(event.currentTarget.value))}
        />
        {broke === undefined || end === 0 ? null : (
          <i class="mark" style={{ left: `${(broke.t / end) * 100}%` }} title={broke.invariant} />
        )}
      </div>
      <output>
        <b>{log && timeIn(log, textMs.value)}</b> step {step.value?.seq ?? 0} of {log?.steps.at(-1)?.seq ?? 0}
      </output>
      <span class="gap" />
      {log?.isReal !== false || isByHand() ? null : (
        <button
          disabled={forkObstacle.value !== null}
          title={
            forkObstacle.value ??
            'Continue from many steps with other seeds. The strip shows how many of these runs fail'
          }
          onClick={() => (looked.value === null ? void lookAhead() : stopLooking())}
        >
          {looked.value === null ? 'Futures' : `Stop: ${looked.value} futures`}
        </button>
      )}
      <button
        aria-pressed={isFocused.value}
        title="List only the causes and effects of this step (h)"
        onClick={() => (isFocused.value = !isFocused.value)}
      >
        Causal chain
      </button>
      <button
        aria-pressed={isByStep.value}
        title="Space the steps evenly instead of by time (t)"
        onClick={() => (isByStep.value = !isByStep.value)}
      >
        Even spacing
      </button>
      <button aria-label="Zoom out" title="Zoom out" onClick={() => zoomBy(1 / 1.5)}>
        −
      </button>
      <button aria-label="Zoom in" title="Zoom in" onClick={() => zoomBy(1.5)}>
        +
      </button>
    </footer>
  );
}
