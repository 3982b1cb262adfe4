// A new cluster of two nodes has one voter. If that is lost, the manual and the health check advise a recovery from the learner.
import { recoverLogs } from '@cluster/raft/node';
import { KvDatabase } from '@cluster/transactions/testing';
import { expect, it } from 'vitest';
import { planRecovery } from '../../../src/node.ts';
import { startCluster } from '../../test-cluster.ts';

it('a recovery from the learner of a cluster of two nodes keeps the data of every Raft group', async () => {
  const cluster = await startCluster([], (dataDir) => ({
    dataDir,
    database: new KvDatabase(),
    shards: [{ group: 3, name: 'stock', database: new KvDatabase() }],
  }));
  const calls = [{ timeoutMs: 30_000 }, { timeoutMs: 30_000, group: 3 }];
  const voter = await cluster.startNode('a');
  for (const call of calls) await voter.query('SET x 1', call);
  const learner = await cluster.join('b');
  for (const call of calls) {
    const read = async (): Promise<unknown> =>
      (await learner.query('GET x', { ...call, consistency: 'stale', local: true })).rows;
    await expect.poll(read).toEqual([[1]]);
  }
  for (const node of [voter, learner]) await node.stop();
  const [sources, dataDir] = [[cluster.path('b')], cluster.path('recovered')];
  await recoverLogs(sources, { ...(await planRecovery(sources)), dataDir, nodeId: 'b', voters: ['b'] });
  const recovered = await cluster.startNode('b', { dataDir });
  for (const call of calls) expect((await recovered.query('GET x', call)).rows).toEqual([[1]]);
});
