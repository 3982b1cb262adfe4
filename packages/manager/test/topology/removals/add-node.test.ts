// `addNode` for a node that gossip does not list.
import { expect, it } from 'vitest';
import { Machines } from './machines.ts';

const votersAt = (machines: Machines, at: string): string =>
  machines.at(at).leadership.status().voters.toSorted().join();

it.each(['a', 'g'])('%s joins the nodes at the given addresses, concurrently', async (at) => {
  const machines = await Machines.start(['g']);
  await machines.start('d', { voters: [] });
  await machines.start('e', { voters: [], bootstrap: 'never' });
  await machines.world.settle(
    Promise.all(['d', 'e'].map((id) => machines.at(at).addNode({ id, addr: machines.addressOf(id) }))),
  );
  await machines.world.pass(1000);
  expect(votersAt(machines, 'd')).toBe('a,b,c,d,e');
});

it.each([
  ['a', 'b', true, 'a,b'],
  ['b', 'a', true, 'a,b'],
  ['b', 'a', false, 'b'],
])('the unused node %s keeps its vote when it adds %s with voter: %s', async (at, id, voter, expected) => {
  const machines = new Machines();
  for (const name of [at, id]) await machines.start(name);
  await machines.world.pass(2000);
  await machines.world.settle(machines.at(at).addNode({ id, addr: machines.addressOf(id) }, { voter }));
  await machines.world.pass(1000);
  expect(votersAt(machines, at)).toBe(expected);
});

it('ignores an outdated address of a node that is joining through another one', async () => {
  const machines = await Machines.start();
  const added = machines.at('c').addNode({ id: 'd', addr: machines.addressOf('x') });
  await machines.start('d', { voters: [], join: machines.seeds });
  await machines.world.settle(added);
  await machines.world.pass(1000);
  expect(votersAt(machines, 'd')).toBe('a,b,c,d');
});

it('a wrong address is an error that changes no voter, unless the node has joined', async () => {
  const machines = await Machines.start();
  const { world } = machines;
  const add = (id: string, addr?: string): Promise<unknown> =>
    world.settle(
      machines
        .at('a')
        .addNode({ id, addr }, { timeoutMs: 4000 })
        .catch((error: unknown) => error),
    );
  await machines.start('e', { voters: [] });
  await machines.start('f', { voters: ['f'] });
  for (const name of ['a', 'f']) await world.settle(machines.at(name).propose(new Uint8Array(1)));
  expect(await add('b', 'nonsense')).toBeUndefined();
  expect(await add('d', 'nonsense')).toMatchObject({ code: 'MANAGER_ARGUMENT_INVALID' });
  expect(await add('d')).toMatchObject({
    code: 'TRANSPORT_PEER_UNKNOWN',
    advice: expect.stringContaining('`addr`'),
  });
  const beganMs = world.nowMs;
  expect(await add('d', machines.addressOf('d'))).toMatchObject({ code: 'MANAGER_JOIN_FAILED' });
  expect(world.nowMs - beganMs).toBeLessThan(4200);
  expect(await add('d', machines.addressOf('e'))).toMatchObject({ code: 'MANAGER_NODE_UNKNOWN' });
  expect(await add('f', machines.addressOf('f'))).toMatchObject({ code: 'MANAGER_VOTERS_REQUIRED' });
  expect(votersAt(machines, 'a')).toBe('a,b,c');
});

it.each(['a', 'g'])('%s says that a name is revoked, until it is readmitted', async (at) => {
  const machines = await Machines.start(['g']);
  const { world } = machines;
  const manager = machines.at(at);
  await world.settle(manager.removeNode('c', { bar: true }));
  for (const addr of [undefined, machines.addressOf('c')])
    await expect(world.settle(manager.addNode({ id: 'c', addr }))).rejects.toThrow('its name is revoked');
  await world.settle(manager.readmit('node/c').then(() => manager.addNode({ id: 'c' })));
  await world.pass(1000);
  expect(votersAt(machines, 'a')).toBe('a,b,c');
});
