// Clients continue while the leader leaves in the middle of their transactions. `killed-leaders.ts` does the same with killed
// processes, for any length of time.
import { startCluster } from '@cluster/manager/testing/cluster';
import { expect, it } from 'vitest';
import { sqlite } from '../src/node.ts';
import { serveSql } from '../src/node/server.ts';
import { faults, schema, workEveryday } from './support/everyday-work.ts';

it('the programs of four clients have no lost, partial or duplicate effects when the leader leaves', async () => {
  const cluster = await startCluster(['a', 'b', 'c'], (dir) => ({ database: sqlite({ dir }) }));
  const nodes = await Promise.all(
    cluster.nodes.map(async (manager) => ({
      manager,
      server: await serveSql(manager, { bind: '127.0.0.1:0', allowAnonymous: true }),
    })),
  );
  for (const { server } of nodes) cluster.defer(() => server.close());
  await nodes[0]?.manager.query(schema);
  const leader = nodes.find(({ manager }) => manager.leadership.status().role === 'leader');
  let leaving: Promise<void> | undefined;
  const leave = async (): Promise<void> => {
    await leader?.server.close();
    await leader?.manager.stop();
  };
  const { done } = await workEveryday(
    () => nodes.map(({ server }) => server.url),
    (count) => {
      if (count === 1) leaving ??= leave();
      return count === 3;
    },
  );
  await leaving;
  expect(done).toEqual({ libsql: 3, drizzle: 3, kysely: 3, prisma: 3 });
  const left = nodes.filter((node) => node !== leader);
  const count = 'SELECT count(*) FROM transfers';
  const read = async (sql: string): Promise<unknown> =>
    (await left[0]?.manager.query(sql, { consistency: 'linearizable' }))?.rows;
  expect([await read(faults), await read(count)]).toEqual([[], [[12]]]);
});
