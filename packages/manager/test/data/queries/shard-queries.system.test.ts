// `group` in queries: on replicas, gateways and clients, in virtual time.
import { ClusterError } from '@cluster/core';
import { encode } from '@cluster/sim/testing';
import type { QueryRows } from '@cluster/transactions';
import { describe, expect, it } from 'vitest';
import type { PortableClient } from '../../../src/client/client.ts';
import type { ManagerConfigInput } from '../../../src/generated/options.ts';
import { controlMessages } from '../../../src/network/messaging/control-messages.ts';
import type { MessengerComponent } from '../../../src/network/messaging/ports.ts';
import { simulatedClient } from '../../simulated-client.ts';
import { SimulatedCluster } from '../../simulated-cluster.ts';

const voters = ['n1', 'n2', 'n3'];
const names = [...voters, 'gateway'];
const group = 3;

type Wrap = (messenger: MessengerComponent) => MessengerComponent;

async function setUp(config: ManagerConfigInput = {}) {
  const cluster = new SimulatedCluster(...names);
  await cluster.startAll(names, { voters, ...config });
  await cluster.untilReady(...names);
  /** The first value of a result, or the error code. */
  const value = (call: Promise<Pick<QueryRows, 'rows'>>): Promise<unknown> =>
    cluster.world.settle(
      call.then(
        ({ rows }) => rows[0]?.[0] ?? null,
        ({ code }: ClusterError) => code,
      ),
    );
  const streamed = (rows: ReturnType<PortableClient['rows']>): Promise<unknown> => value(collected(rows));
  const stored = async (): Promise<unknown> => ({
    main: await value(cluster.at('n1').read('GET a')),
    shard: await value(cluster.at('n1').read('GET a', { group })),
  });
  let processes = 0;
  const connect = (nodes = voters, wrap?: Wrap): Promise<PortableClient> =>
    simulatedClient(cluster, `web${++processes}`, nodes, wrap);
  return { cluster, connect, stored, streamed, value };
}

async function collected(stream: AsyncIterable<QueryRows['rows'][number]>): Promise<Pick<QueryRows, 'rows'>> {
  const rows = [];
  for await (const row of stream) rows.push(row);
  return { rows };
}

const failure = (code: string): ClusterError =>
  new ClusterError({ code, fault: 'peer', message: code, advice: '', retry: 'unsafe' });

describe('a query with a group', () => {
  it('uses that shard from every kind of caller, at every consistency level', async () => {
    const { cluster, connect, stored, streamed, value } = await setUp();
    const callers = [...names.map((name) => cluster.at(name)), await connect(), await connect(['gateway'])];
    let sum = 0;
    for (const caller of callers) {
      // The main log is ahead, so that its indexes mean nothing in the shard.
      for (let i = 0; i < 4; i++) await value(caller.query('ADD a 100'));
      expect(await value(caller.query('ADD a 1', { group }))).toBe(++sum);
      expect(await value(caller.query('GET a', { group }))).toBe(sum);
      const { index } = await cluster.world.settle(cluster.at('n2').query('ADD a 1', { group }));
      expect(await value(caller.query('GET a', { group, consistency: 'stale', minIndex: index ?? 0 }))).toBe(
        ++sum,
      );
      expect(await value(caller.query('GET a', { group, consistency: 'linearizable', key: 'a' }))).toBe(sum);
      expect(await streamed(caller.rows('GET a', { group }))).toBe(sum);
      const session = { clientId: await cluster.world.settle(caller.openSession({ group })), sequence: 1 };
      sum++;
      for (let i = 0; i < 2; i++) expect(await value(caller.query('ADD a 1', { group, session }))).toBe(sum);
    }
    expect(await stored()).toEqual({ main: 2400, shard: 18 });
  });

  it('sees the writes of its caller on a replica that lags', async () => {
    const { cluster, connect, value } = await setUp({ strategy: 'round-robin' });
    const gateway = cluster.at('gateway');
    const client = await connect();
    client.setRoutingStrategy('round-robin');
    const leader = (await cluster.world.settle(cluster.at('n1').routeQuery('ADD a 1', { group }))).nodeId;
    const lagging = voters.find((name) => name !== leader) ?? '';
    for (const caller of [gateway, client])
      for (const to of [0, group]) await value(caller.query('ADD b 1', { group: to }));
    cluster.world.partition([[lagging], voters.filter((name) => name !== lagging)]);
    const expectEverywhere = async (read: () => Promise<QueryRows>, expected: number): Promise<void> => {
      for (let i = 0; i < 3; i++) expect(await value(read())).toBe(expected);
    };
    await cluster.world.settle(
      gateway.transactions.run((transaction) => transaction.query('SET a 1', [], { participant: 'stock' })),
    );
    await expectEverywhere(() => gateway.query('GET a', { group }), 1);
    await value(gateway.query('SET a 2', { group }));
    await expectEverywhere(() => gateway.query('GET a', { group }), 2);
    await value(client.query('SET a 3', { group }));
    await expectEverywhere(() => client.query('GET a', { group }), 3);
    // Group 0 and the default database are the same.
    await value(client.query('SET a 4', { group: 0 }));
    await expectEverywhere(() => client.query('GET a'), 4);
    await value(client.query('SET a 5'));
    await expectEverywhere(() => client.query('GET a', { group: 0 }), 5);
  });

  it('is applied once when its response is lost, and when the leader crashes', async () => {
    const { cluster, connect, stored, value } = await setUp();
    let toLose = 2;
    const client = await connect(voters, (messenger) => ({
      ...messenger,
      request: async (to, type, bytes, options) => {
        const response = await messenger.request(to, type, bytes, options);
        if (type === controlMessages.queries.id && toLose-- > 0) throw failure('TRANSPORT_TIMEOUT');
        return response;
      },
    }));
    const session = { clientId: await cluster.world.settle(client.openSession({ group })), sequence: 1 };
    expect(await value(client.query('ADD a 1', { group, session }))).toBe(1);
    expect(toLose).toBe(-1);
    const leader = (await cluster.world.settle(cluster.at('n1').routeQuery('ADD a 1', { group }))).nodeId;
    const callers = [client, cluster.at('gateway')];
    for (const caller of callers) await value(caller.query('ADD a 1', { group }));
    const writes = Promise.all(
      callers.flatMap((caller) => [1, 2, 3].map(() => caller.query('ADD a 1', { group }))),
    );
    await cluster.world.pass(1);
    cluster.world.crash(leader);
    await cluster.world.settle(writes);
    await cluster.start(leader);
    await cluster.untilReady(leader);
    expect(await stored()).toEqual({ main: null, shard: 9 });
  });

  it.each([
    [{ databases: ['main'] }, 'MANAGER_RIGHT_MISSING', 'MANAGER_RIGHT_MISSING', 8],
    [{ may: 'read' as const }, 7, 'MANAGER_RIGHT_MISSING', 'MANAGER_RIGHT_MISSING'],
    [{ databases: ['stock'] }, 7, 8, 'MANAGER_RIGHT_MISSING'],
  ])('needs the permission for that database: %j', async (web, read, write, mainWrite) => {
    const { cluster, connect, streamed, value } = await setUp({ clients: { web } });
    for (const nodes of [voters, ['gateway']]) {
      for (const to of [0, group]) await value(cluster.at('n1').query('SET a 7', { group: to }));
      const client = await connect(nodes);
      expect(await value(client.query('GET a', { group, consistency: 'linearizable' }))).toBe(read);
      expect(await streamed(client.rows('GET a', { group }))).toBe(read);
      expect(await value(client.query('ADD a 1', { group }))).toBe(write);
      expect(await value(client.query('ADD a 1', { group: 0 }))).toBe(mainWrite);
    }
  });

  it('fails clearly, and writes nothing, if no node can serve the group', async () => {
    const { cluster, connect, stored, streamed, value } = await setUp();
    const client = await connect(voters);
    const outcomes = async (
      caller: Pick<PortableClient, 'query' | 'rows'>,
      to: number,
    ): Promise<unknown[]> => [
      ...new Set([
        await value(caller.query('ADD a 1', { group: to })),
        await value(caller.query('GET a', { group: to })),
        await streamed(caller.rows('GET a', { group: to })),
      ]),
    ];
    expect(await outcomes(client, group)).toEqual([1]);
    expect(await outcomes(client, 9)).toEqual(['MANAGER_GROUP_UNAVAILABLE']);
    expect(await outcomes(cluster.at('n1'), 9)).toEqual(['MANAGER_NOT_VOTER']);
    // A handler may authorize clients, so they must not get past it.
    for (const nodeId of voters)
      cluster.at(nodeId).onMessage('Query', () => ({ kind: 'QueryResult', nodeId, rows: [['handled']] }));
    expect(await outcomes(client, group)).toEqual(['MANAGER_GROUP_UNAVAILABLE']);
    expect(await value(client.query('GET a', { group: 0 }))).toBe('handled');
    expect(await stored()).toEqual({ main: null, shard: 1 });
  });
});

it('no call silently ignores an option that selects the database or guards a write', async () => {
  const { cluster, stored, value } = await setUp({ clients: { web: { databases: ['stock'] } } });
  const gateway = cluster.at('gateway');
  const add = { kind: 'Query', sql: 'ADD a 1' } as const;
  const { nodeId } = await gateway.routeQuery(add.sql, { group });
  expect(await cluster.world.settle(gateway.sendMessage(nodeId, add, { group }))).toMatchObject({
    rows: [[1]],
  });
  expect(await value(gateway.forClient('web', () => gateway.query('GET a')))).toBeNull();
  const refused = [
    () => gateway.query(add.sql, { participant: 'stock' } as object),
    () => gateway.propose(encode(add.sql), { idempotencyKey: 'k' } as object),
    () => gateway.broadcastMessage(add, { group }),
    () => gateway.sendMessage(nodeId, add, { group, ack: 'received' }),
    () => gateway.transactions.run((transaction) => transaction.query(add.sql, { params: [], group })),
    () => gateway.transactions.run((transaction) => transaction.query(add.sql, { group })),
  ];
  for (const call of refused) expect((await cluster.outcome(call())).code).toBe('MANAGER_ARGUMENT_INVALID');
  expect(await stored()).toEqual({ main: null, shard: 1 });
  for (const name of names) {
    const { index } = await cluster.world.settle(gateway.query(add.sql));
    const { rows } = await cluster.world.settle(
      cluster.at(name).read('GET a', { consistency: 'stale', minIndex: index ?? 0 }),
    );
    expect(rows).toEqual([[names.indexOf(name) + 1]]);
  }
});
