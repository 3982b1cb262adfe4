// The retries of a transaction in a shard of an array.
import { expect, test } from 'vitest';
import { SimulatedCluster } from '../../simulated-cluster.ts';

const [group, participant] = [3, 'stock'];

/** Each attempt writes outside the transaction, which conflicts with it. */
async function run(awaitsWrite: boolean): Promise<[attempts: number, outcome: string]> {
  const cluster = new SimulatedCluster('n1');
  await cluster.start('n1', { voters: ['n1'] });
  await cluster.world.pass(3000);
  const node = cluster.at('n1');
  let attempts = 0;
  const done = node.transactions.run(async (one) => {
    attempts++;
    const { rows } = await one.query('GET a', { participant });
    const write = node.query('ADD a 10', { group, timeoutMs: 500 });
    await (awaitsWrite ? write : write.catch(() => undefined));
    await one.query(`SET a ${Number(rows[0]?.[0]) + 1}`, { participant });
  });
  const outcome = await cluster.world.settle(done.then(() => 'committed', String));
  return [attempts, outcome];
}

test('steady writes do not starve it', async () => {
  expect(await run(false)).toEqual([2, 'committed']);
});

test('a write that waits for the lock of its own transaction names it', async () => {
  expect(await run(true)).toEqual([2, expect.stringContaining('takes the write lock of stock')]);
});
