// A node as a process of its own, which serves SQL over HTTP and tells its parent whether it leads.
import { silentLogger } from '@cluster/core';
import { ClusterNetworkManager } from '@cluster/manager/node';
import { sqlite } from '../../src/node.ts';
import { serveSql } from '../../src/node/server.ts';
import type { NodeReport } from '../killed-leaders.ts';

process.on('disconnect', () => process.exit());
const [nodeId = '', dir = '', seed = ''] = process.argv.slice(2);
const manager = await ClusterNetworkManager.create({
  nodeId,
  voters: ['a', 'b', 'c'],
  database: sqlite({ dir }),
  logger: silentLogger,
});
await manager.start();
if (seed !== '') await manager.joinCluster(seed);
const { url } = await serveSql(manager, { bind: '127.0.0.1:0', allowAnonymous: true });
const { host, port } = manager.gossipAddress;
const report = (): void =>
  void process.send?.({
    gossip: `${host}:${port}`,
    url,
    leads: manager.leadership.status().role === 'leader',
  } satisfies NodeReport);
report();
setInterval(report, 100);
