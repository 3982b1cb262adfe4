import { expect, it } from 'vitest';
import { type Manager, SimulatedCluster } from '../../simulated-cluster.ts';

const voters = ['a', 'b', 'c'];
const calls: Record<string, (manager: Manager) => Promise<unknown>> = {
  write: (manager) => manager.query('SET k 1'),
  read: (manager) => manager.query('GET k', { minIndex: 9999 }),
  linearizableRead: (manager) => manager.read('GET k'),
  openSession: (manager) => manager.openSession(),
  backup: (manager) => manager.backup('backup'),
  addNode: (manager) => manager.addNode({ id: 'd' }),
  removeNode: (manager) => manager.removeNode('b'),
  revoke: (manager) => manager.revoke('client/app'),
  lock: (manager) => manager.locks.acquire('lock'),
};

/** Starts every call, and stops the node. @returns the error code of each call a second later, or `in flight`. */
async function stopDuringCalls(cluster: SimulatedCluster, name: string) {
  const outcomes: Record<string, string> = {};
  for (const [what, call] of Object.entries(calls)) {
    outcomes[what] = 'in flight';
    void call(cluster.at(name)).catch(({ code }: { code: string }) => (outcomes[what] = code));
  }
  await cluster.world.pass(500);
  await cluster.world.settle(cluster.at(name).stop());
  await cluster.world.pass(1000);
  return outcomes;
}

it.each([
  ['the bootstrap', {}, { openSession: 'MANAGER_STOPPED' }],
  ['the first leader election', { voters }, { addNode: 'MANAGER_STOPPED', removeNode: 'MANAGER_STOPPED' }],
])('stop() rejects the calls that wait for %s', async (_, config, expected) => {
  const cluster = new SimulatedCluster('a', 'd');
  await cluster.startAll(['a', 'd'], config);
  const outcomes = await stopDuringCalls(cluster, 'a');
  expect(outcomes).toMatchObject(expected);
  expect(Object.values(outcomes)).not.toContain('in flight');
});

it.each(['leader', 'follower', 'spare'])(
  'stop() rejects the calls at a %s without a quorum',
  async (role) => {
    const cluster = new SimulatedCluster(...voters, 'd');
    await cluster.startAll(voters, { voters });
    await cluster.start('d', { join: cluster.seeds('a'), voters: [] });
    await cluster.untilReady(...voters, 'd');
    const name = voters.find((id) => cluster.at(id).leadership.status().role === role) ?? 'd';
    for (const id of voters.filter((other) => other !== name).slice(0, 2)) cluster.world.crash(id);
    expect(Object.values(await stopDuringCalls(cluster, name))).not.toContain('in flight');
  },
);
