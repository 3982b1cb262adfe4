/** Plays a run at the chosen speed, until its end or a breakpoint. */
import { effect } from '@preact/signals';
import { stopAtBreakpoint } from './breakpoints.ts';
import { grow, index, isPlaying, run, seek, seekTime, speed, timeMs } from './state.ts';

export function play(): void {
  const { value } = run;
  if (value === null) return;
  const isAtEnd = value.isOver && index.value === value.log.length - 1;
  if (isAtEnd && !isPlaying.value) seek(-1);
  isPlaying.value = !isPlaying.value;
}

/**
 * Messages move in every frame. The current step advances less often, because rendering every panel takes longer than a frame in a
 * large cluster. It is one signal, so all panels always show the same step.
 */
const stepEveryMs = (nodes: number): number => (nodes > 12 ? 250 : 50);

/** A longer time without any step is skipped. */
const idleMsMax = 50;

effect(() => {
  if (!isPlaying.value) return undefined;
  let [lastFrameMs, lastStepMs] = [performance.now(), 0];
  const frame = (nowMs: number): void => {
    const { value } = run;
    if (value === null) return;
    const passedMs = Math.min(100, Math.max(0, nowMs - lastFrameMs));
    lastFrameMs = nowMs;
    request = requestAnimationFrame(frame);
    const { log, playsUntilMs } = value;
    const endMs = Math.min(
      value.isOver ? log.endMs : Infinity,
      timeMs.peek() < playsUntilMs ? playsUntilMs : Infinity,
    );
    // Hours may lie between the rare transitions that a real node has kept.
    const nextMs = log.gaps.length === 0 ? 0 : log.timeAt(index.peek() + 1) - idleMsMax;
    const toMs = Math.min(endMs, Math.max(nextMs, timeMs.peek() + passedMs * speed.peek()));
    if (toMs < endMs && nowMs - lastStepMs < stepEveryMs(log.nodes.length)) {
      timeMs.value = toMs;
      return grow();
    }
    lastStepMs = nowMs;
    if (stopAtBreakpoint(index.peek(), log.indexAt(toMs))) return;
    seekTime(toMs);
    if (toMs === endMs) isPlaying.value = false;
  };
  let request = requestAnimationFrame(frame);
  return () => cancelAnimationFrame(request);
});
