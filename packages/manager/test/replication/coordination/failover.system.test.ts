import { type EtcdCluster, hasEtcd, startEtcd } from '@cluster/leases/testing';
import { until } from '@cluster/sim/testing';
import { afterEach, describe, expect, test } from 'vitest';
import { ClusterNetworkManager, type CreateOptions } from '../../../src/node.ts';
import type { ClusterEvent } from '../../../src/base/types.ts';

const coordination = { nodeLeases: 'always', leaseTtlMs: 1500 } as const;
const running: ClusterNetworkManager[] = [];
const isCi = process.env['CI'] !== undefined;
let etcd: EtcdCluster | null = null;
afterEach(async () => {
  await Promise.all(running.splice(0).map((manager) => manager.stop()));
  await etcd?.stop();
  etcd = null;
});

async function start(options: CreateOptions): Promise<ClusterNetworkManager> {
  const manager = await ClusterNetworkManager.create({ clusterName: 'failover', coordination, ...options });
  running.push(manager);
  await manager.start();
  const [first] = running;
  if (first === undefined || first === manager) return manager;
  const { host, port } = first.gossipAddress;
  await manager.joinCluster([`${host}:${port}`]);
  return manager;
}

async function told<T extends ClusterEvent['type']>(
  manager: ClusterNetworkManager,
  type: T,
  nodeId: string,
): Promise<Extract<ClusterEvent, { type: T }>> {
  for await (const event of manager.events())
    if (event.type === type && 'nodeId' in event && event.nodeId === nodeId)
      return event as Extract<ClusterEvent, { type: T }>;
  throw new Error('the manager stopped');
}

describe('a cluster in which every node has a lease', () => {
  test.skipIf(!hasEtcd && !isCi)(
    'uses etcd as its control store when so configured, with its own lease controller',
    async () => {
      etcd = await startEtcd(1);
      const endpoints = etcd.servers.map(({ url }) => url);
      const options = { coordination: { ...coordination, etcd: { endpoints } } };
      const managers: ClusterNetworkManager[] = [];
      for (const nodeId of ['a', 'b', 'c']) managers.push(await start({ nodeId, ...options }));
      const holdsLease = (manager: ClusterNetworkManager): boolean =>
        manager.getAllMetrics().failover['life_held'] === 1;
      await until(() => managers.every(holdsLease), 'every node has a lease');
      const isController = (manager: ClusterNetworkManager): boolean =>
        manager.getAllMetrics().failover['is_steward'] === 1;
      // A new lease is held before there is a lease controller.
      await until(() => managers.some(isController), 'there is a lease controller');
      const controller = managers.find(isController) as ClusterNetworkManager;
      const others = managers.filter((manager) => manager !== controller);
      const news = others.map((manager) => told(manager, 'FailoverCompleted', controller.nodeId));
      await controller.stop();
      expect(await Promise.all(news)).toHaveLength(2);
      expect(others.filter(isController)).toHaveLength(1);
    },
    60_000,
  );
});
