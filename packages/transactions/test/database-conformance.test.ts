import { complete } from '@cluster/core';
import { chunkSource, readChunks } from '@cluster/core/support';
import { describe, expect, test } from 'vitest';
import { databaseConformance, type DatabaseFixture } from '../src/database.ts';
import type { SessionRecord, StateMachine } from '../src/index.ts';
import { KvDatabase } from './kv-database.ts';

const fixture: DatabaseFixture = {
  open: () => new KvDatabase(),
  write: 'ADD x 1',
  read: 'GET x',
  invalidWrite: 'DROP x',
};

describe('an in-memory database', () => {
  test.each(databaseConformance(fixture))('$name', ({ run }) => expect(run()).resolves.toBeUndefined());
});

const withBug = (plant: (database: KvDatabase, name: string) => unknown): DatabaseFixture => ({
  ...fixture,
  open: (name) => {
    const database = new KvDatabase();
    plant(database, name);
    return database;
  },
});

const durable = new Map<string, Map<string, number>>();

test.each([
  [
    'takes every statement for a read',
    withBug((database) => (database.classify = () => ({ readOnly: true }))),
    'readOnly of the write',
  ],
  [
    'returns a Date',
    withBug(
      (database) =>
        (database.read = async () => ({
          columns: ['at'],
          rows: [[new Date(database.values.size) as never]],
        })),
    ),
    'not a SqlValue',
  ],
  [
    'diverges',
    withBug((database, name) => name.endsWith('second') && database.values.set('x', 5)),
    'on a second replica',
  ],
  [
    'keeps its data but not its applied index',
    withBug(
      (database, name) =>
        (database.values = durable.get(name) ?? durable.set(name, database.values).get(name)!),
    ),
    'the state at applied index 0',
  ],
])('the suite fails a database that %s', async (_, broken, reason) => {
  const failures = await Promise.all(
    databaseConformance(broken).map(({ run }) => run().then(() => '', String)),
  );
  expect(failures.join('\n')).toContain(reason);
});

describe('snapshots', () => {
  const decode = (bytes: Uint8Array) => new TextDecoder().decode(bytes);
  const joined = (chunks: readonly Uint8Array[]) =>
    decode(Uint8Array.from(chunks.flatMap((one) => [...one])));

  /** @param stores which of the installed sessions survive a restart. */
  function install(textOf: typeof joined, stores = (sessions: readonly SessionRecord[]) => sessions) {
    const disks = new Map<
      string,
      { text: string; appliedIndex: number; sessions: readonly SessionRecord[] }
    >();
    const withSnapshots = withBug((database, name) => {
      const parts: Partial<StateMachine> = {
        restore: (done) => {
          const value = disks.get(name) ?? { text: '[]', appliedIndex: 0, sessions: [] };
          database.values = new Map(JSON.parse(value.text));
          done({ ok: true, value });
        },
        snapshots: {
          take: (done) =>
            done({
              ok: true,
              value: chunkSource([new TextEncoder().encode(JSON.stringify([...database.values]))]),
            }),
          install: ({ index, sessions }, source, done) =>
            void complete(async () => {
              const text = textOf(await readChunks(source));
              database.values = new Map(JSON.parse(text));
              disks.set(name, { text, appliedIndex: index, sessions: stores(sessions) });
            }, done),
        },
      };
      Object.assign(database.stateMachine, parts);
    });
    const cases = databaseConformance({
      ...withSnapshots,
      write: 'ADD longer-key-é 1',
      read: 'GET longer-key-é',
    });
    return cases.find(({ name }) => name.includes('snapshot'))!.run();
  }

  test('a database that joins the chunks passes', () => expect(install(joined)).resolves.toBeUndefined());

  test('one that expects its own chunks fails', () =>
    expect(install(([first]) => decode(first!))).rejects.toThrow('JSON'));

  test('one that decodes each chunk as text fails', () =>
    expect(install((chunks) => chunks.map(decode).join(''))).rejects.toThrow('the state after install()'));

  test('one that drops the client sessions fails', () =>
    expect(install(joined, () => [])).rejects.toThrow('client sessions after install()'));
});
