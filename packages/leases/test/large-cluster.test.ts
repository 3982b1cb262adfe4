import { describe, expect, test } from 'vitest';
import { TestCluster } from './cluster.ts';

const replicas = ['a', 'b', 'c'];

function largeCluster(): TestCluster {
  const made = new TestCluster();
  made.replicas = replicas;
  made.requestMs = 5;
  for (const name of [...replicas, ...Array.from({ length: 27 }, (_, i) => `g${i}`)]) made.add(name);
  return made;
}

const betweenGateways = ({ connections }: TestCluster): string[] =>
  [...connections].filter((pair) => pair.startsWith('g'));

const asleep = ({ nodes }: TestCluster): string[] =>
  [...nodes].filter(([, node]) => !node.isInUse).map(([name]) => name);

describe('coordination in a large cluster', () => {
  test('nodes that take their first lease at the same time connect only to the replicas', async () => {
    const made = largeCluster();
    for (const { lease } of made.nodes.values()) lease.need({});
    await made.clock.advance(2000);
    expect([...made.nodes.values()].filter(({ lease }) => lease.isHeld())).toHaveLength(30);
    expect(betweenGateways(made)).toEqual([]);
  });

  test.each([
    { older: [], down: [], direct: 0 },
    { older: ['a'], down: ['b'], direct: 0 },
    { older: replicas, down: [], direct: 26 },
  ])('the first user wakes all nodes, with older replicas $older and crashed ones $down', async (row) => {
    const made = largeCluster();
    for (const name of row.older) made.older.add(name);
    for (const name of row.down) made.cut.add(name);
    made.nodes.get('g7')?.records.start();
    await made.clock.advance(100);
    expect(asleep(made)).toEqual(row.down);
    expect(betweenGateways(made)).toHaveLength(row.direct);
  });

  test('a heartbeat is relayed through a replica when the link to the lease controller is broken', async () => {
    const made = largeCluster();
    const lease = made.nodes.get('g7')?.lease;
    lease?.need({});
    await made.clock.advance(1000);
    const id = lease?.id;
    made.broken.add('g7 a');
    await made.clock.advance(8000);
    expect([lease?.id, lease?.isHeld()]).toEqual([id, true]);
    expect(betweenGateways(made)).toEqual([]);
  });
});
