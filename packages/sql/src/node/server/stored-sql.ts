/** The SQL strings that Hrana clients store, and refer to by ID. */
import type { Shares } from '@cluster/core/support';
import type { Batch, HranaRequest, StreamRequest, Text } from './hrana-requests.ts';
import { SqliteError } from '../clients/sqlite-error.ts';
import { withCheckedSize } from './statement-size.ts';

/** The cost of storing a SQL string, in addition to its characters. */
const storedOverhead = 100;

/** The SQL strings that a client has stored under ids. */
export class StoredSql {
  readonly #client: string;
  readonly #shares: Shares;
  readonly #strings = new Map<number, string>();

  /** @param shares the stored characters of all clients. */
  constructor(client: string, shares: Shares) {
    this.#client = client;
    this.#shares = shares;
  }

  get size(): number {
    return this.#strings.size;
  }

  /** The first ID that the requests would store while it is in use, which is a protocol error. Null: there is none. */
  reusedId(requests: readonly HranaRequest[]): number | null {
    const isUsed = new Map<number, boolean>();
    for (const request of requests) {
      if (request.type !== 'store_sql' && request.type !== 'close_sql') continue;
      const [id, stores] = [request.sql_id, request.type === 'store_sql'];
      if (stores && (isUsed.get(id) ?? this.#strings.has(id))) return id;
      isUsed.set(id, stores);
    }
    return null;
  }

  /** @param sql undefined: removes the id. @throws SqliteError */
  set(id: number, sql: string | undefined): void {
    const old = this.#strings.get(id);
    if (old !== undefined) this.#shares.remove(this.#client, old.length + storedOverhead);
    this.#strings.delete(id);
    if (sql === undefined) return;
    if (!this.#shares.fits(this.#client, sql.length + storedOverhead))
      throw new SqliteError(
        'SQLITE_ERROR',
        'the client has reached its limit of stored SQL: close some statements',
      );
    this.#shares.add(this.#client, sql.length + storedOverhead);
    this.#strings.set(id, sql);
  }

  clear(): void {
    for (const id of this.#strings.keys()) this.set(id, undefined);
  }

  /** The request with the SQL that its ids stand for now. */
  resolved(given: StreamRequest): StreamRequest {
    if (given.type === 'execute') return { ...given, stmt: this.#resolved(given.stmt) };
    if (given.type === 'batch') return { ...given, batch: this.resolvedBatch(given.batch) };
    return given.type === 'get_autocommit' ? given : this.#resolved(given);
  }

  resolvedBatch({ steps }: Batch): Batch {
    return { steps: steps.map((step) => ({ ...step, stmt: this.#resolved(step.stmt) })) };
  }

  /** @throws SqliteError */
  sqlOf(given: Text): string {
    const { sql } = this.#resolved(given);
    if (sql === undefined)
      throw new SqliteError('SQLITE_ERROR', 'the request has neither SQL nor a stored sql_id');
    return withCheckedSize(sql).toWellFormed();
  }

  #resolved<T extends Text>(given: T): T {
    return given.sql !== undefined || given.sql_id === undefined
      ? given
      : { ...given, sql: this.#strings.get(given.sql_id) };
  }
}
