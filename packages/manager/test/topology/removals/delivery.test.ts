// How the other nodes and their applications learn of a removal.
import { expect, it } from 'vitest';
import { Machines, voters } from './machines.ts';

const gateways = ['g', 'h', 'i', 'j'];
const message = { kind: 'Custom', topic: 'hello', body: new Uint8Array(1) } as const;

/** Every pair of nodes has had a connection, and `x` has crashed. */
async function idleCluster(): Promise<Machines> {
  const machines = await Machines.start([...gateways, 'x'], { messaging: { idleCloseMs: 20_000 } });
  for (const name of [...voters, ...gateways, 'x']) machines.at(name).onMessage('Custom', () => undefined);
  for (const name of gateways) await machines.world.settle(machines.at(name).broadcastMessage(message));
  await machines.world.settle(machines.at('x').leave());
  machines.world.crash('x');
  await machines.world.pass(30_000);
  return machines;
}

it('after a removal, a message between idle nodes opens one connection', async () => {
  const machines = await idleCluster();
  const { world } = machines;
  const dialsOf = async (work: () => Promise<unknown>): Promise<number> => {
    const before = machines.dials;
    await world.settle(work());
    await world.pass(30_000);
    return machines.dials - before;
  };
  // Only the replicas reopen their connections.
  expect(await dialsOf(() => machines.at('a').removeNode('x'))).toBeLessThanOrEqual(
    voters.length * gateways.length,
  );
  expect(machines.listed('x', ...gateways)).toEqual([]);
  for (let round = 0; round < 2; round++)
    expect(await dialsOf(() => machines.at('g').sendMessage('h', message))).toBe(1);
});

it('an idle node gets a tombstone after a partition, and again after it has lost its disk', async () => {
  const machines = await idleCluster();
  const { world } = machines;
  machines.isolate('g', [...voters, ...gateways]);
  await world.settle(machines.at('a').removeNode('x'));
  await world.pass(30_000);
  expect(machines.file('g', 'tombstones.json')).not.toContain('"x"');
  world.perform({ type: 'calm' });
  await world.pass(40_000);
  expect(machines.file('g', 'tombstones.json')).toContain('"x"');
  world.perform({ type: 'wipe', node: 'g' });
  await machines.start('g');
  await world.pass(5000);
  expect(machines.file('g', 'tombstones.json')).toContain('"x"');
});

it.each([
  ['running', ['Left', 'Reaped']],
  ['dead', ['Dead', 'Left', 'Reaped']],
])('a revoked node that is %s is reported as gone before it is reaped', async (state, expected) => {
  const machines = await Machines.start(['x']);
  const seen: string[] = [];
  machines.at('b').onEvent(({ type }) => {
    if (['Left', 'Dead', 'Reaped'].includes(type)) seen.push(type);
  });
  if (state === 'dead') machines.world.crash('x');
  await machines.world.pass(15_000);
  await machines.world.settle(machines.at('a').removeNode('x', { bar: true }));
  await machines.world.pass(3000);
  expect(seen).toEqual(expected);
});
