// The permissions of clients outside the cluster, from their point of view.
import type { ClusterNetworkManager } from '@cluster/manager/node';
import { TestCluster } from '@cluster/manager/testing/cluster';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { sqlite } from '../src/node/database.ts';

const cluster = new TestCluster((dir) => ({ database: sqlite({ dir }) }));
let manager: ClusterNetworkManager;

beforeAll(async () => {
  manager = await cluster.startNode('a', {
    clients: { report: { may: 'read' }, shop: { sessions: true, changes: true } },
  });
  await manager.query('CREATE TABLE t (a)');
  manager.sessions.serve(() => ({ handle: (request) => request }));
});
afterAll(() => cluster.stop());

it('a client can do what it is permitted to, and is told immediately which permission is missing', async () => {
  const [shop, report, stranger] = [
    await cluster.connect('shop'),
    await cluster.connect('report'),
    await cluster.connect('other'),
  ];
  await shop.query('INSERT INTO t VALUES (1)');
  expect(await shop.sessions.call('s', Uint8Array.of(7))).toEqual(Uint8Array.of(7));
  expect((await report.query('SELECT a FROM t')).rows).toEqual([[1]]);
  const missing = (what: string): object => ({
    code: 'MANAGER_RIGHT_MISSING',
    fault: 'caller',
    message: expect.stringContaining(what) as string,
  });
  // Longer than the test may take: nothing is retried.
  const options = { timeoutMs: 600_000 };
  await expect(report.query('DROP TABLE t', options)).rejects.toMatchObject(missing("is 'read'"));
  await expect(report.sessions.call('s', Uint8Array.of(7), options)).rejects.toMatchObject(
    missing("clients['report'].sessions"),
  );
  await expect(report.paths(options)).rejects.toMatchObject(missing("clients['report'].metadata"));
  await expect(report.logEntries().next()).rejects.toMatchObject(missing("clients['report'].changes"));
  for await (const change of shop.logEntries({ fromIndex: 1 })) {
    expect(change.index).toBeGreaterThan(0);
    break;
  }
  await expect(stranger.query('SELECT 1', options)).rejects.toMatchObject(missing('no entry for its name'));
});

it('short queries and session calls create no AbortSignal, which would dominate their cost', async () => {
  const shop = await cluster.connect('shop');
  await shop.sessions.call('often', Uint8Array.of(1));
  const signals = vi.spyOn(AbortController.prototype, 'signal', 'get');
  onTestFinished(() => signals.mockRestore());
  for (let count = 0; count < 200; count++) {
    expect((await shop.query('SELECT ?', { params: [count] })).rows).toEqual([[count]]);
    await shop.sessions.call('often', Uint8Array.of(1));
  }
  // The node has work of its own meanwhile.
  expect(new Set(signals.mock.contexts).size).toBeLessThan(100);
});

it('a custom query handler acts on behalf of the requesting client', async () => {
  const shop = await cluster.connect('shop');
  const stop = manager.onMessage('Query', async ({ sql, params, session }, from) => {
    expect(from).toBe('client/shop');
    const { columns, rows, rowsAffected } = await manager.query(sql, {
      params,
      ...(session === null ? {} : { session }),
    });
    const result = { columns: [...columns], rows: rows.map((row) => [...row]), rowsAffected };
    return { kind: 'QueryResult', nodeId: 'a', ...result };
  });
  try {
    expect(await shop.query('INSERT INTO t VALUES (?)', { params: [2] })).toMatchObject({ rowsAffected: 1 });
    expect((await shop.query('SELECT max(a) FROM t')).rows).toEqual([[2]]);
  } finally {
    stop();
  }
});

it('a client with a node certificate is rejected, and the node keeps running', async () => {
  const tls = await cluster.nodeCertificate('a');
  await expect(cluster.connect('shop', { tls })).rejects.toMatchObject({
    code: 'MANAGER_CERTIFICATE_MISMATCH',
    message: expect.stringContaining('node a') as string,
  });
  await manager.query('INSERT INTO t VALUES (3)');
});

it('a revoked client is disconnected with the reason, and reconnects when it is readmitted', async () => {
  const report = await cluster.connect('report');
  await report.query('SELECT 1');
  await manager.revoke('client/report');
  expect(manager.revoked()).toEqual(['client/report']);
  await expect(cluster.connect('report')).rejects.toMatchObject({ code: 'TRANSPORT_CERTIFICATE_REVOKED' });
  await expect(report.query('SELECT 1', { timeoutMs: 1000 })).rejects.toThrow(/revoked/);
  await (await cluster.connect('shop')).query('SELECT 1');
  await manager.readmit('client/report');
  await (await cluster.connect('report')).query('SELECT 1');
  await expect(manager.revoke('report')).rejects.toMatchObject({ code: 'MANAGER_ARGUMENT_INVALID' });
});
