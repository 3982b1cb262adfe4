// A write session that is used outside its Raft group: whole nodes in virtual time.
import { encode } from '@cluster/sim/testing';
import type { KvDatabase } from '@cluster/transactions/testing';
import { describe, expect, it, vi } from 'vitest';
import { SessionIds } from '../../src/replication/proposals/session-ids.ts';
import { simulatedClient } from '../simulated-client.ts';
import { SimulatedCluster } from '../simulated-cluster.ts';

const groups = [0, 3, 4];
const refused: unknown = expect.stringMatching(/^MANAGER_SESSION_(FORBIDDEN|EXPIRED)$/);

async function setUp(voters = ['n1']) {
  const cluster = new SimulatedCluster(...voters, 'gateway');
  cluster.shardCount = 2;
  await cluster.startAll([...voters, 'gateway'], { voters });
  await cluster.untilReady(...voters, 'gateway');
  const { world } = cluster;
  // Once the entries of the start are written, the next entry of every group gets index 30.
  await world.pass(15_000);
  for (const group of groups)
    for (let index = 0; index < 29;)
      ({ index } = await world.settle(cluster.at('n1').propose(encode('SET x 1'), { group })));
  const stored = (): Promise<unknown[]> =>
    world.settle(
      Promise.all(
        groups.map(async (group) => (await cluster.at('n1').read('GET a', { group })).rows[0]?.[0] ?? 0),
      ),
    );
  return { cluster, stored, world };
}

describe('a write session', () => {
  it.each([
    ['n1', 'query'],
    ['n1', 'propose'],
    ['gateway', 'query'],
    ['gateway', 'propose'],
    ['client of n1', 'query'],
    ['client of gateway', 'query'],
  ])(
    'of %s works only in its group with %s(), although all logs have the same length',
    async (who, method) => {
      const { cluster, stored, world } = await setUp();
      const node = who.replace('client of ', '');
      const caller = node === who ? cluster.at(node) : await simulatedClient(cluster, 'web', [node]);
      const sessions = new Map<number, number>();
      for (const group of groups) sessions.set(group, await world.settle(caller.openSession({ group })));
      expect([...sessions.values()]).toEqual([32, 33, 34]);
      for (const isRetry of [false, true]) {
        if (isRetry) {
          await cluster.start('n1');
          await world.pass(15_000);
        }
        for (const [own, clientId] of sessions)
          for (const group of groups) {
            const options = { group, session: { clientId, sequence: 1 } };
            const { code } = await cluster.outcome(
              method === 'propose'
                ? cluster.at(node).propose(encode(`ADD a ${own + 1}`), options)
                : (node === who ? cluster.at(node) : caller).query(`ADD a ${own + 1}`, options),
            );
            expect([own, group, code]).toEqual([own, group, own === group ? 'ok' : refused]);
          }
        expect(await stored()).toEqual([1, 4, 5]);
      }
    },
  );

  it('has the same ID in changes() and in apply()', async () => {
    const { cluster, world } = await setUp();
    const node = cluster.at('gateway');
    for (const { group, name } of await world.settle(node.shards())) {
      const apply = vi.spyOn((cluster.at('n1').forShard(name).database as KvDatabase).stateMachine, 'apply');
      const session = { clientId: await world.settle(node.openSession({ group })), sequence: 1 };
      const { index } = await world.settle(node.propose(encode('ADD a 1'), { group, session }));
      expect(JSON.stringify(apply.mock.lastCall)).toContain(JSON.stringify(session));
      const change = await world.settle(node.logEntries({ group, fromIndex: index }).next());
      expect(change.value).toMatchObject({ session });
    }
  });

  it.each([
    ['one node', ['n1']],
    ['different nodes', ['n1', 'n2', 'n3']],
  ])('works only in its group after concurrent opens at %s', async (_, voters) => {
    const { cluster, stored, world } = await setUp(voters);
    const opens = [];
    for (const [at, group] of groups.entries()) {
      const node = voters[at] ?? 'n1';
      const client = await simulatedClient(cluster, `web${at}`, [node], (messenger) => ({
        ...messenger,
        request: (_to, ...rest) => messenger.request(node, ...rest),
      }));
      opens.push({ client, group }, { client, group });
    }
    cluster.setLinks(20);
    const ids = await world.settle(
      Promise.all(opens.map(({ client, group }) => client.openSession({ group }))),
    );
    expect(new Set(ids).size).toBe(6);
    await world.pass(1000);
    for (const [at, { client, group: own }] of opens.entries())
      for (const group of groups) {
        const session = { clientId: ids[at] ?? 0, sequence: 1 };
        const { code } = await cluster.outcome(client.query('ADD a 1', { group, session }));
        expect([own, group, code]).toEqual([own, group, own === group ? 'ok' : refused]);
      }
    expect(await stored()).toEqual([2, 2, 2]);
  });

  it('is opened again, and its first ID is refused, if an older session of another group has that', async () => {
    const { cluster, world } = await setUp();
    const node = cluster.at('n1');
    for (let write = 0; write < 3; write++) await world.settle(node.propose(encode('SET x 1'), { group: 4 }));
    const old = vi
      .spyOn(SessionIds.prototype, 'open')
      .mockImplementation((log, owner) => log.openSession({ owner }));
    const clientId = await world.settle(node.openSession({ group: 4 }));
    old.mockRestore();
    expect([clientId, await world.settle(node.openSession({ group: 3 }))]).toEqual([33, 65]);
    await cluster.start('n1');
    await world.pass(15_000);
    const write = async (group: number): Promise<string> =>
      (
        await cluster.outcome(
          cluster.at('n1').query('ADD a 1', { group, session: { clientId, sequence: 1 } }),
        )
      ).code;
    expect([await write(3), await write(4)]).toEqual(['MANAGER_SESSION_FORBIDDEN', 'ok']);
  });

  it('never gets the ID of a session in a shard of which its node has no replica', async () => {
    const { cluster, world } = await setUp();
    const fill = async (group: number, lastIndex: number): Promise<void> => {
      for (let index = 0; index < lastIndex;)
        ({ index } = await world.settle(cluster.at('n1').propose(encode('SET x 1'), { group })));
    };
    await fill(4, 50);
    const session = { clientId: await world.settle(cluster.at('n1').openSession({ group: 4 })), sequence: 1 };
    cluster.shardCount = 1;
    await cluster.start('n1');
    await world.pass(15_000);
    await fill(3, session.clientId - 1);
    await world.settle(cluster.at('n1').openSession({ group: 3 }));
    const write = cluster.at('n1').query('ADD a 1', { group: 3, session });
    expect((await cluster.outcome(write)).code).toEqual(refused);
  });

  it('of 0.7 stays valid, and a new one never gets its ID', async () => {
    const { cluster, stored, world } = await setUp();
    const node = cluster.at('n1');
    const old = vi
      .spyOn(SessionIds.prototype, 'open')
      .mockImplementation((log, owner) => log.openSession({ owner }));
    for (const group of [3, 4]) expect(await world.settle(node.openSession({ group }))).toBe(30);
    old.mockRestore();
    expect(await world.settle(node.openSession())).toBe(32);
    for (const group of groups)
      await cluster.outcome(node.query('ADD a 1', { group, session: { clientId: 30, sequence: 1 } }));
    expect(await stored()).toEqual([0, 1, 1]);
  });

  it.each(['query', 'propose'])('that a node sends to its own handler works in %s()', async (method) => {
    const { cluster, stored, world } = await setUp();
    const node = cluster.at('n1');
    node.onMessage('Query', async ({ session: given, sql }) => {
      for (const session of [given!, { ...given! }])
        await (method === 'query' ? node.query(sql, { session }) : node.propose(encode(sql), { session }));
      return { kind: 'QueryResult', nodeId: 'n1' };
    });
    await world.settle(node.sendMessage('n1', { kind: 'Query', sql: 'ADD a 1' }));
    expect(await stored()).toEqual([1, 0, 0]);
  });

  it('that a node has opened for itself serves no caller, even after a restart', async () => {
    const { cluster, stored, world } = await setUp();
    await cluster.start('n1');
    await world.pass(15_000);
    for (const node of [cluster.at('n1'), cluster.at('gateway')])
      for (const group of groups) {
        await world.settle(node.sendMessage('n1', { kind: 'Query', sql: 'ADD a 1' }, { group }));
        const { index } = await world.settle(node.propose(encode('ADD a 1'), { group }));
        for (let clientId = 1; clientId < index; clientId++) {
          const options = { group, session: { clientId, sequence: 1 } };
          expect((await cluster.outcome(node.query('ADD a 100', options))).code).toMatch(/^MANAGER_SESSION_/);
          expect((await cluster.outcome(node.propose(encode('ADD a 100'), options))).code).toMatch(
            /^MANAGER_SESSION_/,
          );
        }
      }
    expect(await stored()).toEqual([4, 4, 4]);
  });
});
