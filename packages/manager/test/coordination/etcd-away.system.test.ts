// Real sockets on loopback: what callers get while the etcd that holds the control store is down.
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { silentLogger } from '@cluster/core';
import { hasEtcd, startEtcd } from '@cluster/leases/testing';
import { counter } from '@cluster/sessions/testing';
import { decode, encode, rejection, until } from '@cluster/sim/testing';
import { KvDatabase } from '@cluster/transactions/testing';
import { expect, test } from 'vitest';
import { type Participant, participant } from '../../src/index.ts';
import { ClusterNetworkManager } from '../../src/node.ts';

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
    const folder = await mkdtemp(join(tmpdir(), 'etcd-away-'));
    // Where the development CA is stored.
    process.env['XDG_CACHE_HOME'] = folder;
    const etcd = await startEtcd(1);
    const [server] = etcd.servers;
    const node = await ClusterNetworkManager.create({
      clusterName: 'etcd-away',
      database: new KvDatabase(),
      participants: { billing },
      coordination: { lifeTtlMs: 500, etcd: { endpoints: etcd.servers.map(({ url }) => url) } },
      logger: silentLogger,
    });
    try {
      await node.start();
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
    } finally {
      await node.stop();
      await etcd.stop();
      await rm(folder, { recursive: true, force: true });
    }
  },
  60_000,
);
