/**
 * The requests that an expired stream still accepts. libSQL's Rust client keeps its last baton after an HTTP error, so `ROLLBACK` is the
 * only way in which its connection can recover. Any other statement would run outside the transaction that its client takes to be open.
 */
import { noRows, type SqlSuccess } from '../../results.ts';
import type { BoundStatement } from '../clients/bind.ts';
import { Connection } from '../clients/connection.ts';
import { controlStatement } from '../sqlite/control-statements.ts';
import type { HranaRequest, Text } from './hrana-requests.ts';

/** Replaces the connection of an expired stream, for requests that pass {@link onlyRollsBack}. */
export class LostConnection extends Connection {
  /** False once the client has rolled back. From then on it is an ordinary connection. */
  #isLost = true;

  override get isAutocommit(): boolean {
    return !this.#isLost && super.isAutocommit;
  }

  override async execute(statement: BoundStatement): Promise<SqlSuccess> {
    if (!this.#isLost) return super.execute(statement);
    this.#isLost = false;
    this.state.flags.defer_foreign_keys = false;
    return noRows;
  }

  override async executeAll(sql: string): Promise<void> {
    await (this.#isLost ? this.execute({ sql, params: [] }) : super.executeAll(sql));
  }
}

/** Whether the requests execute or describe `ROLLBACK`, and no other SQL. */
export function onlyRollsBack(requests: readonly HranaRequest[]): boolean {
  const stored = new Map<number | undefined, string>();
  let hasRollback = false;
  for (const request of requests) {
    if (request.type === 'store_sql') stored.set(request.sql_id, request.sql);
    for (const { sql, sql_id: id } of textsOf(request)) {
      if (!isRollback(sql ?? stored.get(id) ?? '')) return false;
      hasRollback = true;
    }
  }
  return hasRollback;
}

function textsOf(request: HranaRequest): readonly Text[] {
  if (request.type === 'execute') return [request.stmt];
  if (request.type === 'batch') return request.batch.steps.map(({ stmt }) => stmt);
  return request.type === 'describe' || request.type === 'sequence' ? [request] : [];
}

function isRollback(sql: string): boolean {
  try {
    return controlStatement(sql)?.kind === 'abort';
  } catch {
    // A syntax error.
    return false;
  }
}
