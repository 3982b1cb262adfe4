/**
 * Fair scheduling and backpressure for the writes of clients, and for all Low writes. Replicas apply writes serially, so one client's entries delay
 * everyone who writes later. While the database lags behind the Raft log, fewer writes are admitted, and the rest queue
 * here.
 *
 * The limit is AIMD, like TCP's congestion window: it halves when the database lags, and otherwise grows with each write
 * while others wait. A slow disk or network does not lower it, since then the log itself is the bottleneck.
 *
 * Nothing overtakes a write in the log. So Low writes have a further limit, which halves as soon as they delay each other.
 */
import type { Clock } from '@cluster/core';
import { notBegun, ticketOf } from '@cluster/core/support';
import { Semaphore } from '../../../base/semaphore.ts';
import type { Deadline } from '../../../base/deadline.ts';
import type { LogPort } from '../../../replication/ports.ts';

/** The database lags if it takes longer than this to apply a committed entry. */
const lagMs = 50;
const limitMin = 2;
const limitAtStart = 8;
/** How much longer than the fastest one a Low write may take. */
const lowDelayMs = 20;

export class WriteQueue {
  readonly #clock: Clock;
  readonly #log: Pick<LogPort, 'position' | 'status'>;
  readonly #inFlight: Semaphore;
  readonly #lowInFlight: Semaphore;
  #lowFastestMs = Infinity;
  #lowHalvedMs = -Infinity;
  /** A commit index that the database has yet to apply, and when it was observed. */
  #mark = { index: 0, atMs: 0 };

  constructor(clock: Clock, log: Pick<LogPort, 'position' | 'status'>) {
    this.#clock = clock;
    this.#log = log;
    this.#inFlight = new Semaphore(clock, limitAtStart);
    this.#lowInFlight = new Semaphore(clock, limitMin);
  }

  /** Proposes a write once it is admitted. */
  run<T>(client: string, deadline: Deadline, write: () => Promise<T>): Promise<T> {
    return ticketOf(deadline.signal)?.priority === 'Low'
      ? this.#runLow(client, deadline, write)
      : this.#run(client, deadline, write);
  }

  async #runLow<T>(client: string, deadline: Deadline, write: () => Promise<T>): Promise<T> {
    if (this.#lowInFlight.takeNow() === null)
      await this.#lowInFlight.wait(deadline.with(notBegun), 'MANAGER_QUERY_TIMEOUT', client);
    const startMs = this.#clock.nowMs();
    try {
      const result = await this.#run(client, deadline, write);
      this.#adaptLow(startMs);
      return result;
    } finally {
      this.#lowInFlight.release();
    }
  }

  #adaptLow(startMs: number): void {
    // Only writes admitted after a decrease show its effect.
    if (startMs < this.#lowHalvedMs) return;
    const { permits } = this.#lowInFlight;
    const nowMs = this.#clock.nowMs();
    const tookMs = nowMs - startMs;
    this.#lowFastestMs = Math.min(this.#lowFastestMs, tookMs);
    if (tookMs <= this.#lowFastestMs + lowDelayMs) {
      if (permits.taken >= permits.limit) permits.limit++;
      return;
    }
    // At the minimum, the delay has another cause, such as a slower network.
    if (permits.limit === limitMin) this.#lowFastestMs = tookMs;
    permits.limit = Math.max(limitMin, Math.floor(Math.min(permits.limit, permits.taken) / 2));
    this.#lowHalvedMs = nowMs;
  }

  async #run<T>(client: string, deadline: Deadline, write: () => Promise<T>): Promise<T> {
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
