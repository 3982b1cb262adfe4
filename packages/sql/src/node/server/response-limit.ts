/**
 * Limits the results in one Hrana response, and charges them to the server's memory budget. A request may have any number of statements.
 *
 * The size of a result is known only once it is in memory. To reserve the maximum for each statement would let only a few run at a time. So
 * a query runs first, and is charged for its real size. If its result does not fit, it drops that, waits for so much memory, and runs
 * again.
 */
import type { SqlSuccess } from '../../results.ts';
import { parseStatements } from '../../statements.ts';
import { beginsWithControl } from '../sqlite/control-statements.ts';
import { bytesOf } from '../sqlite/rows.ts';
import { HttpError } from './http-error.ts';
import type { Lease } from './memory-budget.ts';
import type { QuerySlots } from './query-slots.ts';
import { SqliteError } from '../clients/sqlite-error.ts';
import type { ResultLimit } from '../clients/connection.ts';

export const responseBytesMax = 256 * 1024 * 1024;
/** The memory of a value in a response, in addition to its data. */
export const valueOverheadBytes = 64;
const limitText = `the limit of ${responseBytesMax / 2 ** 20} MiB`;

export function isQuery(sql: string): boolean {
  try {
    return !beginsWithControl(sql) && parseStatements(sql).every(({ readOnly }) => readOnly);
  } catch {
    // It is invalid, or has a control statement among others.
    return false;
  }
}

export class ResponseLimit implements ResultLimit {
  readonly lease: Lease;
  readonly #slots: QuerySlots | undefined;
  #bytes = 0;

  /** @param lease its owner releases it when the response is sent. */
  constructor(lease: Lease, slots?: QuerySlots) {
    this.lease = lease;
    this.#slots = slots;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get isReached(): boolean {
    return this.#bytes >= responseBytesMax;
  }

  /** Counts a result within {@link admit}. */
  count({ columns, rows }: SqlSuccess): void {
    this.#bytes += bytesOf(columns) + (columns.length + 1) * valueOverheadBytes;
    for (const row of rows) this.#bytes += bytesOf(row) + row.length * valueOverheadBytes;
  }

  /** Counts and charges anything else in the response. */
  add(bytes: number): void {
    this.lease.forceResize((this.#bytes += bytes));
  }

  /** @throws SqliteError if the limit is reached */
  check(): void {
    if (this.isReached)
      throw new SqliteError(
        'SQL_RESULT_TOO_LARGE',
        `the statement was not executed, because the earlier results of the request exceed ${limitText}`,
      );
  }

  /**
   * Executes a statement and counts its result.
   * @throws SqliteError instead if the limit is reached, unless the statement may end a transaction
   */
  async run(sql: string, execute: () => Promise<SqlSuccess>): Promise<SqlSuccess> {
    if (this.isReached && !beginsWithControl(sql)) this.check();
    return this.admit(isQuery(sql) ? sql : null, async () => {
      const result = await execute();
      this.count(result);
      return result;
    });
  }

  /**
   * Runs work that counts its results, and charges them.
   * @param query its SQL, if the work only reads, and so may wait and run again.
   * @throws SqliteError `SQLITE_BUSY` if it has waited too long for memory
   */
  async admit<T>(query: string | null, work: () => Promise<T>): Promise<T> {
    const { lease } = this;
    const before = this.#bytes;
    // Other writers may be waiting for a transaction, which has one result in flight at most.
    const leave = query === null || lease.isInTransaction() ? null : await this.#slots?.enter(lease, query);
    let first: { readonly result: T } | null;
    try {
      // The result must not be reachable from this function while it waits.
      first = await work().then((result) =>
        lease.tryResize(this.#bytes) || query === null ? { result } : null,
      );
    } finally {
      leave?.(this.#bytes - before);
    }
    if (first === null) {
      const needed = this.#bytes;
      this.#bytes = before;
      await this.#reserve(needed);
    }
    const result = first === null ? await work() : first.result;
    lease.forceResize(this.#bytes);
    return result;
  }

  async #reserve(bytes: number): Promise<void> {
    await this.lease.resize(bytes).catch((error: HttpError) => {
      throw new SqliteError('SQLITE_BUSY', error.message);
    });
  }
}

export const responseTooLarge = (bytesMax: number): HttpError =>
  new HttpError(
    500,
    'RESPONSE_TOO_LARGE',
    `The request was executed, but its response exceeds the limit of ${bytesMax / 2 ** 20} MiB for a forwarded request.`,
  );
