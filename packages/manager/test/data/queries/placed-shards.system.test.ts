// Calls for shards that only some nodes store: whole nodes in virtual time.
import { describe, expect, it } from 'vitest';
import { controlMessages } from '../../../src/network/messaging/control-messages.ts';
import { PlacedCluster } from '../../placed-cluster.ts';
import { simulatedClient } from '../../simulated-client.ts';

const nodes = ['n1', 'n2', 'n3', 'n4', 'n5'];
const group = 3;

async function setUp(databases = ['main', 'shard-3', 'shard-4']) {
  const cluster = await PlacedCluster.started(
    5,
    { count: 2, replicas: 3 },
    { clients: { web: { changes: true, databases } } },
  );
  const hosts = cluster.hostsOf(group);
  const [other = ''] = nodes.filter((name) => !hosts.includes(name));
  expect(hosts).toHaveLength(3);
  return { cluster, hosts, other, node: cluster.at(other), world: cluster.world };
}

describe('a client', () => {
  it('sends its queries straight to the hosts', async () => {
    const { cluster, hosts, world } = await setUp();
    const asked = new Set<string>();
    const client = await simulatedClient(cluster, 'web', nodes, (messenger) => ({
      ...messenger,
      request: (to, type, bytes, call) => {
        if (type === controlMessages.queries.id) asked.add(to);
        return messenger.request(to, type, bytes, call);
      },
    }));
    for (let count = 1; count <= 40; count++) {
      if (count === 10) asked.clear();
      await world.settle(client.query('ADD a 1', { group }));
      expect((await world.settle(client.query('GET a', { group }))).rows).toEqual([[count]]);
    }
    expect(asked.size).toBeGreaterThan(0);
    expect(hosts).toEqual(expect.arrayContaining([...asked]));
  });

  it.each([{ group }, {}])('that reaches no host is forwarded, with %o', async (to) => {
    const { cluster, other, world } = await setUp(['shard-3']);
    const client = await simulatedClient(cluster, 'web', [other]);
    const { index } = await world.settle(client.query('ADD a 1', to));
    const session = { clientId: await world.settle(client.openSession(to)), sequence: 1 };
    for (let retry = 0; retry < 2; retry++) await world.settle(client.query('ADD a 1', { ...to, session }));
    expect((await world.settle(client.query('GET a', to))).rows).toEqual([[2]]);
    expect((await world.settle(client.rows('GET a', to).next())).value).toEqual([2]);
    const change = await world.settle(client.logEntries({ group, fromIndex: index ?? 0 }).next());
    expect(change.value).toMatchObject({ index });
  });
});

describe('a node', () => {
  it('rejects a session of another shard, wherever the shards are', async () => {
    const { cluster, node, world } = await setUp();
    const groups = [0, 3, 4, 0, 3, 4, 0, 3, 4];
    const ids = await world.settle(Promise.all(groups.map((one) => node.openSession({ group: one }))));
    expect(new Set(ids).size).toBe(groups.length);
    for (const [at, clientId] of ids.entries())
      for (const used of [0, 3, 4]) {
        const { code } = await cluster.outcome(
          node.query('ADD a 1', { group: used, session: { clientId, sequence: 1 } }),
        );
        expect(code).toMatch(used === groups[at] ? /^ok$/ : /^MANAGER_SESSION_(EXPIRED|FORBIDDEN)$/);
      }
    for (const one of [0, 3, 4]) expect(await cluster.queryShard('n1', one, 'GET a')).toBe(3);
  });

  it('names a shard without a quorum, and serves the other one', async () => {
    const { cluster, hosts, node, world } = await setUp();
    for (const name of hosts.filter((host) => !cluster.hostsOf(4).includes(host))) world.crash(name);
    await world.pass(5000);
    const to = { group, timeoutMs: 8000 };
    const failures = [
      node.query('ADD a 1', to),
      node.query('GET a', { ...to, consistency: 'linearizable' }),
      node.read('GET a', to),
      node.barrier(to),
      node.openSession(to),
      node.transactions.run((one) => one.query('ADD a 1', { participant: 'shard-3' })),
    ].map((call: Promise<unknown>) => call.then(() => 'ok', String));
    for (const call of [
      () => node.openSession({ group: 4 }),
      () => node.query('ADD a 1', { group: 4 }),
      () => node.transactions.run((one) => one.query('ADD a 1', { participant: 'shard-4' })),
    ]) {
      const { code, tookMs } = await cluster.outcome(call());
      expect([code, tookMs < 1000]).toEqual(['ok', true]);
    }
    expect(await world.settle(Promise.all(failures))).toEqual(
      failures.map(() => expect.stringContaining('shard-3')),
    );
  });
});

describe('a move', () => {
  it('waits for a database that opens slowly', async () => {
    const cluster = await PlacedCluster.started(3, { count: 2, replicas: 3 });
    await cluster.start('n4', { voters: { expect: 3 }, bootstrap: 'never' });
    const opening: (() => void)[] = [];
    for (const one of cluster.groups) {
      const { stateMachine } = cluster.databaseOf('n4', one);
      const restore = stateMachine.restore.bind(stateMachine);
      stateMachine.restore = (done) => void opening.push(() => restore(done));
    }
    await cluster.join('n4', 'n1');
    await cluster.until('a database opens', () => opening.length > 0);
    await cluster.world.pass(15_000);
    for (const open of opening) open();
    await cluster.until('the move ends', () =>
      cluster.infos.some((line) => line.includes('moved a replica')),
    );
    expect(cluster.warnings.filter((line) => line.includes('cancelled'))).toEqual([]);
  });

  it('waits for an open transaction, fails no write, and keeps read-your-writes', async () => {
    const { cluster, hosts, node, world } = await setUp();
    const leaving = hosts.find((host) => !cluster.hostsOf(4).includes(host)) ?? '';
    const client = await simulatedClient(cluster, 'web', nodes);
    const where = { participant: 'shard-3' };
    const open = await world.settle(cluster.at(leaving).transactions.begin({ timeoutMs: 60_000 }));
    await world.settle(open.query('ADD open 1', where));
    const removal = node.removeNode(leaving, { timeoutMs: 120_000 });
    let count = 0;
    const write = async (): Promise<void> => {
      count++;
      const callers = [client, node, cluster.at(leaving)];
      const rounds = callers.map(async (caller, at) => {
        await caller.query(`ADD a${at} 1`, { group });
        expect((await caller.query(`GET a${at}`, { group })).rows).toEqual([[count]]);
      });
      // Unlike `run()`, nothing retries it.
      const transaction = node.transactions.begin().then(async (one) => {
        await one.query('ADD b 1', where);
        return one.commit();
      });
      await world.settle(Promise.all([...rounds, transaction]));
    };
    await cluster.until('the new replica exists', () =>
      write().then(() => cluster.hostsOf(group).length === 4),
    );
    for (const endMs = world.nowMs + 5000; world.nowMs < endMs; await world.pass(250)) await write();
    await world.settle(open.query('ADD open 1', where).then(() => open.commit()));
    await cluster.until('the old one is deleted', () =>
      write().then(() => !cluster.hostsOf(group).includes(leaving)),
    );
    await world.settle(removal);
    expect(await cluster.queryShard(node.nodeId, group, 'GET open')).toBe(2);
    expect(await cluster.queryShard(node.nodeId, group, 'GET b')).toBe(count);
  });
});
