import { describe, expect, test } from 'vitest';
import { databaseConformance, type DatabaseFixture } from '../src/database.ts';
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
