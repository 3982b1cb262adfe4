/** A storage engine behind a manager, as its database and as its state machine. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { type EngineBatch, EngineStateMachine } from '@cluster/raft/node';
import { afterEach, describe, expect, it } from 'vitest';
import {
  type ClusterNetworkManager,
  type CreateOptions,
  databaseDirectoriesOf,
  engineDatabase,
  type EngineRequest,
  type EngineResult,
} from '../../src/node.ts';
import { TestCluster } from '../test-cluster.ts';

const wait = { timeoutMs: 30_000 };
const cluster = new TestCluster();
afterEach(() => cluster.stop());

/** Stores only the metadata, and remembers what it is called with. */
function recordingEngine<Command, Result>(execute: (command: Command) => Result) {
  const dir = cluster.path();
  const metadata = new Map<string, Uint8Array | null>();
  const [lifecycle, commands] = [[] as string[], [] as Command[]];
  const open = () => {
    lifecycle.push('open');
    return {
      apply(batch: EngineBatch<Command, Result>) {
        commands.push(...batch.entries.map(({ command }) => command));
        for (const change of batch.complete(batch.entries.map(({ command }) => execute(command))))
          metadata.set(...change);
      },
      read: () => ({ columns: ['writes'], rows: [[commands.length]] }),
      metadata: () => [...metadata.values()].filter((value) => value !== null),
      snapshot: () => [],
      install: () => undefined,
      flush: () => undefined,
      close: () => lifecycle.push('close'),
    };
  };
  return { dir, open, lifecycle, commands };
}

const start = (options: CreateOptions): Promise<ClusterNetworkManager> => cluster.startNode('a', options);

async function startDatabase(execute: (request: EngineRequest) => EngineResult) {
  const engine = recordingEngine(execute);
  const classify = ({ statement }: EngineRequest) => ({ COUNT: 'read', WRITE: 'write' })[statement] as 'read';
  const database = engineDatabase({ ...engine, classify });
  return { ...engine, database, node: await start({ database }) };
}

describe('engineDatabase', () => {
  it('passes every type of value to the engine and back', async () => {
    const { node, commands, lifecycle } = await startDatabase(({ params }) => ({
      rows: [params],
      rowsAffected: 1,
    }));
    const values = [null, true, 1, 1n, 2 ** 53, -(2n ** 63n), 0.1, '', `\uFEFF${'é😀'.repeat(100)}`];
    const { rows, rowsAffected } = await node.query('WRITE', { ...wait, params: [...values, Buffer.of(1)] });
    expect(commands).toStrictEqual([{ statement: 'WRITE', params: [...values, Uint8Array.of(1)] }]);
    expect({ rows, rowsAffected }).toEqual({ rows: [[...values, Uint8Array.of(1)]], rowsAffected: 1 });
    expect((await node.query('COUNT', { ...wait, consistency: 'linearizable' })).rows).toEqual([[1]]);
    await node.stop();
    expect(lifecycle).toEqual(['open', 'close']);
  });

  it('rejects invalid requests, commands and results without stopping the replica', async () => {
    const results = [Object.assign(new Error('exists'), { code: 'KEY_EXISTS' }), { rows: [[new Date(0)]] }];
    const { node, commands } = await startDatabase(() => results.shift() as EngineResult);
    await expect(node.query('TYPO', wait)).rejects.toMatchObject({ code: 'MANAGER_ARGUMENT_INVALID' });
    await node.propose(Uint8Array.of(0xc1, 2), wait);
    expect(commands).toEqual([]);
    await expect(node.query('WRITE', wait)).rejects.toMatchObject({
      code: 'KEY_EXISTS',
      message: 'exists',
      stateChanged: false,
    });
    await expect(node.query('WRITE', wait)).rejects.toMatchObject({
      message: expect.stringMatching(/was applied.*invalid result\.rows\.0\.0/),
      stateChanged: true,
    });
    expect(await node.query('WRITE', wait)).toMatchObject({ rows: [], rowsAffected: 0 });
  });

  it('replaces released results in its metadata, and restarts on them', async () => {
    const { node, commands, dir, open } = await startDatabase(() => ({ rows: [['x'.repeat(100_000)]] }));
    const storedBytes = (): number =>
      open()
        .metadata()
        .reduce((sum, { length }) => sum + length, 0);
    const session = { clientId: await node.openSession(wait), sequence: 1 };
    await node.query('WRITE', { ...wait, session });
    for (let i = 0; i < 5; i++) await node.query('WRITE', wait);
    await expect.poll(storedBytes).toBeLessThan(101_000);
    await node.stop();
    const again = await start({ database: engineDatabase({ dir, open, classify: () => 'write' }) });
    expect((await again.query('WRITE', { ...wait, session })).rows).toEqual([['x'.repeat(100_000)]]);
    expect(commands).toHaveLength(6);
  });

  it('packs the results of a turn, and returns each to a retry after a restart', async () => {
    const { node, commands, database, dir, open } = await startDatabase(({ params }) => ({ rows: [params] }));
    const clientId = await node.openSession(wait);
    const sequences = Array.from({ length: 100 }, (_, at) => at + 1);
    const writeAll = (at: ClusterNetworkManager, params = (sequence: number) => [sequence]) =>
      Promise.all(
        sequences.map(async (sequence) => {
          const options = { ...wait, params: params(sequence), session: { clientId, sequence } };
          return (await at.query('WRITE', options)).rows[0]?.[0];
        }),
      );
    await expect.poll(() => database.rules?.current()).toBe(1);
    expect(await writeAll(node)).toEqual(sequences);
    expect(open().metadata().length).toBeLessThan(20);
    await node.stop();
    const again = await start({ database: engineDatabase({ dir, open, classify: () => 'write' }) });
    expect(await writeAll(again, () => [0])).toEqual(sequences);
    expect(commands).toHaveLength(100);
  });

  it('names a missing option', () => {
    expect(() => engineDatabase({ dir: 'data', open: () => ({}) } as never)).toThrow(/classify/);
  });
});

describe('an engine as the state machine', () => {
  it('keeps the Raft log in its directory, and is closed with the manager', async () => {
    const engine = recordingEngine((command: Uint8Array) => command);
    for (const byte of [1, 2]) {
      const node = await start({ stateMachine: new EngineStateMachine(engine) });
      await node.propose(Buffer.of(byte), wait);
      await node.stop();
    }
    expect(engine.commands).toStrictEqual([Uint8Array.of(1), Uint8Array.of(2)]);
    expect(engine.lifecycle).toEqual(['open', 'close', 'open', 'close']);
    expect(existsSync(join(engine.dir, 'log/wal'))).toBe(true);
    expect(await databaseDirectoriesOf(join(engine.dir, 'log'))).toEqual(new Map([[0, engine.dir]]));
  });
});
