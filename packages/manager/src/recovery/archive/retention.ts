/** Deletes what no restorable time needs any more, within one timeline. */
import { expiredObject, sequenceOf } from './names.ts';
import { type ArchivePlace, putObject } from './objects.ts';
import { readTimeline, type Timeline } from './timeline.ts';

export interface RetentionTimes {
  readonly nowMs: number;
  readonly keepMs: number;
}

/** A longer time between two increments is an outage, or a jump of the clock. */
const stepMsMax = 2 * 3_600_000;

/** The lowest sequence number that is still needed. A point needs no object below that of its base. */
export function firstNeeded(timeline: Timeline, { nowMs, keepMs }: RetentionTimes): number {
  const { chain, expiredBelow, increments, tip } = timeline;
  const horizonMs = Math.min(nowMs, tip?.timeMs ?? 0) - keepMs;
  let [ageMs, laterMs] = [0, tip?.timeMs ?? 0];
  // This point serves the oldest time that is kept. Its age is also summed along the chain, so that a jump of the clock expires little.
  const oldest = chain.findLast((one) => {
    ageMs += Math.min(Math.max(0, laterMs - one.timeMs), stepMsMax);
    laterMs = one.timeMs;
    return ageMs >= keepMs && one.timeMs <= horizonMs && one.isOneCut && timeline.isRestorable(one);
  });
  if (oldest === undefined) return expiredBelow;
  // The time of a clock that has since been set back must not hold back retention until it comes.
  const isKept = (timeMs: number): boolean =>
    timeMs > horizonMs && timeMs <= Math.max(nowMs, tip?.timeMs ?? 0);
  return increments
    .values()
    .filter(
      (one) =>
        one === oldest ||
        one === timeline.latest ||
        isKept(one.timeMs) ||
        sequenceOf(one.id) > sequenceOf(oldest.id),
    )
    .filter((one) => one.base === null || timeline.isPoint(one))
    .reduce((first, { base, id }) => Math.min(first, sequenceOf(base ?? id)), sequenceOf(oldest.id));
}

const deletesMax = 16;

/**
 * Records what expires before it deletes that, so that a reader can tell an expired object from a lost one.
 * @returns how many objects it has deleted.
 */
export async function prune(place: ArchivePlace, times: RetentionTimes): Promise<number> {
  const { store, signal } = place;
  const timeline = await readTimeline(place);
  const first = firstNeeded(timeline, times);
  if (first > timeline.expiredBelow) await putObject(place, expiredObject(timeline.id, first), []);
  const expired = [...timeline.objects].filter(([, sequence]) => sequence < first);
  expired.sort(([, a], [, b]) => a - b);
  for (let at = 0; at < expired.length; at += deletesMax)
    await Promise.all(expired.slice(at, at + deletesMax).map(([name]) => store.delete(name, { signal })));
  return expired.length;
}
