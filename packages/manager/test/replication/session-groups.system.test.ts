// A write session that is used outside its Raft group: whole nodes in virtual time.
import { encode } from '@cluster/sim/testing';
import { describe, expect, it } from 'vitest';
import { sessionIndex } from '../../src/replication/proposals/session-ids.ts';
import { simulatedClient } from '../simulated-client.ts';
import { SimulatedCluster } from '../simulated-cluster.ts';

const groups = [0, 3, 4];

async function setUp() {
  const cluster = new SimulatedCluster('n1', 'gateway');
  cluster.shardCount = 2;
  await cluster.startAll(['n1', 'gateway'], { voters: ['n1'] });
  await cluster.untilReady('n1', 'gateway');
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
    'of %s works only in its group with %s(), although all were opened at the same index',
    async (who, method) => {
      const { cluster, stored, world } = await setUp();
      const node = who.replace('client of ', '');
      const caller = node === who ? cluster.at(node) : await simulatedClient(cluster, 'web', [node]);
      const sessions = new Map<number, number>();
      for (const group of groups) sessions.set(group, await world.settle(caller.openSession({ group })));
      expect([...sessions].map(([group, id]) => sessionIndex(id, group))).toEqual([30, 30, 30]);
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
            expect([own, group, code]).toEqual([
              own,
              group,
              own === group ? 'ok' : 'MANAGER_SESSION_FORBIDDEN',
            ]);
          }
        expect(await stored()).toEqual([1, 4, 5]);
      }
    },
  );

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
