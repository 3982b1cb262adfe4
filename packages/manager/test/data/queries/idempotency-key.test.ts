import type { Database } from '@cluster/transactions';
import { expect, test } from 'vitest';
import { ClientGuard } from '../../../src/data/queries/client-permissions.ts';
import { joinIdempotencyKey } from '../../../src/data/queries/statement.ts';
import { querySchema } from '../../../src/network/messaging/messages.ts';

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
    const query = querySchema.parse({ kind: 'Query', sql });
    return guard.refusalOf(query, { role: 'client', from: 'client/web' })?.code;
  };
  expect([refusalOf('SELECT 1'), refusalOf('DELETE FROM t')]).toEqual([undefined, 'MANAGER_RIGHT_MISSING']);
});
