// Replicated data is on disk, unless the program asks for memory.
import { silentLogger } from '@cluster/core';
import { participant } from '@cluster/transactions';
import { KvDatabase } from '@cluster/transactions/testing';
import { expect, it } from 'vitest';
import { ClusterNetworkManager } from '../../src/node/create.ts';
import { startCluster } from '../test-cluster.ts';

function counter() {
  const state = {
    count: 0,
    apply: () => {
      state.count++;
    },
    snapshot: () => Buffer.from(String(state.count)),
    restore: (bytes: Uint8Array) => void (state.count = Number(Buffer.from(bytes).toString())),
  };
  return state;
}

const create = (options: object) => ClusterNetworkManager.create({ logger: silentLogger, ...options });

it.each([
  ['stateMachine', { stateMachine: counter() }],
  ['stateMachine', { stateMachine: counter(), voters: [], inMemory: false }],
  ['database', { database: new KvDatabase(), nodeId: 'a', voters: ['a', 'b', 'c'] }],
  ['shards', { shards: [{ group: 3, name: 'stock', database: new KvDatabase() }] }],
])('create() refuses a %s without a data directory', async (option, options) => {
  await expect(create(options)).rejects.toMatchObject({
    code: 'MANAGER_CONFIG_INVALID',
    message: expect.stringContaining(
      `\`${option}\` needs a data directory: without one, restarting all nodes loses the data.`,
    ),
    advice: expect.stringContaining('Set `dataDir`, or `inMemory: true`'),
  });
  expect((await create({ ...options, inMemory: true })).state).toBe('created');
});

it('a gateway stores nothing, so its database needs no data directory', async () => {
  expect((await create({ database: new KvDatabase(), nodeId: 'g', voters: ['a'] })).state).toBe('created');
});

it('create() refuses inMemory beside a data directory, also that of a database', async () => {
  const dir = (await startCluster()).path('a');
  const database = Object.assign(new KvDatabase(), { logDir: dir });
  for (const options of [{ dataDir: dir }, { database }])
    await expect(create({ ...options, inMemory: true })).rejects.toThrow(
      `inMemory conflicts with the data directory ${dir}.`,
    );
});

it('with the dataDir that the error asks for, a write survives a restart', async () => {
  const dataDir = (await startCluster()).path('a');
  for (const expected of [1, 2]) {
    const stateMachine = counter();
    await using node = await create({ stateMachine, dataDir });
    await node.start();
    await node.propose(Uint8Array.of(1));
    expect(stateMachine.count).toBe(expected);
  }
});

/** An external database that outlives the node. */
function externalDatabase() {
  const state = { isDown: false, prepared: new Set<string>(), outcomes: [] as string[] };
  const billing = participant({
    work: async () => ({ columns: [], rows: [], rowsAffected: 1, lastInsertRowid: null }),
    prepare: async (id) => (state.prepared.add(id), 'yes'),
    finish: async (id, outcome) => {
      if (state.isDown) throw new Error('billing is down');
      if (state.prepared.delete(id)) state.outcomes.push(outcome);
    },
    inDoubt: async () => [...state.prepared],
  });
  return { state, participants: { billing } };
}

it('create() refuses participants whose commit decisions would be in memory only', async () => {
  const { participants } = externalDatabase();
  await expect(create({ participants })).rejects.toMatchObject({
    code: 'MANAGER_CONFIG_INVALID',
    message: expect.stringContaining(
      '`participants` needs a data directory: without one, restarting all nodes loses the commit decisions.',
    ),
  });
  const etcd = { endpoints: ['http://127.0.0.1:2379'] };
  for (const options of [
    { inMemory: true },
    { coordination: { etcd } },
    { voters: ['a'] },
    { participants: {} },
  ])
    expect((await create({ participants, ...options })).state).toBe('created');
});

it('with the dataDir that the error asks for, an acknowledged commit is finished after a restart', async () => {
  const { participants, state } = externalDatabase();
  const dataDir = (await startCluster()).path('a');
  const options = { participants, dataDir, nodeId: 'a', voters: ['a'], coordination: { leaseTtlMs: 500 } };
  {
    await using node = await create(options);
    await node.start();
    state.isDown = true;
    await node.transactions.run((transaction) => transaction.query('PAY', { participant: 'billing' }));
    // `leave()` would wait for the participant.
    await node.stop();
  }
  expect(state.prepared.size).toBe(1);
  state.isDown = false;
  await using node = await create(options);
  await node.start();
  await expect.poll(() => state.outcomes).toEqual(['committed']);
});
