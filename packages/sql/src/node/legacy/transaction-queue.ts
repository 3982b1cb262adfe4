/**
 * The queue of one node's two-phase commit write transactions. Their clients have seen results, so the cluster cannot retry them, and a
 * conflict would be the client's error. The first in the queue takes the database lock. If it stays first for too long, the next one
 * starts, and only risks a conflict.
 */
import type { Clock, TimerHandle } from '@cluster/core';
import { FairQueue } from '@cluster/core/support';
import { SqliteError } from '../clients/sqlite-error.ts';

export class TransactionQueue {
  readonly #clock: Clock;
  readonly #firstMs: number;
  readonly #waitMaxMs: number;
  readonly #waiting = new FairQueue<() => void>();
  #isTaken = false;

  /** @param waitMaxMs how long a transaction waits at most. */
  constructor(clock: Clock, firstMs = 2000, waitMaxMs = 30_000) {
    this.#clock = clock;
    this.#firstMs = firstMs;
    this.#waitMaxMs = waitMaxMs;
  }

  /**
   * Waits until this transaction is the first. @returns a function that lets the next one begin.
   * @param client who waits, for fair scheduling.
   * @throws SqliteError `SQLITE_BUSY`
   */
  async enter(client: string | null = null): Promise<() => void> {
    const caller = client ?? '';
    await new Promise<void>((resolve, reject) => {
      const timeout = this.#clock.setTimer(this.#waitMaxMs, () => {
        this.#waiting.remove(caller, begin);
        reject(new SqliteError('SQLITE_BUSY', 'database is locked'));
      });
      const begin = (): void => {
        timeout.cancel();
        resolve();
      };
      this.#waiting.push(caller, begin);
      this.#next();
    });
    let timer: TimerHandle | null = null;
    const leave = (): void => {
      if (timer === null) return;
      timer.cancel();
      timer = null;
      this.#isTaken = false;
      this.#next();
    };
    timer = this.#clock.setTimer(this.#firstMs, leave);
    return leave;
  }

  #next(): void {
    if (this.#isTaken) return;
    const begin = this.#waiting.shift();
    this.#isTaken = begin !== undefined;
    begin?.();
  }
}
