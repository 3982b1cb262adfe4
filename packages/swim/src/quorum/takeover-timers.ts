/**
 * The timers of keep-majority without an explicit `stabilityMs`: one for each missing member.
 *
 * No grant or lease expires under this strategy, so a member that is cut off holds quorum until it has declared the majority dead. It
 * therefore counts, and is not taken over, until it has itself been missing for the detection bound. One window for all members would
 * restart at every change: crashes in sequence would add up to a lost majority, and a flapping member would block every takeover.
 */
export interface TakeoverTimer {
  readonly name: string;
  readonly startedAtMs: number;
  readonly dueAtMs: number;
}

/** Starts a timer for each of `names` that has none, and drops the timers of all other members. */
export const timersFor = (
  timers: readonly TakeoverTimer[],
  names: readonly string[],
  nowMs: number,
  boundMs: number,
): readonly TakeoverTimer[] =>
  names.map(
    (name) =>
      timers.find((timer) => timer.name === name) ?? { name, startedAtMs: nowMs, dueAtMs: nowMs + boundMs },
  );

/**
 * The timers when this node regains quorum. The time without quorum does not count, because the missing members may have been the
 * majority. Gossip revives them one by one after a partition, so each gets at least `graceMs` more.
 */
export const resumed = (
  timers: readonly TakeoverTimer[],
  lostAtMs: number,
  nowMs: number,
  graceMs: number,
): readonly TakeoverTimer[] =>
  timers.map((timer) => {
    const leftMs = timer.dueAtMs - Math.max(lostAtMs, timer.startedAtMs);
    return { ...timer, dueAtMs: nowMs + Math.max(leftMs, graceMs) };
  });

/** Time until the first timer expires; null if there is none. */
export const firstDueInMs = (timers: readonly TakeoverTimer[], nowMs: number): number | null =>
  timers.length === 0
    ? null
    : Math.max(0, Math.ceil(Math.min(...timers.map(({ dueAtMs }) => dueAtMs)) - nowMs));
