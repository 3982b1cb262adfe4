// Real sockets on loopback: what callers get while the etcd that holds the control store is down.
import { hasEtcd, startEtcd } from '@cluster/leases/testing';
import { counter } from '@cluster/sessions/testing';
import { decode, encode, rejection, until } from '@cluster/sim/testing';
import { KvDatabase } from '@cluster/transactions/testing';
import { expect, onTestFinished, test } from 'vitest';
import { type Participant, participant } from '../../../src/index.ts';
import { startNode } from '../../test-cluster.ts';

const isCi = process.env['CI'] !== undefined;

const billing: Participant = participant({
  work: async () => ({ columns: [], rows: [], rowsAffected: 1, lastInsertRowid: null }),
  prepare: async () => 'yes',
  finish: async () => undefined,
  inDoubt: async () => [],
});

test.skipIf(!hasEtcd && !isCi)(
  'sessions and transactions are refused until etcd is back, and then resume; plain queries never stop',
  async () => {
    const etcd = await startEtcd(1);
    onTestFinished(() => etcd.stop());
    const [server] = etcd.servers;
    const node = await startNode({
      database: new KvDatabase(),
      participants: { billing },
      coordination: { leaseTtlMs: 500, etcd: { endpoints: etcd.servers.map(({ url }) => url) } },
    });
    node.sessions.serve(counter);
    const call = async (timeoutMs = 20_000): Promise<string> =>
      decode(await node.sessions.call('cart', encode('1'), { timeoutMs }));
    expect([await call(), await call()]).toEqual(['1', '2']);
    await server?.kill();
    await until(() => node.getAllMetrics().failover['life_held'] !== 1, 'it has no lease any more');
    const refused = [
      rejection(call(300)),
      rejection(node.transactions.begin({ timeoutMs: 300 })),
      node.query('SET a 1'),
    ];
    expect(await Promise.all(refused)).toMatchObject([
      { code: 'MANAGER_SESSION_TIMEOUT' },
      { code: 'MANAGER_LIFE_LOST' },
      { rowsAffected: 1 },
    ]);
    expect((await node.query('GET a')).rows).toEqual([[1]]);
    server?.start();
    // An outage ends no lease, so the session is the same one.
    expect(Number(await call())).toBeGreaterThan(2);
    const transaction = await node.transactions.begin({ timeoutMs: 20_000 });
    await transaction.query('anything', [], { participant: 'billing' });
    await transaction.commit();
  },
  60_000,
);
