// Transactions concurrent with each other and with single writes: what they may see, in which order they run, and what they cost.
import { setTimeout as sleep } from 'node:timers/promises';
import type { ClusterNetworkManager } from '@cluster/manager/node';
import { TestCluster } from '@cluster/manager/testing/cluster';
import { transactionsError } from '@cluster/transactions';
import { afterAll, afterEach, beforeAll, beforeEach, expect, it, vi } from 'vitest';
import { type LibsqlClient, type LibsqlTransaction, libsqlClient, sqlite } from '../src/node.ts';
import { ClusterAccess } from '../src/node/clients/cluster.ts';

const cluster = new TestCluster();
let node: ClusterNetworkManager;
let client: LibsqlClient;
beforeAll(async () => {
  const database = sqlite({ dir: cluster.path(), worker: null });
  node = await cluster.startNode('a', { database, queryTimeoutMs: 30_000 });
  await vi.waitUntil(() => database.rules.current() === database.rules.newest, { timeout: 50_000 });
  client = libsqlClient(node, { transactionMaxMs: 60_000 });
});
afterAll(() => cluster.stop());
beforeEach(() =>
  client.executeMultiple(
    "DROP TABLE IF EXISTS t; CREATE TABLE t (id INTEGER PRIMARY KEY, a UNIQUE, at DEFAULT (unixepoch('subsec')))",
  ),
);
afterEach(() => void vi.restoreAllMocks());

const insert = (value: string): string => `INSERT INTO t (a) VALUES ('${value}')`;
const codeOf = (call: Promise<unknown>): Promise<unknown> =>
  call.then(
    () => 'ok',
    (error: unknown) => (error as { readonly code: string }).code,
  );

/** A transaction on top of a pending commit of the row `x`. `settle` lets that commit continue, or fail. */
async function abovePendingCommit(): Promise<{
  readonly transaction: LibsqlTransaction;
  readonly settle: (isCommitted: boolean) => Promise<unknown>;
}> {
  const access = ClusterAccess.of(node);
  const commit = access.commit.bind(access);
  let decide!: (isCommitted: boolean) => void;
  const decision = new Promise<boolean>((resolve) => (decide = resolve));
  vi.spyOn(access, 'commit').mockImplementationOnce(async (script) => {
    if (await decision) return commit(script);
    throw transactionsError('MANAGER_DATA_HELD', 'The commit was not proposed.');
  });
  const first = await client.transaction();
  await first.execute(insert('x'));
  const next = client.transaction();
  const committed = codeOf(first.commit());
  // On a slow machine, it starts when the lock has timed out. It sees the pending commit either way.
  return { transaction: await next, settle: (isCommitted) => (decide(isCommitted), committed) };
}

const endings: Readonly<Record<string, (transaction: LibsqlTransaction) => Promise<unknown>>> = {
  'a constraint error': (transaction) => transaction.execute(insert('x')),
  'OR ROLLBACK': (transaction) => transaction.execute("INSERT OR ROLLBACK INTO t (a) VALUES ('x')"),
  'rollback()': (transaction) => transaction.rollback(),
  ROLLBACK: (transaction) => transaction.execute('ROLLBACK'),
};

it.each(
  Object.keys(endings).flatMap((ending) => [true, false].map((isCommitted) => ({ ending, isCommitted }))),
)(
  '$ending waits for the pending commit that it saw (committed: $isCommitted)',
  async ({ ending, isCommitted }) => {
    const { transaction, settle } = await abovePendingCommit();
    expect((await transaction.execute('SELECT a FROM t')).rows).toEqual([{ a: 'x' }]);
    const ended = codeOf(endings[ending]?.(transaction) ?? Promise.resolve());
    expect(await Promise.race([ended, sleep(20, 'waits')])).toBe('waits');
    await settle(isCommitted);
    const usual = /rollback\(\)|^ROLLBACK/.test(ending) ? 'ok' : 'SQLITE_CONSTRAINT';
    expect(await ended).toBe(isCommitted ? usual : 'SQLITE_BUSY');
    transaction.close();
  },
);

it('writes that wait for the lock run before the next transaction, and read the clock after their wait', async () => {
  const first = await client.transaction();
  const lockOutcomes = vi.spyOn(ClusterAccess.of(node).transactions, 'applied');
  const session = { clientId: await node.openSession(), sequence: 1 };
  const waiting = [node.query(insert('plain')), node.query(insert('session'), { session })];
  await vi.waitUntil(() => lockOutcomes.mock.calls.flat(2).includes('writeRefused'), { timeout: 50_000 });
  // Beyond its time slice, so that the next transaction needs a new lock.
  await sleep(120);
  const next = (async (): Promise<void> => {
    const transaction = await client.transaction('deferred');
    await transaction.execute(insert('next'));
    await transaction.commit();
  })();
  await first.execute(insert('first'));
  await Promise.all([first.commit(), next, ...waiting]);
  const { rows } = await node.query('SELECT a, at FROM t ORDER BY id');
  expect(rows.at(-1)?.[0]).toBe('next');
  const firstAt = Number(rows.find(([a]) => a === 'first')?.[1]);
  const later = rows.slice(rows.findIndex(([a]) => a === 'first'));
  expect(later.filter(([, at]) => Number(at) < firstAt)).toEqual([]);
});

it('a large result that has changed fails the first write of a read transaction', async () => {
  await client.execute(insert('x'.repeat(2000)));
  const [kept, outdated] = [await client.transaction('deferred'), await client.transaction('deferred')];
  for (const transaction of [kept, outdated]) await transaction.execute('SELECT a FROM t WHERE id = 1');
  await client.execute(insert('other'));
  await kept.execute("UPDATE t SET a = replace(a, 'x', 'y') WHERE id = 1");
  await kept.commit();
  expect(await codeOf(outdated.execute(insert('z')))).toBe('SQLITE_BUSY');
  await outdated.rollback();
});
