/** What rolling restarts and graceful leaves share: the invariant that a planned stop never removes the quorum. */
import type { Frame } from './frame.ts';

export const quorumInvariant = 'a planned stop never removes the quorum';

/** Tracks since when each voter has been down, and checks each planned stop against that. */
export class QuorumChecker {
  readonly #frame: Frame;
  readonly #downSinceMs = new Map<string, number>();

  constructor(frame: Frame) {
    this.#frame = frame;
  }

  /** Call it after every event. */
  observe(): void {
    const { log, world } = this.#frame;
    for (const name of log.memberNames)
      if (world.isUp(name)) this.#downSinceMs.delete(name);
      else if (!this.#downSinceMs.has(name)) this.#downSinceMs.set(name, world.nowMs);
  }

  /** Checks a stop that happens now. @param detectionMs no protocol can know of a failure that is more recent than this. */
  check(victim: string, detectionMs: number): void {
    const { log, world } = this.#frame;
    const voters = log.memberNames;
    if (!voters.includes(victim)) return;
    const missing = voters.filter(
      (name) => world.nowMs - (this.#downSinceMs.get(name) ?? Infinity) > detectionMs,
    );
    if (voters.length - new Set([victim, ...missing]).size <= voters.length / 2)
      world.fail(quorumInvariant, `${victim} stops while ${missing.join()} of ${voters.join()} is down`);
  }
}
