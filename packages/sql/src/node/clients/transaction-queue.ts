/**
 * The line in which the write transactions of a node's clients wait. Such a program has seen the results of its statements, so nobody can repeat them
 * for it, and a conflict would be its error.
 *
 * The first in the line takes its turn among all writers of the cluster. That avoids conflicts; the votes of the database decide what is committed. So
 * whoever stays first for long lets the next one try, and only risks a conflict.
 */
import { FairQueue } from '@cluster/core';
import { SqliteError } from './sqlite-error.ts';

export class TransactionQueue {
  readonly #firstMs: number;
  readonly #patienceMs: number;
  readonly #waiting = new FairQueue<() => void>();
  #isTaken = false;

  /** @param patienceMs how long anybody waits. */
  constructor(firstMs = 2000, patienceMs = 30_000) {
    this.#firstMs = firstMs;
    this.#patienceMs = patienceMs;
  }

  /**
   * Waits until this transaction is the first. @returns a function that lets the next one begin.
   * @param client who waits: one with many transactions holds up nobody else.
   * @throws SqliteError `SQLITE_BUSY`
   */
  async enter(client: string | null = null): Promise<() => void> {
    const line = client ?? '';
    await new Promise<void>((resolve, reject) => {
      const giveUp = setTimeout(() => {
        this.#waiting.remove(line, begin);
        reject(new SqliteError('SQLITE_BUSY', 'database is locked by the transactions of others'));
      }, this.#patienceMs).unref();
      const begin = (): void => {
        clearTimeout(giveUp);
        resolve();
      };
      this.#waiting.push(line, begin);
      this.#next();
    });
    let timer: NodeJS.Timeout | null = null;
    const leave = (): void => {
      if (timer === null) return;
      clearTimeout(timer);
      timer = null;
      this.#isTaken = false;
      this.#next();
    };
    timer = setTimeout(leave, this.#firstMs).unref();
    return leave;
  }

  #next(): void {
    if (this.#isTaken) return;
    const begin = this.#waiting.shift();
    this.#isTaken = begin !== undefined;
    begin?.();
  }
}
