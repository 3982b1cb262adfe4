// Which statements may need much memory, so that only a meter or a child process may run them.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { Reader } from '../src/node/reads/worker/read-worker.ts';
import { readControlFlow } from '../src/node/sqlite/bytecode.ts';
import { Connection } from '../src/node/sqlite/connection.ts';
import { systemWorkerPorts } from '../src/node/threads/worker/system-worker-ports.ts';
import { mayBeLong } from '../src/results.ts';
import { initialCounters } from '../src/script.ts';
import { Replica } from './support/replica.ts';

const directory = mkdtempSync(join(tmpdir(), 'sql-memory-'));
const replica = new Replica(join(directory, 'data.db'));
replica.run('CREATE TABLE t (id INTEGER PRIMARY KEY, a); INSERT INTO t (a) VALUES (1), (2), (3), (4)');
let [nowMs, usedBytes, growthBytes] = [0, 1, 0];
const reader = new Reader(replica.path, true, {
  ...systemWorkerPorts,
  clock: { nowMs: () => (nowMs += 5) },
  usedMemoryBytes: () => (usedBytes += growthBytes),
});
afterAll(() => {
  reader.close();
  replica.engine.close();
  rmSync(directory, { recursive: true });
});

it.each([
  ["INSERT INTO t (a) VALUES (hex(randomblob(4)) || '-' || hex(randomblob(12)))", false],
  ["INSERT INTO t (a) VALUES (printf('%.2f', ?) || printf('%05d', ?))", false],
  ['INSERT INTO t (a) VALUES (zeroblob(?))', false],
  ['INSERT INTO t (a) SELECT group_concat(a) FROM t', false],
  ['UPDATE t SET a = (SELECT json_group_array(value) FROM json_each(?)) WHERE id = 1', false],
  ['INSERT INTO t (a) SELECT json_group_array(a) FROM t', true],
  ['INSERT INTO t (a) SELECT jsonb_group_object(id, a) FROM t', true],
  ["INSERT INTO t (a) SELECT json_group_array(printf('%.1000000c', 'x')) FROM json_each(?)", true],
  ['INSERT INTO t (a) VALUES (max(randomblob(?), randomblob(?), randomblob(?)))', true],
])('whether %s needs a dry run: %s', (sql, needs) => expect(!reader.isProportional(sql)).toBe(needs));

it.each(['json_group_array', 'group_concat'])(
  'a thread runs %s() only while the process grows little',
  (name) => {
    const read = (): unknown => reader.read({ sql: `SELECT ${name}(a) FROM t`, params: [] }, 1000);
    growthBytes = 1e6;
    expect(read()).toMatchObject({ ok: true });
    growthBytes = 20e6;
    expect(read()).toBe(mayBeLong);
  },
);

describe('large values', () => {
  replica.run(`CREATE TABLE files (id INTEGER PRIMARY KEY, body); INSERT INTO files VALUES (1, 'small'), (2, zeroblob(9e6));
    CREATE VIEW generated AS SELECT printf('%.9000000c', id) AS body FROM t WHERE id = 1`);
  const copies = (count: number): string => `length(max(${Array(count).fill('body').join()}))`;
  const read = (sql: string): unknown => reader.read({ sql, params: [] }, 1000);

  it.each([
    `SELECT ${copies(30)} FROM files WHERE id = 2`,
    `SELECT ${copies(30)} FROM generated`,
    `SELECT ${Array(30).fill('body').join()} FROM files WHERE id = 2`,
  ])('are not copied many times in a thread %#', (sql) => {
    expect(read(sql)).toBe(mayBeLong);
    reader.beginSnapshot();
    expect(reader.readBounded({ kind: 'sql', sql, params: [] }, initialCounters, 1000)).toBe(mayBeLong);
    reader.endSnapshot();
  });

  it('do not keep other queries from a thread', () => {
    expect(read(`SELECT ${copies(30)} FROM files WHERE id = 1`)).toMatchObject({ rows: [[5]] });
    expect(read(`SELECT ${copies(2)} FROM files WHERE id = 2`)).toMatchObject({ rows: [[9e6]] });
  });

  it('send a stream with many copies to a process, because it cannot start again', () =>
    expect(reader.open({ sql: `SELECT ${copies(100)} FROM files`, params: [] })).toBe(mayBeLong));
});

describe('a long list of values', () => {
  const list = (count: number, value = '2'): string => Array(count).fill(value).join();
  const long = `SELECT id FROM t WHERE a IN (${list(40_000)})`;

  it('sends a query to a process, also through a view', () => {
    replica.run(`CREATE VIEW listed AS ${long}`);
    for (const sql of [long, 'SELECT * FROM listed']) {
      expect(reader.read({ sql, params: [] }, 1000)).toBe(mayBeLong);
      expect(reader.open({ sql, params: [] })).toBe(mayBeLong);
    }
  });

  it('runs in a process, and in the thread of a transaction', () => {
    const unlimited = new Reader(replica.path);
    expect(unlimited.read({ sql: long, params: [] }, 1000)).toMatchObject({ rows: [[2]] });
    unlimited.beginSnapshot();
    const result = unlimited.readBounded({ kind: 'sql', sql: long, params: [] }, initialCounters, 1000);
    unlimited.close();
    expect(result).toMatchObject({ rows: [[2n]] });
  });

  it('stays in a thread with as many parameters as SQLite allows', () => {
    const query = {
      sql: `SELECT id FROM t WHERE a IN (${list(32_766, '?')})`,
      params: Array(32_766).fill(3),
    };
    expect(reader.read(query, 1000)).toMatchObject({ rows: [[3]] });
  });

  it.each([
    ['DELETE FROM t WHERE a IN (…)', false],
    ['INSERT INTO t (a) SELECT x.a FROM t x, t y WHERE x.a IN (…)', true],
    ['INSERT INTO t (a) SELECT json_group_array(a) FROM t WHERE a IN (…)', true],
  ])('does not change whether %s needs a dry run: %s', (sql, needs) =>
    expect(!reader.isProportional(sql.replace('…', list(40_000)))).toBe(needs),
  );

  it('takes no object for each value when a write is classified', () => {
    const connection = new Connection(replica.path, 'query', systemWorkerPorts);
    const program = readControlFlow(connection.database.prepare(`EXPLAIN ${long}`));
    connection.close();
    expect(program.length).toBeGreaterThan(120_000);
    expect(new Set(program).size).toBeLessThan(50);
  });
});
