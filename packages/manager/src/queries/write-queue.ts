/**
 * Fair scheduling and backpressure for client writes. Replicas apply writes serially, so one client's entries delay
 * everyone who writes later. While the database lags behind the Raft log, fewer writes are admitted, and the rest queue
 * here.
 *
 * The limit is AIMD, like TCP's congestion window: it halves when the database lags, and otherwise grows with each write
 * while others wait. A slow disk or network does not lower it, since then the log itself is the bottleneck.
 */
import { type Clock, FairQueue, notBegun } from '@cluster/core';
import type { LogComponent } from '../replication/ports.ts';
import type { Deadline } from '../deadline.ts';

/** The database is behind when it takes longer than this to apply what is agreed on. */
const lateMs = 50;
const limitMin = 2;
const limitAtStart = 8;

export class WriteLine {
  readonly #clock: Clock;
  readonly #log: Pick<LogComponent, 'position' | 'status'>;
  readonly #waiting = new FairQueue<() => void>();
  #limit = limitAtStart;
  #underWay = 0;
  /** An index that was agreed on at that time, and that the database has yet to apply. */
  #mark = { index: 0, atMs: 0 };

  constructor(clock: Clock, log: Pick<LogComponent, 'position' | 'status'>) {
    this.#clock = clock;
    this.#log = log;
  }

  /** Puts a write into the log when it is the turn of its client. */
  async run<T>(client: string, deadline: Deadline, write: () => Promise<T>): Promise<T> {
    if (this.#waiting.size > 0 || this.#underWay >= this.#limit) await this.#turn(client, deadline);
    else this.#underWay++;
    try {
      return await write();
    } finally {
      this.#underWay--;
      this.#adapt();
      this.#goOn();
    }
  }

  async #turn(client: string, deadline: Deadline): Promise<void> {
    let go = (): void => undefined;
    const turn = new Promise<void>((resolve) => {
      go = resolve;
    });
    this.#waiting.push(client, go);
    try {
      await deadline.with(notBegun).limit(turn, 'MANAGER_QUERY_TIMEOUT');
    } catch (error) {
      // It may have got its turn in the last moment, and does not use it.
      if (!this.#waiting.remove(client, go)) {
        this.#underWay--;
        this.#goOn();
      }
      throw error;
    }
  }

  #goOn(): void {
    while (this.#underWay < this.#limit && this.#waiting.size > 0) {
      this.#underWay++;
      this.#waiting.shift()?.();
    }
  }

  #adapt(): void {
    const isFull = this.#underWay + 1 >= this.#limit;
    const { appliedIndex, commitIndex } = this.#log.position?.() ?? this.#log.status();
    const nowMs = this.#clock.nowMs();
    const isLate = appliedIndex < this.#mark.index && nowMs - this.#mark.atMs > lateMs;
    if (isLate) this.#limit = Math.max(limitMin, Math.floor(Math.min(this.#limit, this.#underWay + 1) / 2));
    else if (isFull) this.#limit++;
    // After a change of the limit, what is agreed on from now on shows its effect.
    if (isLate || appliedIndex >= this.#mark.index) this.#mark = { index: commitIndex, atMs: nowMs };
  }
}
