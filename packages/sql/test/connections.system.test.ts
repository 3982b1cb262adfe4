// A connection behaves like a connection to one SQLite file, at any node of a cluster.
import type { ClusterNetworkManager } from '@cluster/manager/node';
import { TestCluster } from '@cluster/manager/testing/cluster';
import { createClient } from '@libsql/client';
import { afterAll, beforeAll, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { type LibsqlClient, libsqlClient, sqlite, type SqliteDatabase } from '../src/node.ts';
import { serveSql, type SqlServer } from '../src/node/server.ts';
import { programOfSources } from './support/worker-program.ts';

const cluster: TestCluster = new TestCluster((dir, nodeId) => {
  const worker = nodeId === 'a' ? programOfSources(cluster.path()) : null;
  return { database: sqlite({ dir, worker, writeTimeMaxMs: 2000 }), queryTimeoutMs: 30_000 };
});
const patient = { transactionMaxMs: 60_000 };
const servers: SqlServer[] = [];
/** Of node a, whose statements run in threads. */
let client: LibsqlClient;
beforeAll(async () => {
  await cluster.start(['a', 'b', 'c']);
  await cluster.join('gateway');
  for (const node of cluster.nodes)
    servers.push(await serveSql(node, { bind: '127.0.0.1:0', token: 't', ...patient }));
  cluster.defer(() => Promise.all(servers.map((server) => server.close())));
  client = libsqlClient(cluster.node('a'), patient);
  const isUpgraded = ({ database }: ClusterNetworkManager): boolean =>
    database?.rules?.current() === database?.rules?.newest;
  await vi.waitUntil(() => cluster.nodes.slice(0, 3).every(isUpgraded), { timeout: 50_000 });
  // A gateway asks again after a second.
  await vi.waitUntil(
    () =>
      libsqlClient(cluster.node('gateway'))
        .execute('VACUUM')
        .catch(() => false),
    { timeout: 50_000 },
  );
});
afterAll(() => cluster.stop());
beforeEach(() =>
  client.executeMultiple('DROP TABLE IF EXISTS t; CREATE TABLE t (id INTEGER PRIMARY KEY, a UNIQUE)'),
);

const column = async (sql: string): Promise<unknown[]> =>
  (await client.execute(sql)).rows.map((row) => row[0]);

/** One Hrana stream whose requests go round-robin to the servers, as behind a load balancer. */
function balanced(among: readonly SqlServer[] = servers) {
  let [baton, turn]: [unknown, number] = [null, 0];
  return async (sql: string, ...args: object[]): Promise<unknown> => {
    const body = JSON.stringify({ baton, requests: [{ type: 'execute', stmt: { sql, args } }] });
    const url = `${among[turn++ % among.length]?.url}/v3/pipeline`;
    const response = await fetch(url, { method: 'POST', headers: { authorization: 'Bearer t' }, body });
    type Result = { error?: { code: string }; response?: { result: { rows: unknown[][] } } };
    const answer = (await response.json()) as { baton: unknown; code?: string; results?: Result[] };
    ({ baton } = answer);
    return (
      answer.code ?? answer.results?.[0]?.error?.code ?? answer.results?.[0]?.response?.result.rows[0]?.[0]
    );
  };
}
const integer = (value: number): object => ({ type: 'integer', value: String(value) });

it('behind a load balancer, a stream reads its own writes, and keeps its counters and its transaction', async () => {
  const run = balanced();
  for (let id = 1; id <= 8; id++) {
    await run('INSERT INTO t (a) VALUES (?)', integer(id));
    expect([await run('SELECT max(id) FROM t'), await run('SELECT last_insert_rowid()')]).toEqual([
      integer(id),
      integer(id),
    ]);
  }
  for (const sql of [
    'BEGIN',
    'DELETE FROM t',
    '/* nested */ SAVEPOINT s',
    'INSERT INTO t VALUES (50, 1)',
    '-- undo\nROLLBACK TO s',
    'INSERT INTO t VALUES (60, 1)',
    'COMMIT',
  ])
    expect([sql, await run(sql)]).toEqual([sql, undefined]);
  expect(await column('SELECT id FROM t')).toEqual([60]);
});

it("reports a misspelled command as SQLite's syntax error, and keeps the errors of valid commands", async () => {
  await expect(client.execute('INSERT INTO t VALUES (1, 1); SELEC 1')).rejects.toMatchObject({
    code: 'SQLITE_ERROR',
    message: 'SQLITE_ERROR: near "SELEC": syntax error',
  });
  expect(await column('SELECT id FROM t')).toEqual([]);
  const valid = "ANALYZE; REINDEX; WITH x AS (VALUES (1)) SELECT * FROM x; ATTACH ':memory:' AS other";
  await expect(client.execute(valid)).rejects.toMatchObject({ code: 'SQL_NOT_ALLOWED' });
  const body = JSON.stringify({ requests: [{ type: 'describe', sql: '(SELECT 1)' }] });
  const headers = { authorization: 'Bearer t' };
  const response = await fetch(`${servers[1]?.url}/v3/pipeline`, { method: 'POST', headers, body });
  expect(await response.json()).toMatchObject({
    results: [{ error: { message: 'near "(": syntax error' } }],
  });
});

it('names the broken view that fails an ALTER TABLE with foreign keys off', async () => {
  const alter = client.migrate([
    'CREATE TABLE wide (a, b)',
    'CREATE VIEW broken AS SELECT * FROM missing',
    'ALTER TABLE wide DROP COLUMN b',
  ]);
  await expect(alter).rejects.toThrow('error in view broken: no such table: main.missing');
});

it('a linearizable read by key sees the last write of another node', async () => {
  const [writer, reader] = cluster.nodes as [ClusterNetworkManager, ClusterNetworkManager];
  for (let a = 1; a <= 30; a++) {
    await writer.query('REPLACE INTO t VALUES (1, ?)', { params: [a] });
    const { rows } = await reader.query('SELECT a FROM t WHERE id = 1', { consistency: 'linearizable' });
    expect(rows).toEqual([[a]]);
  }
});

it("a single write is a plain command, unless it needs the connection's counters", async () => {
  const commands = vi.spyOn(cluster.nodes[0]?.database as SqliteDatabase, 'encodeWrite');
  onTestFinished(() => void vi.restoreAllMocks());
  const insert = 'INSERT INTO t VALUES (5, 0)';
  await client.execute(insert);
  expect(commands.mock.lastCall?.[0]).toBe(insert);
  await client.execute('UPDATE t SET a = 1');
  await client.execute('INSERT INTO t (a) VALUES (10 * last_insert_rowid() + changes())');
  expect(await column('SELECT a FROM t ORDER BY id')).toEqual([1, 51]);
});

it('keeps REAL and INTEGER apart, and writes blobs without padding', async () => {
  const run = balanced();
  expect(await run('SELECT 1999 / ?', { type: 'float', value: 100 })).toEqual({
    type: 'float',
    value: 19.99,
  });
  expect(await run('INSERT INTO t (a) VALUES (?) RETURNING a', { type: 'float', value: 2 })).toEqual({
    type: 'float',
    value: 2,
  });
  expect(await client.execute('SELECT ?', [1e-300])).toMatchObject({
    columns: ['?'],
    rows: [{ '?': 1e-300 }],
  });
  expect(await run("SELECT x'ff'")).toEqual({ type: 'blob', base64: '/w' });
  expect((await client.execute('SELECT :a, :a + ?', [1, 2])).columns).toEqual([':a', ':a + ?']);
});

it('write transactions at all nodes are serializable, with foreign keys on or off', async () => {
  await client.execute('INSERT INTO t VALUES (1, 0)');
  const increment = async (server: SqlServer, keys: string): Promise<number> => {
    const run = balanced([server]);
    await run(`PRAGMA foreign_keys = ${keys}`);
    let committed = 0;
    for (let attempt = 0; attempt < 5; attempt++) {
      if ((await run('BEGIN IMMEDIATE')) !== undefined) continue;
      const { value = 0 } = (await run('SELECT a FROM t')) as { value?: string };
      await run(`UPDATE t SET a = ${Number(value) + 1}`);
      if ((await run('COMMIT')) === undefined) committed++;
    }
    return committed;
  };
  const counts = await Promise.all(
    servers.slice(0, 3).flatMap((server) => ['ON', 'ON', 'OFF'].map((keys) => increment(server, keys))),
  );
  expect(counts).not.toContain(0);
  expect(await column('SELECT a FROM t')).toEqual([counts.reduce((sum, count) => sum + count)]);
});

it('a batch is one command without a lock, and a large result makes it an interactive transaction', async () => {
  const node = cluster.node('a');
  await node.read('SELECT 1');
  const proposed = (): number => node.getAllMetrics().loadBalancer['writes_proposed'] ?? NaN;
  const [before, locks] = [proposed(), vi.spyOn(node.transactions, 'begin')];
  onTestFinished(() => void vi.restoreAllMocks());
  await client.batch(
    Array.from({ length: 3000 }, (_, at) => ({ sql: 'INSERT INTO t (a) VALUES (?)', args: [at] })),
    'write',
  );
  expect([proposed() - before, locks.mock.calls.length]).toEqual([1, 0]);
  const results = await client.batch(
    ['DELETE FROM t WHERE a = 0', 'SELECT a, zeroblob(500) FROM t', 'SELECT name FROM sqlite_schema'],
    'write',
  );
  expect(results.map(({ rows, rowsAffected }) => rows.length + rowsAffected)).toEqual([1, 2999, 2]);
  expect((await client.execute('DELETE FROM t RETURNING zeroblob(500)')).rows).toHaveLength(2999);
});

it('a rollback fails if it has seen a lost commit that came through another view of its node', async () => {
  const node = cluster.node('a');
  let lose: ((error: Error) => void) | undefined;
  // The transactions of gateways have their own view too. This one's commits never reach the Raft log.
  const stalling = new Proxy(node, {
    get(target, name) {
      if (name === 'query') return () => new Promise((_, reject) => (lose = reject));
      const value: unknown = Reflect.get(target, name);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
  const first = await libsqlClient(stalling, patient).transaction('write');
  await first.execute('INSERT INTO t (a) VALUES (1)');
  const commit = first.commit().catch(() => 'lost');

  const second = await client.transaction('write');
  expect((await second.execute('SELECT a FROM t')).rows).toHaveLength(1);
  const rollback = second.rollback();
  lose?.(new Error('The commit was lost.'));
  await expect(rollback).rejects.toMatchObject({ code: 'SQLITE_BUSY' });
  expect([await commit, await column('SELECT a FROM t')]).toEqual(['lost', []]);
});

it('a read transaction keeps its snapshot, and cannot write once its reads are outdated', async () => {
  const [reading, deferred] = [await client.transaction('read'), await client.transaction('deferred')];
  for (const transaction of [reading, deferred]) await transaction.execute('SELECT count(*) FROM t');
  await client.execute('INSERT INTO t (a) VALUES (1)');
  expect((await reading.execute('SELECT * FROM t AS x, t AS y')).rows).toEqual([]);
  await reading.commit();
  await expect(deferred.execute('INSERT INTO t (a) VALUES (2)')).rejects.toMatchObject({
    code: 'SQLITE_BUSY',
  });
  await expect(deferred.commit()).rejects.toMatchObject({ code: 'SQLITE_BUSY' });
});

it('no statement runs outside a transaction that OR ROLLBACK has ended', async () => {
  const transaction = await client.transaction();
  const statements = [
    'INSERT INTO t (a) VALUES (1)',
    'INSERT OR ROLLBACK INTO t (a) VALUES (1)',
    'INSERT INTO t (a) VALUES (2)',
  ];
  const settled = await Promise.allSettled(statements.map((sql) => transaction.execute(sql)));
  expect(settled).toMatchObject([
    {},
    { reason: { code: 'SQLITE_CONSTRAINT' } },
    { reason: { code: 'TRANSACTION_CLOSED' } },
  ]);
  const twoPhase = await cluster.node('b').transactions.begin();
  for (const sql of statements) await twoPhase.query(sql).catch(() => undefined);
  await expect(twoPhase.commit()).rejects.toThrow('rolled back');
  expect(await column('SELECT a FROM t')).toEqual([]);
});

it('reports the rowid 0, and the code of a duplicate primary key', async () => {
  // The third use of an insert takes the fast path.
  for (const id of [2, 1, 0, 0])
    expect((await client.execute('REPLACE INTO t (id) VALUES (?)', [id])).lastInsertRowid).toBe(BigInt(id));
  expect(await column('SELECT last_insert_rowid()')).toEqual([0]);
  await expect(client.execute('INSERT INTO t (id) VALUES (0)')).rejects.toMatchObject({
    extendedCode: 'SQLITE_CONSTRAINT_PRIMARYKEY',
  });
});

it('in autocommit mode, only OR FAIL keeps the rows before an error', async () => {
  await expect(client.execute('INSERT OR IGNORE INTO t VALUES (1, 1), (2.5, 2)')).rejects.toThrow('mismatch');
  await expect(client.execute('INSERT OR FAIL INTO t VALUES (3, 3), (4, 3)')).rejects.toThrow('UNIQUE');
  expect(await column('SELECT id FROM t')).toEqual([3]);
});

it('OR FAIL cannot keep the maximum rowid, after which rowids would be random', async () => {
  const insert = 'INSERT OR FAIL INTO t VALUES (9223372036854775807, 1), (NULL, 2), (NULL, 2)';
  await expect(client.execute(insert)).rejects.toThrow('maximum rowid');
  expect(await column('SELECT id FROM t')).toEqual([]);
});

it('a transaction commits once it has dropped its temporary table', async () => {
  const transaction = await client.transaction();
  await transaction.executeMultiple(
    'CREATE TEMP TABLE few AS SELECT 7 AS a; INSERT INTO t (a) SELECT a FROM few',
  );
  await expect(transaction.commit()).rejects.toThrow('drop few before the commit');
  await transaction.execute('DROP TABLE few');
  await transaction.commit();
  expect(await column('SELECT a FROM t')).toEqual([7]);
});

it.each([
  ['PRAGMA busy_timeout', [30_000]],
  ['PRAGMA recursive_triggers = OFF; PRAGMA recursive_triggers', [0]],
  ["PRAGMA encoding = 'UTF-8'; PRAGMA encoding", ['UTF-8']],
  ['PRAGMA quick_check(1)', ['ok']],
  ['PRAGMA table_list(T)', ['main']],
  ["SELECT sqlite_compileoption_used('ENABLE_FTS5')", [1]],
  ["SELECT name FROM 'sqlite_master' ORDER BY rowid", ['t', 'sqlite_autoindex_t_1']],
  ['SELECT name FROM sqlite_temp_master', []],
])('answers %s, as drivers and tools send it', async (sql, expected) => {
  expect(await column(sql)).toEqual(expected);
});

it('rejects a PRAGMA that would change results, and keeps the message of a trigger', async () => {
  await expect(client.execute('PRAGMA recursive_triggers = ON')).rejects.toThrow('not supported');
  await client.execute("CREATE TRIGGER no AFTER INSERT ON t BEGIN SELECT RAISE(ABORT, 'No.  Never.'); END");
  for (const end of ['', 'RETURNING id'])
    await expect(client.execute(`INSERT INTO t (a) VALUES (1) ${end}`)).rejects.toMatchObject({
      message: 'SQLITE_CONSTRAINT: No.  Never.',
    });
});

it('a small aggregate obeys NOT INDEXED', async () => {
  await client.execute('INSERT INTO t (a) VALUES (2), (1)');
  expect(await column('SELECT group_concat(a) FROM t NOT INDEXED')).toEqual(['2,1']);
});

it('a numbered parameter has the value of the named one with its number', async () => {
  const { rows } = await client.execute('SELECT :b, :a, ?1', { a: 1, b: 2 });
  expect(Array.from(rows[0] ?? [])).toEqual([2, 1, 2]);
  await expect(client.execute('SELECT :a, ?999999999', [1])).rejects.toThrow(
    'variable number must be between',
  );
});

it('returns integers as intMode says, and names the failed statement of a batch', async () => {
  const read = async (intMode: 'number' | 'bigint' | 'string', sql: string): Promise<unknown[]> => {
    const [result] = await libsqlClient(cluster.node('b'), { intMode }).batch([sql]);
    return Array.from(result?.rows[0] ?? []);
  };
  expect(await read('bigint', 'SELECT 1, 1.0')).toEqual([1n, 1]);
  expect(await read('string', 'SELECT 1, 1.0')).toEqual(['1', 1]);
  await expect(read('number', 'SELECT 1 << 53')).rejects.toThrow(RangeError);
  await expect(read('number', 'SELECT no')).rejects.toMatchObject({
    name: 'LibsqlBatchError',
    statementIndex: 0,
  });
});

it('captures parameters when the call is made', async () => {
  const bytes = Uint8Array.of(1);
  const writes = [
    client.execute('INSERT INTO t VALUES (1, ?)', [bytes]),
    cluster.node('b').query('INSERT INTO t VALUES (2, hex(?))', { params: [bytes] }),
  ];
  bytes[0] = 2;
  await Promise.all(writes);
  expect(await column('SELECT quote(a) FROM t ORDER BY id')).toEqual(["X'01'", "'01'"]);
});

it('stops a query that only uncommitted rows make endless, and the transaction continues', async () => {
  const endless =
    'WITH RECURSIVE up (id) AS (SELECT 1 UNION ALL SELECT a FROM t JOIN up USING (id)) SELECT count(*) FROM up';
  const cycle = 'INSERT INTO t VALUES (1, 2), (2, 1)';
  await expect(client.batch([cycle, endless], 'write')).rejects.toMatchObject({
    code: 'SQL_WRITE_TOO_LONG',
    statementIndex: 1,
  });
  await expect(cluster.nodes[0]?.query(`${cycle}; ${endless}`)).rejects.toMatchObject({
    code: 'SQL_WRITE_TOO_LONG',
  });
  const twoPhase = await cluster.node('a').transactions.begin();
  await twoPhase.query(cycle);
  await expect(twoPhase.query(endless)).rejects.toMatchObject({ code: 'SQL_WRITE_TOO_LONG' });
  await twoPhase.commit();
  expect(await column('SELECT count(*) FROM t')).toEqual([2]);
});

it("serves libSQL's WebSocket client, and rolls back when its socket closes", async () => {
  const url = (servers[1] as SqlServer).url.replace('http', 'ws');
  const socket = createClient({ url, authToken: 't' });
  onTestFinished(() => socket.close());
  const insert = { sql: 'INSERT INTO t (a) VALUES (?) RETURNING id', args: ['x'] };
  expect(
    (await socket.batch([insert, 'SELECT count(*) FROM t'], 'write')).map(({ rows }) => rows[0]?.[0]),
  ).toEqual([1, 1]);
  await expect(socket.execute(insert)).rejects.toMatchObject({ code: 'SQLITE_CONSTRAINT' });
  await (await socket.transaction('write')).execute('DELETE FROM t');
  socket.close();
  await client.execute('INSERT INTO t (a) VALUES (2)');
  expect(await column('SELECT a FROM t ORDER BY id')).toEqual(['x', 2]);
  await expect(createClient({ url, authToken: 'wrong' }).execute('SELECT 1')).rejects.toThrow('token');
});

it('lets a transaction commit while hundreds of others on its WebSocket wait for the write lock', async () => {
  const socket = createClient({ url: (servers[1] as SqlServer).url.replace('http', 'ws'), authToken: 't' });
  onTestFinished(() => socket.close());
  const holder = await socket.transaction('write');
  await holder.execute('INSERT INTO t (a) VALUES (0)');
  const others = await Promise.all(Array.from({ length: 200 }, () => socket.transaction('write')));
  const ended: string[] = [];
  const waiting = others.map(async (other, at) => {
    await other.execute({ sql: 'INSERT INTO t (a) VALUES (?)', args: [at + 1] });
    await other.commit();
    ended.push('other');
  });
  // Its response shows that the server has read the requests before it.
  await holder.execute('SELECT 1');
  await holder.commit();
  ended.push('holder');
  await Promise.all(waiting);
  expect(ended[0]).toBe('holder');
  expect(await column('SELECT count(*) FROM t')).toEqual([201]);
});

// It is the last test, because the statistics tables stay.
it('plans reads with the statistics of ANALYZE at every node', async () => {
  await client.executeMultiple(`DROP TABLE IF EXISTS skewed; CREATE TABLE skewed (rare, common);
    CREATE INDEX by_rare ON skewed (rare); CREATE INDEX by_common ON skewed (common);
    INSERT INTO skewed SELECT key, 1 FROM json_each('[${Array(200).fill(0).join()}]')`);
  const indexes = (): Promise<unknown[]> =>
    Promise.all(
      cluster.nodes.slice(0, 3).map(async (node) => {
        const { rows } = await node.read(
          'EXPLAIN QUERY PLAN SELECT * FROM skewed WHERE rare = 1 AND common = 1',
        );
        return /by_\w+/.exec(String(rows[0]?.[3]))?.[0];
      }),
    );
  expect(await indexes()).toEqual(['by_common', 'by_common', 'by_common']);
  await client.execute('ANALYZE skewed');
  expect(await indexes()).toEqual(['by_rare', 'by_rare', 'by_rare']);
});
