/**
 * Whether watchers should leave a replica. It cannot tell its lag from its own log, so it checks with a read barrier: about once a second
 * while its log moves or its leader is missing. An idle Raft group gets no barrier, and can quiesce.
 */
import type { Clock } from '@cluster/core';
import type { Replica } from '../../replication/replica.ts';

const everyMs = 1000;
/** A replica lags if a read barrier takes longer. */
const lagMsMax = 1000;
const silenceMsMax = 2000;

export class LagProbe {
  readonly #clock: Clock;
  readonly #replica: Replica;
  /** The commit index when the last barrier passed; null if it has failed. */
  #provenIndex: number | null = -1;
  #dueMs = -Infinity;
  /** When the barrier that is in flight began. */
  #sinceMs = Infinity;

  constructor(clock: Clock, replica: Replica) {
    this.#clock = clock;
    this.#replica = replica;
  }

  /** Starts a barrier in the background if one is due. */
  isLagging(): boolean {
    const nowMs = this.#clock.nowMs();
    if (nowMs >= this.#dueMs && this.#isInDoubt()) void this.#probe(nowMs);
    return this.#provenIndex === null || nowMs - this.#sinceMs > lagMsMax;
  }

  #isInDoubt(): boolean {
    const { freshness, log } = this.#replica;
    return (
      log.position().commitIndex !== this.#provenIndex ||
      freshness.leaderlessMs !== null ||
      (log.silenceMs?.() ?? 0) > silenceMsMax
    );
  }

  async #probe(nowMs: number): Promise<void> {
    this.#dueMs = Infinity;
    this.#sinceMs = nowMs;
    const { commitIndex } = this.#replica.log.position();
    try {
      await this.#replica.barrier({ timeoutMs: lagMsMax });
      this.#provenIndex = commitIndex;
    } catch {
      this.#provenIndex = null;
    }
    this.#sinceMs = Infinity;
    this.#dueMs = nowMs + everyMs;
  }
}
