// Replicated data is on disk, unless the program asks for memory.
import { silentLogger } from '@cluster/core';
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
