/**
 * SQLite cannot turn foreign keys off inside a transaction. So a transaction that turns out to be a table rebuild starts again, and replays
 * its steps.
 */
import type { SqlSuccess } from '../../../results.ts';
import type { Counters, Step } from '../../../script.ts';
import { bytesOf } from '../../sqlite/rows.ts';
import { isUnchanged } from '../../transactions/seen-results.ts';
import type { OpenTransaction } from '../open-transaction.ts';

/** Of the results that are kept for comparison. */
const resultBytesMax = 256 * 1024;

export class TransactionHistory {
  /** Those of the connection when the transaction began. */
  readonly counters: Counters;
  #steps: { readonly step: Step; readonly result: SqlSuccess }[] | null = [];
  #bytes = 0;

  constructor(counters: Counters) {
    this.counters = counters;
  }

  get isComplete(): boolean {
    return this.#steps !== null;
  }

  add(step: Step, result: SqlSuccess): SqlSuccess {
    if (result.rows.some((row) => (this.#bytes += bytesOf(row)) > resultBytesMax)) this.discard();
    this.#steps?.push({ step, result });
    return result;
  }

  discard(): void {
    this.#steps = null;
  }

  /** @returns whether all results are those that the client has seen. */
  async replay(transaction: OpenTransaction): Promise<boolean> {
    for (const { step, result } of this.#steps ?? [])
      if (!isUnchanged(await transaction.run(step), result)) return false;
    return this.isComplete;
  }
}
