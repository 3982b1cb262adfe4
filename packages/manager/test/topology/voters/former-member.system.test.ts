// A replica that is removed before it has got that entry never campaigns, so Raft does not tell it. It keeps its last leader.
import { Raft } from '@cluster/raft';
import { expect, it, onTestFinished, vi } from 'vitest';
import { managerError } from '../../../src/base/errors.ts';
import { SimulatedCluster } from '../../simulated-cluster.ts';

const names = ['n1', 'n2', 'n3'];
/** A replica needs many round trips to catch up. */
const raft = { appendBytesMax: 1024, inflightMessagesMax: 1 };
const [controlStore, shard] = [2, 3];

const once = (cluster: SimulatedCluster, name: string, key: string) =>
  cluster.outcome(cluster.at(name).locks.once('job', key, () => undefined, { timeoutMs: 10_000 }));

const setInShard = (cluster: SimulatedCluster, name: string, value: string) =>
  cluster.outcome(
    cluster.at(name).transactions.run((one) => one.query(`SET key ${value}`, { participant: 'stock' })),
  );

async function expectServes(cluster: SimulatedCluster, name: string): Promise<void> {
  expect({
    query: await cluster.query(name, 'SET key last'),
    once: (await once(cluster, name, 'last')).code,
    read: (await cluster.outcome(cluster.at(name).read('GET key', { group: shard }))).code,
    transaction: (await setInShard(cluster, name, 'last')).code,
    failing: await cluster.failing(name),
  }).toEqual({ query: 'ok', once: 'ok', read: 'ok', transaction: 'ok', failing: {} });
}

/** @returns the Raft groups in which the node's next process takes itself for a member. */
function watchMembership(name: string): () => number[] {
  const start = Raft.start.bind(Raft);
  const replicas: Raft[] = [];
  const spy = vi.spyOn(Raft, 'start').mockImplementation(async (...args) => {
    const replica = await start(...args);
    if (replica.status().nodeId === name) replicas.push(replica);
    return replica;
  });
  onTestFinished(() => spy.mockRestore());
  return () =>
    replicas
      .map((replica) => replica.status())
      .filter(({ configuration: { learners, voters } }) => [...voters, ...learners].includes(name))
      .map(({ groupId }) => groupId)
      .toSorted((a, b) => a - b);
}

it.each([
  { what: 'the control store and a shard', groups: [controlStore, shard] },
  { what: 'the main group', groups: [0] },
])(
  'a former voter serves as a gateway if it is removed again while it catches up with $what',
  async ({ groups }) => {
    const cluster = new SimulatedCluster(...names);
    const { world } = cluster;
    await cluster.startAll(names, { voters: names, raft });
    const value = 'x'.repeat(900);
    const outcomes = new Set<unknown>();
    for (let at = 0; at < 40; at++)
      if (groups.includes(shard)) {
        outcomes.add((await once(cluster, 'n1', `key${at}`)).code);
        outcomes.add((await setInShard(cluster, 'n1', value)).code);
      } else outcomes.add(await cluster.query('n1', `SET key ${value}`));
    expect([...outcomes]).toEqual(['ok']);
    await world.settle(cluster.at('n1').removeNode('n3'));
    world.crash('n3');
    cluster.wipe('n3');

    const memberOf = watchMembership('n3');
    await cluster.start('n3', { voters: [], join: cluster.seeds('n1', 'n2'), bootstrap: 'never', raft });
    cluster.setLinks(100);
    await world.settle(cluster.at('n1').addNode({ id: 'n3' }, { voter: false }));
    await world.pass(1500);
    await world.settle(cluster.at('n1').removeNode('n3'));
    await world.pass(1000);
    expect(memberOf()).toEqual(groups);
    await world.pass(15_000);
    await expectServes(cluster, 'n3');
  },
);

it('a learner whose main log has failed keeps using its replica of a shard', async () => {
  const cluster = new SimulatedCluster(...names, 'n4');
  const { world } = cluster;
  const database = cluster.createDatabase('n4');
  const { createDatabase } = cluster;
  cluster.createDatabase = (name) => (name === 'n4' ? database : createDatabase(name));
  await cluster.startAll(names, { voters: names });
  await cluster.start('n4', { voters: [], join: cluster.seeds('n1'), bootstrap: 'never' });
  await world.settle(cluster.at('n1').addNode({ id: 'n4' }, { voter: false }));
  await world.pass(4000);
  database.stateMachine.apply = (_batch, done) =>
    done({ ok: false, error: managerError('MANAGER_LOG_FAILED', 'The disk has failed.') });
  expect(await cluster.query('n1', 'SET key 1')).toBe('ok');
  await world.pass(1000);
  expect((await cluster.outcome(cluster.at('n4').barrier())).code).toBe('MANAGER_LOG_FAILED');
  expect((await cluster.outcome(cluster.at('n4').barrier({ group: shard }))).code).toBe('ok');
});
