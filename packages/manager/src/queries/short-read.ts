import { isPromise } from '@cluster/core';
import type { Database, QueryRows, SqlValue } from '@cluster/transactions';
import type { Deadline } from '../deadline.ts';

/** Calls `readNow`. Only an asynchronous result costs a timer. */
export function shortRead(
  database: Database | null,
  sql: string,
  params: readonly SqlValue[],
  deadline: Deadline,
): QueryRows | Promise<QueryRows | null> | null {
  const result = database?.readNow?.(sql, params) ?? null;
  return isPromise(result)
    ? deadline.ofRead().limit(Promise.resolve(result), 'MANAGER_QUERY_TIMEOUT')
    : result;
}
