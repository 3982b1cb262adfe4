/**
 * Decides when push/pull runs ahead of its period: after a join, and while the pool grows.
 *
 * Members that join concurrently miss some of each other's announcements, because a member gossips only to those that it already
 * knows. Older members miss some too, because the new ones do not gossip what their seed told them.
 *
 * Deviation: memberlist leaves these gaps to the periodic push/pull, which takes 90 s in a pool of a hundred.
 */
import type { CheckpointOf } from '@cluster/core/support';

const firstDelayMs = 1000;
/** Caps the backoff during a burst, so that the last members of a slow start are found as quickly as the first. */
const burstDelayMsMax = 4000;
// A burst is relative to the pool size: a few joins must not make a thousand members exchange their full state.
const burstShare = 0.1;
const burstMembersMin = 4;

/** `known` is the number of members on record, in any state: a member that returns from the dead is not growth. */
export class EarlySync {
  /** The delay of the pending early push/pull; null while push/pull is periodic. */
  #delayMs: number | null = null;
  /** Members on record when the pending push/pull was scheduled. */
  #known = 0;

  reset(known: number): void {
    this.#delayMs = null;
    this.#known = known;
  }

  /** Whether so many members have appeared that the pending push/pull would come too late. */
  isDue(known: number): boolean {
    return (this.#delayMs ?? Infinity) > burstDelayMsMax && this.#isBurst(known);
  }

  /** @returns the delay of the first early push/pull. */
  start(known: number): number {
    this.#delayMs = firstDelayMs;
    this.#known = known;
    return firstDelayMs;
  }

  /** Called at each push/pull. @returns the delay until the next one. */
  next(known: number, periodMs: number): number {
    let delayMs = Infinity;
    if (this.#delayMs !== null && known > this.#known)
      delayMs = Math.min(2 * this.#delayMs, this.#isBurst(known) ? burstDelayMsMax : Infinity);
    this.#delayMs = delayMs < periodMs ? delayMs : null;
    this.#known = known;
    return this.#delayMs ?? periodMs;
  }

  checkpoint() {
    return { delayMs: this.#delayMs, known: this.#known };
  }

  restore({ delayMs, known }: CheckpointOf<EarlySync>): void {
    this.#delayMs = delayMs;
    this.#known = known;
  }

  #isBurst(known: number): boolean {
    return known - this.#known >= Math.max(burstMembersMin, burstShare * this.#known);
  }
}
