/** Buttons for faults of the shown node. Each starts another run with that fault, and leaves the current run unchanged. */
import { computed } from '@preact/signals';
import type { JSX } from 'preact';
import { dependOn } from '../depend-on.ts';
import { reaches } from '../run/moments.ts';
import { fork, forkObstacle, index, isPlaying, moment, run, shownNode } from '../state.ts';

/** Everything that the buttons depend on. With many nodes it would take too long to render them again at each step. */
const situation = computed(() => {
  const { value } = run;
  const now = moment.value;
  const name = shownNode.value;
  const status = value?.log.statusAt(name, index.value).status;
  const { isPaused = false } = now.nodes.get(name) ?? {};
  return JSON.stringify([
    value?.id,
    forkObstacle.value,
    value?.log.nodes.length,
    name,
    status,
    isPaused,
    isPlaying.value,
    now.sides,
    [...now.cuts],
  ]);
});

export function NodeActions(): JSX.Element | null {
  dependOn(situation);
  const value = run.peek();
  const name = shownNode.peek();
  if (value === null || value.log.isReal || name === '') return null;
  const { log } = value;
  const now = moment.peek();
  const node = now.nodes.get(name);
  const others = log.nodes.filter((other) => other !== name);
  const { status, index: from } = log.statusAt(name, index.peek());
  const isDown = status === 'down' && from !== -1;
  const obstacle = forkObstacle.peek();
  const isCut = others.some((other) => !reaches(now, name, other) || !reaches(now, other, name));
  return (
    <fieldset class="acts" disabled={obstacle !== null}>
      <b>{name}</b>
      {isDown ? (
        <button title="Restart the node from its disk (r)" onClick={() => restartNode(name)}>
          Restart
        </button>
      ) : (
        <>
          <button title="Kill the process (k)" onClick={() => crashNode(name)}>
            Crash
          </button>
          {node?.isPaused === true ? (
            <button onClick={() => fork(`${name} resumes`, { type: 'resume', node: name })}>Resume</button>
          ) : (
            <button
              title="Suspend the process while time passes"
              onClick={() => fork(`${name} freezes`, { type: 'pause', node: name })}
            >
              Freeze
            </button>
          )}
        </>
      )}
      {isCut ? null : (
        <button title="Partition the node from all others" onClick={() => isolateNode(name)}>
          Isolate
        </button>
      )}
      <select
        aria-label="Cut or heal a link"
        title={isPlaying.value ? 'Pause first' : ''}
        disabled={isPlaying.value}
        value=""
        onChange={(event) => {
          const [type = '', from = '', to = ''] = event.currentTarget.value.split('\n');
          event.currentTarget.value = '';
          if (type === 'cut' || type === 'mend') fork(`${type} ${from} → ${to}`, { type, from, to });
        }}
      >
        <option value="">Link…</option>
        {(isPlaying.value ? [] : others).flatMap((other) =>
          (
            [
              [name, other],
              [other, name],
            ] as const
          ).map(([from, to]) => {
            const type = now.cuts.has(`${from}>${to}`) ? 'mend' : 'cut';
            return (
              <option key={`${from}>${to}`} value={`${type}\n${from}\n${to}`}>
                {type} {from} → {to}
              </option>
            );
          }),
        )}
      </select>
      {now.sides.length > 0 || now.cuts.size > 0 ? (
        <button
          title="Heal all partitions and cut links"
          onClick={() => fork('the network heals', { type: 'heal' })}
        >
          Heal all
        </button>
      ) : null}
      {obstacle === null ? null : <p>{obstacle}</p>}
    </fieldset>
  );
}

export const crashNode = (node: string): void => fork(`${node} crashes`, { type: 'crash', node });
export const restartNode = (node: string): void => fork(`${node} restarts`, { type: 'restart', node });

function isolateNode(node: string): void {
  const others = run.value?.log.nodes.filter((other) => other !== node) ?? [];
  fork(`${node} is isolated`, { type: 'partition', sides: [[node], others] });
}
