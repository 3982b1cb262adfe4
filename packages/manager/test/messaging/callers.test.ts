import { expect, it } from 'vitest';
import type { PeerContext } from '../../src/messaging/ports.ts';
import { type Caller, Callers } from '../../src/messaging/callers.ts';
import { querySchema } from '../../src/messaging/messages.ts';

it('only application handlers run in an async context, which slows every promise in the process', () => {
  const entered: Caller[] = [];
  const callers = new Callers(
    'n1',
    { refusalOf: () => null },
    {
      getStore: () => undefined,
      run: (caller, work) => (entered.push(caller), work()),
    },
  );
  const query = querySchema.parse({ kind: 'Query', sql: 'SELECT 1' });
  const peer = { role: 'client', from: 'web' } as PeerContext;
  const answer = { kind: 'QueryResult', nodeId: 'n1' } as const;
  expect(callers.serve(query, peer, () => answer, true)).toBe(answer);
  expect(entered).toEqual([]);
  expect(callers.serve(query, peer, () => answer, false)).toBe(answer);
  expect(entered).toEqual([{ actor: 'client/web', isRouted: false }]);
});
