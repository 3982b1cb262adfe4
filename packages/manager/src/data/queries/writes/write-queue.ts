/**
 * Fair scheduling and backpressure for client writes. Replicas apply writes serially, so one client's entries delay
 * everyone who writes later. While the database lags behind the Raft log, fewer writes are admitted, and the rest queue
 * here.
 *
 * The limit is AIMD, like TCP's congestion window: it halves when the database lags, and otherwise grows with each write
 * while others wait. A slow disk or network does not lower it, since then the log itself is the bottleneck.
 */
import type { Clock } from '@cluster/core';
import { notBegun } from '@cluster/core/support';
import { Semaphore } from '../../../base/semaphore.ts';
import type { Deadline } from '../../../base/deadline.ts';
import type { CompleteLog } from '../../../replication/ports.ts';

/** The database lags if it takes longer than this to apply a committed entry. */
const lagMs = 50;
const limitMin = 2;
const limitAtStart = 8;

export class WriteQueue {
  readonly #clock: Clock;
  readonly #log: Pick<CompleteLog, 'position' | 'status'>;
  readonly #inFlight: Semaphore;
  /** A commit index that the database has yet to apply, and when it was observed. */
  #mark = { index: 0, atMs: 0 };

  constructor(clock: Clock, log: Pick<CompleteLog, 'position' | 'status'>) {
    this.#clock = clock;
    this.#log = log;
    this.#inFlight = new Semaphore(clock, limitAtStart);
  }

  /** Proposes a write once it is admitted. */
  async run<T>(client: string, deadline: Deadline, write: () => Promise<T>): Promise<T> {
    if (this.#inFlight.takeNow() === null)
      await this.#inFlight.wait(deadline.with(notBegun), 'MANAGER_QUERY_TIMEOUT', client);
    try {
      return await write();
    } finally {
      this.#adapt();
      this.#inFlight.release();
    }
  }

  #adapt(): void {
    const { permits } = this.#inFlight;
    const { appliedIndex, commitIndex } = this.#log.position();
    const nowMs = this.#clock.nowMs();
    const isLagging = appliedIndex < this.#mark.index && nowMs - this.#mark.atMs > lagMs;
    if (isLagging) permits.limit = Math.max(limitMin, Math.floor(Math.min(permits.limit, permits.taken) / 2));
    else if (permits.taken >= permits.limit) permits.limit++;
    // Only entries committed after a change of the limit show its effect.
    if (isLagging || appliedIndex >= this.#mark.index) this.#mark = { index: commitIndex, atMs: nowMs };
  }
}
