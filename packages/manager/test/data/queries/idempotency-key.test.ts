import type { Database } from '@cluster/transactions';
import { expect, test } from 'vitest';
import { ClientGuard } from '../../../src/data/queries/client-permissions.ts';
import { joinIdempotencyKey } from '../../../src/data/queries/statement.ts';
import { queryMessage } from '../../../src/data/queries/writes/remote.ts';

test('an idempotency key does not let a read-only client write', () => {
  const classify = (sql: string): { readOnly: boolean } => {
    if (sql.startsWith('PRAGMA')) throw new Error('not allowed');
    return { readOnly: sql.startsWith('SELECT') };
  };
  const guard = new ClientGuard(
    { web: { may: 'read', sessions: false, changes: false, metadata: false } },
    () => ({ classify }) as unknown as Database,
    () => undefined,
  );
  const refusalOf = (statement: string): string | undefined => {
    const sql = joinIdempotencyKey(statement, 'k');
    const query = {
      sql,
      params: [],
      consistency: 'stale',
      actor: null,
      key: null,
      minIndex: 0,
      routed: false,
    } as const;
    return guard.refusalOf(queryMessage(query, null, 1000), { role: 'client', from: 'client/web' })?.code;
  };
  expect([refusalOf('SELECT 1'), refusalOf('DELETE FROM t')]).toEqual([undefined, 'MANAGER_RIGHT_MISSING']);
});
