// libsqlClient() on a ClusterClient. orm.system.test.ts runs the ORMs through it.
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { inspect } from 'node:util';
import type { ClusterClient, ClusterNetworkManager } from '@cluster/manager/node';
import { startCluster, TestCluster } from '@cluster/manager/testing/cluster';
import type { QueryResult } from '@cluster/transactions';
import { sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/libsql';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest';
import { type LibsqlClient, libsqlClient, migrate, sqlite, type SqliteDatabase } from '../src/node.ts';
import { type GatewayRequest, type GatewayResponse } from '../src/node/clients/gateway-wire.ts';
import {
  packTransactionRequest,
  readRequest,
  readTransactionResponse,
} from '../src/node/shell/shell-wire.ts';
import { ShellConnection } from '../src/node/shell/shell-connection.ts';
import { pack, unpack } from '../src/packed.ts';
import { initialCounters, packScript, scriptSql, type Step } from '../src/script.ts';
import { FailingCluster } from './support/failing-cluster.ts';

const patient = { transactionMaxMs: 60_000 };
const slow = { queryTimeoutMs: 60_000 };
const databaseOf = (node: ClusterNetworkManager): SqliteDatabase => node.database as SqliteDatabase;
const keysOf = async (client: LibsqlClient): Promise<unknown[]> =>
  (await client.execute('SELECT k FROM t ORDER BY k')).rows.map((row) => row[0]);

async function inTransaction(client: LibsqlClient, text: string, mode: 'write' | 'deferred' = 'write') {
  const transaction = await client.transaction(mode);
  try {
    const result = await transaction.execute(text);
    await transaction.commit();
    return result;
  } finally {
    transaction.close();
  }
}

const writes: Readonly<Record<string, (client: LibsqlClient, text: string) => Promise<unknown>>> = {
  execute: (client, text) => client.execute(text),
  returning: (client, text) => client.execute(`${text} RETURNING *`),
  batch: (client, text) => client.batch(['SELECT 1', text]),
  migrate: (client, text) => client.migrate([text]),
  script: (client, text) => client.executeMultiple(`BEGIN; ${text}; COMMIT`),
  transaction: inTransaction,
  deferred: (client, text) => inTransaction(client, text, 'deferred'),
};

afterEach(() => void vi.restoreAllMocks());

describe('on one node with shards', () => {
  const cluster = new TestCluster((dir) => ({
    database: sqlite({ dir }),
    shards: { count: 2, open: (shard) => sqlite({ dir: shard.dir }) },
    clients: { web: {}, other: {}, report: { may: 'read' }, tenant: { databases: ['shard-4'] } },
    ...slow,
  }));
  let node: ClusterNetworkManager;
  let web: ClusterClient;
  beforeAll(async () => {
    await cluster.start(['a']);
    node = cluster.node('a');
    web = await cluster.connect('web', slow);
    for (const group of [0, 3, 4]) await migrate(web, ['CREATE TABLE t (k UNIQUE)'], { group });
  });
  beforeEach(async () => {
    for (const group of [0, 3, 4]) await node.query('DELETE FROM t', { group });
  });
  afterAll(() => cluster.stop());

  it.each([undefined, 'bigint'] as const)(
    'returns the values and errors of the in-process client with intMode %s',
    async (intMode) => {
      const numbers = [0, -0, 1.5, 1e-20, -0.9999999999999999, 2 ** 40, 1e300, Infinity, NaN];
      const integers = [2n ** 63n - 1n, -(2n ** 63n), 2n ** 63n, 7n];
      const texts = ['', 'a\0b', '\ufeffü😀', '\ud83d'];
      const blobs = [new Uint8Array(0), Uint8Array.of(0, 255).buffer];
      const values = [null, true, new Date(5), ...numbers, ...integers, ...texts, ...blobs];
      const statements = [
        ...values.flatMap((value) => [
          { sql: 'SELECT :v, typeof(:v)', args: { v: value } },
          { sql: 'INSERT INTO t VALUES (?) RETURNING k', args: [value] },
        ]),
        'SELECT 1.0, -0.0, 9e999, last_insert_rowid(), changes()',
        'SELECT * FROM t',
        "INSERT INTO t VALUES ('')",
        'UPDATE t SET k = k',
        'SELECT * FROM missing',
        'SELEC 1',
        'SELECT ?',
        'SELECT zeroblob(9000000)',
        "ATTACH ':memory:' AS other",
        'PRAGMA table_info(t)',
      ];
      const outcomeOf = (work: Promise<object>): Promise<unknown> =>
        work.then(
          (result) => [result].flat().map((one) => ({ ...one, toJSON: JSON.stringify(one) })),
          (error: Error & { readonly constraint?: unknown }) => ({
            ...Object.fromEntries(Object.entries(error)),
            message: error.message,
            constraint: error.constraint,
            cause: (error.cause as { readonly code?: string } | undefined)?.code,
          }),
        );
      const run = async (client: LibsqlClient): Promise<unknown[]> => {
        const outcomes: unknown[] = [];
        await node.query('DELETE FROM t');
        for (const one of statements) outcomes.push(await outcomeOf(client.execute(one)));
        await node.query('DELETE FROM t');
        for (const one of statements) outcomes.push(await outcomeOf(client.batch(['SELECT 1', one])));
        await node.query('DELETE FROM t');
        const transaction = await client.transaction();
        for (const one of statements) outcomes.push(await outcomeOf(transaction.execute(one)));
        await transaction.commit();
        return [...outcomes, await outcomeOf(transaction.execute('SELECT 1'))];
      };
      const options = { ...patient, ...(intMode && { intMode }) };
      const expected = await run(libsqlClient(node, options));
      const found = await run(libsqlClient(web, options));
      for (const [at, outcome] of found.entries())
        expect(inspect(outcome, { depth: 5 })).toBe(inspect(expected[at], { depth: 5 }));
    },
  );

  it('accepts a large value, and does not call a transaction busy whose value fits in no message', async () => {
    const insert = (size: number) => ({ sql: 'INSERT INTO t VALUES (?)', args: [new Uint8Array(size)] });
    const client = libsqlClient(web, patient);
    await client.execute(insert(2_000_000));
    const transaction = await client.transaction();
    expect(await transaction.execute(insert(2_000_001))).toMatchObject({ rowsAffected: 1 });
    const tooLarge = { code: 'TRANSPORT_MESSAGE_TOO_LARGE' };
    await expect(transaction.execute(insert(20_000_000))).rejects.toMatchObject(tooLarge);
    await expect(transaction.commit()).rejects.toMatchObject(tooLarge);
    expect((await client.execute('SELECT length(k) AS n FROM t')).rows).toEqual([{ n: 2_000_000 }]);
  });

  it('writes to the shard of its key, or to its default database, and to no other', async () => {
    const tenant = await cluster.connect('tenant', slow);
    const { group } = await web.shardOf({ shardKey: 'a' });
    expect(group).toBe(3);
    for (const [name, write] of Object.entries(writes)) {
      await write(libsqlClient(web, { shardKey: 'a' }), `INSERT INTO t VALUES ('web ${name}')`);
      await write(libsqlClient(tenant), `INSERT INTO t VALUES ('tenant ${name}')`);
      for (const foreign of [{ shardKey: 'a' }, { group: 0 }])
        await expect(write(libsqlClient(tenant, foreign), 'DELETE FROM t')).rejects.toMatchObject({
          code: 'MANAGER_RIGHT_MISSING',
        });
    }
    const names = Object.keys(writes).toSorted();
    expect(await Promise.all([0, 3, 4].map((group) => keysOf(libsqlClient(node, { group }))))).toEqual([
      [],
      names.map((name) => `web ${name}`),
      names.map((name) => `tenant ${name}`),
    ]);
    await expect(libsqlClient(web, { group: 9 }).execute('SELECT 1')).rejects.toMatchObject({
      code: 'MANAGER_SHARD_UNKNOWN',
    });
  });

  it('lets a read-only client read, and neither write nor take the lock', async () => {
    const report = libsqlClient(await cluster.connect('report', slow));
    await node.query('INSERT INTO t VALUES (1)');
    const refused = { code: 'MANAGER_RIGHT_MISSING' };
    for (const write of Object.values(writes))
      await expect(write(report, 'DELETE FROM t')).rejects.toMatchObject(refused);
    for (const text of ['VACUUM', 'PRAGMA user_version = 1', 'SELECT 1; DELETE FROM t'])
      await expect(report.execute(text)).rejects.toMatchObject(refused);
    await expect(inTransaction(report, 'PRAGMA user_version = 1', 'deferred')).rejects.toMatchObject(refused);
    await expect(report.transaction('write')).rejects.toMatchObject(refused);
    expect((await inTransaction(report, 'SELECT k FROM t', 'deferred')).rows).toEqual([{ k: 1 }]);
    expect((await report.batch(['SELECT 1', 'SELECT k FROM t'], 'read'))[1]?.rows).toEqual([{ k: 1 }]);
    expect(await keysOf(report)).toEqual([1]);
  });

  it('takes the name of a client from its certificate, and keeps its transactions apart', async () => {
    const [report, other] = [await cluster.connect('report'), await cluster.connect('other')];
    const send = async (client: ClusterClient, request: GatewayRequest): Promise<GatewayResponse | null> => {
      const reply = await client.requestConnection(packTransactionRequest(request), 'a', 60_000);
      return reply && readTransactionResponse(reply.response);
    };
    const script = (...steps: Step[]): Uint8Array =>
      packScript({ steps, counters: initialCounters, foreignKeys: 'on' });
    const id = 'one';
    const begin = {
      type: 'begin',
      id,
      script: script(),
      isImmediate: true,
      client: null,
      timeoutMs: 60_000,
    } as const;
    expect((await send(report, begin))?.error?.code).toBe('MANAGER_RIGHT_MISSING');
    expect((await send(web, { ...begin, timeoutMs: 60_001 }))?.error?.code).toBe('SQL_ARGUMENT_INVALID');
    expect(await send(web, begin)).toEqual({});
    const insert = script({ kind: 'sql', sql: 'INSERT INTO t VALUES (1)', params: [] });
    expect((await send(other, { type: 'run', id, script: insert }))?.error?.code).toBe('SQLITE_BUSY');
    expect((await send(web, { type: 'limit', id, statementsMax: null }))?.error?.code).toBe(
      'SQL_ARGUMENT_INVALID',
    );
    expect(await send(web, { type: 'commit', id })).toMatchObject({ isOpen: false });
    expect(await keysOf(libsqlClient(web))).toEqual([]);
    expect(() => libsqlClient(web, { transactionMaxMs: 60_001 })).toThrow('at most 60000');
  });

  it('rolls back the transactions of a client that has died, also those that wait for the lock', async () => {
    const dying = await cluster.connect('web', slow);
    const client = libsqlClient(dying, patient);
    const open = await client.transaction();
    await open.execute("INSERT INTO t VALUES ('abandoned')");
    const served = vi.spyOn(databaseOf(node), 'serveConnection');
    // Each could hold the lock for 2 s, and the next writer waits for 30 s at most.
    const queued = Promise.allSettled(Array.from({ length: 40 }, () => client.transaction()));
    await vi.waitFor(() => expect(served).toHaveBeenCalledTimes(40), { timeout: 60_000 });
    await dying.stop();
    await queued;
    await inTransaction(libsqlClient(web, patient), "INSERT INTO t VALUES ('later')");
    expect(await keysOf(libsqlClient(web))).toEqual(['later']);
    await expect(client.execute('SELECT 1')).rejects.toMatchObject({ code: 'MANAGER_STOPPED' });
  });

  it('fails the statements of a transaction that has timed out', async () => {
    const transaction = await libsqlClient(web, { transactionMaxMs: 1 }).transaction();
    await inTransaction(libsqlClient(web), 'SELECT 1');
    for (const call of [() => transaction.execute('INSERT INTO t VALUES (1)'), () => transaction.commit()])
      await expect(call()).rejects.toMatchObject({ code: 'SQLITE_BUSY' });
    expect(await keysOf(libsqlClient(web))).toEqual([]);
  });

  it('sends one request for each call, and reads its own commits', async () => {
    const own = await cluster.connect('web', slow);
    const client = libsqlClient(own, { consistency: 'read-your-writes' });
    await client.execute('SELECT 1');
    const [queries, requests] = [vi.spyOn(own, 'query'), vi.spyOn(own, 'requestConnection')];
    await client.execute('SELECT * FROM t');
    await client.execute('INSERT INTO t VALUES (1) RETURNING k');
    await client.batch(['DELETE FROM t', 'INSERT INTO t VALUES (2)']);
    await inTransaction(client, 'INSERT INTO t VALUES (3)');
    expect([queries.mock.calls.length, requests.mock.calls.length]).toEqual([3, 3]);
    expect(await keysOf(client)).toEqual([2, 3]);
  });
});

it('is refused by a node with a Query handler, which could not see the statements of a batch', async () => {
  const cluster = await startCluster(['a'], (dir) => ({ database: sqlite({ dir }) }));
  await cluster.node('a').query('CREATE TABLE t (k)');
  const handler = vi.fn(() => Promise.reject(new Error('forbidden')));
  cluster.node('a').onMessage('Query', handler);
  const client = libsqlClient(await cluster.connect('web'));
  for (const write of Object.values(writes))
    await expect(write(client, 'INSERT INTO t VALUES (1)')).rejects.toMatchObject({
      code: 'SQL_NO_CONNECTION',
    });
  expect(handler).not.toHaveBeenCalled();
  expect((await cluster.node('a').read('SELECT * FROM t')).rows).toEqual([]);
});

const readAll = packScript({
  steps: [{ kind: 'sql', sql: 'SELECT * FROM t', params: [] }],
  counters: initialCounters,
  foreignKeys: 'on',
});

const resultOf = ({ columns, index, rows }: QueryResult) => ({
  kind: 'QueryResult' as const,
  nodeId: 'a',
  columns: [...columns],
  rows: rows.map((row) => [...row]),
  index,
});

it('gets no script past a Query handler that was added later', async () => {
  const cluster = await startCluster(['a'], (dir) => ({ database: sqlite({ dir }), ...slow }));
  const node = cluster.node('a');
  await node.query(
    "CREATE TABLE t (k); INSERT INTO t VALUES ('secret'); CREATE VIEW shown AS SELECT 'public'",
  );
  const web = await cluster.connect('web', slow);
  const client = libsqlClient(web);
  expect(await keysOf(client)).toEqual(['secret']);
  node.onMessage('Query', async ({ params, session, sql: text }) => {
    if (/delete/i.test(text)) throw new Error('forbidden');
    const filtered = text.replace('FROM t', 'FROM shown').trim();
    return resultOf(await node.query(filtered, { params, session: session ?? undefined }));
  });
  const refused = { code: 'MANAGER_RIGHT_MISSING' };
  await expect(client.batch(['SELECT 1', 'DELETE FROM t'])).rejects.toMatchObject(refused);
  await expect(client.execute('SELECT * FROM t')).rejects.toMatchObject(refused);
  for (const write of Object.values(writes))
    await expect(write(client, 'DELETE FROM t')).rejects.toThrow(/./);
  const params = [readAll];
  for (const text of [scriptSql('read', 'SELECT 1'), `${scriptSql('read', 'SELECT 1')} `]) {
    await expect(web.query(text, { params })).rejects.toMatchObject(refused);
    await expect(Array.fromAsync(web.rows(text, { params }))).rejects.toMatchObject(refused);
  }
  // `cluster sql` falls back to an ordinary query.
  const shell = new ShellConnection({ query: web.query.bind(web), connection: () => Promise.resolve(null) });
  expect((await shell.query('SELECT * FROM t')).rows).toEqual([['public']]);
  expect(await keysOf(libsqlClient(node))).toEqual(['secret']);
});

it("gets no transaction past a replica's Query handler through a gateway without one", async () => {
  const cluster = await startCluster(['a'], (dir) => ({ database: sqlite({ dir }), ...slow }));
  await cluster.node('a').query('CREATE TABLE t (k)');
  const gateway = await cluster.join('gateway', { voters: ['a'] });
  cluster.node('a').onMessage('Query', async ({ actor, params, session, sql: text }, from) => {
    if ((actor ?? from) === 'client/web' && /insert/i.test(text)) throw new Error('forbidden');
    return resultOf(await cluster.node('a').query(text, { params, session: session ?? undefined }));
  });
  const nodes = [{ nodeId: 'gateway', address: gateway.transportAddress }];
  const web = await cluster.connect('web', { ...slow, nodes });
  const client = libsqlClient(web, patient);
  const refused = { code: 'MANAGER_RIGHT_MISSING' };
  await expect(inTransaction(client, 'INSERT INTO t VALUES (1)')).rejects.toMatchObject(refused);
  await expect(client.batch(['SELECT 1', 'INSERT INTO t VALUES (1)'])).rejects.toMatchObject(refused);
  await inTransaction(libsqlClient(gateway, patient), 'INSERT INTO t VALUES (2)');
  expect(await keysOf(libsqlClient(cluster.node('a')))).toEqual([2]);
  // In a handler, the application's own scripts act for the client.
  const own = libsqlClient(gateway);
  await gateway.forClient('web', () => own.batch(['SELECT 1', 'INSERT INTO t VALUES (3)']));
  expect(await gateway.forClient('web', () => keysOf(own))).toEqual([2, 3]);
});

it('fails an open transaction, and does not hang, when its node becomes silent', async () => {
  const cluster = await startCluster(['a'], (dir) => ({ database: sqlite({ dir }), ...slow }));
  const node = cluster.node('a');
  await node.query('CREATE TABLE t (k)');
  const sockets: Socket[] = [];
  const proxy = createServer((near) => {
    const far = connect(node.transportAddress.port, '127.0.0.1');
    for (const socket of [near, far]) sockets.push(socket.on('error', () => undefined));
    near.pipe(far).pipe(near);
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  const nodes = [{ nodeId: 'a', address: `127.0.0.1:${(proxy.address() as AddressInfo).port}` }];
  const client = libsqlClient(await cluster.connect('web', { ...slow, nodes }), patient);
  cluster.defer(() => {
    for (const socket of sockets) socket.destroy();
    proxy.close();
  });
  const [reading, writing] = [await client.transaction('read'), await client.transaction()];
  await writing.execute('INSERT INTO t VALUES (1)');
  for (const socket of sockets) socket.unpipe();
  expect(await Promise.allSettled([reading.execute('SELECT 1'), writing.commit()])).toMatchObject([
    { reason: { code: 'SQLITE_BUSY' } },
    { reason: { code: 'MANAGER_TRANSACTION_UNKNOWN', cause: { stateChanged: true } } },
  ]);
  await inTransaction(client, 'INSERT INTO t VALUES (2)');
  expect([[2], [1, 2]]).toContainEqual(await keysOf(client));
});

describe('on three voters', () => {
  const cluster = new FailingCluster((dir) => ({ database: sqlite({ dir }), ...slow }));
  let leader: ClusterNetworkManager;
  let web: ClusterClient;
  let client: LibsqlClient;
  beforeAll(async () => {
    await cluster.startVoters();
    await cluster.node('a').query('CREATE TABLE t (k)');
  });
  beforeEach(async () => {
    leader = await cluster.heal();
    await leader.query('DELETE FROM t');
    web = await cluster.connect('web', slow);
    client = libsqlClient(web, patient);
    await vi.waitUntil(() => web.connectionRoute().nodes()[0] === leader.nodeId, { timeout: 60_000 });
  });
  afterAll(() => cluster.stop());

  /** As 0.10, which ignores the fields that it does not know. */
  function downgrade(node: ClusterNetworkManager): void {
    const database = databaseOf(node);
    const serve = database.serveConnection.bind(database);
    vi.spyOn(database, 'serveConnection').mockImplementation((bytes, name) => {
      const { state, statements } = unpack(bytes) as Record<string, unknown>;
      return serve(pack({ state, statements }), name);
    });
  }

  it('passes over the nodes of 0.10, and says so if there is no other', async () => {
    const [newer, ...older] = cluster.nodes.toSorted((one) => (one === leader ? 1 : -1));
    for (const node of older) downgrade(node);
    await inTransaction(client, 'INSERT INTO t VALUES (1)');
    downgrade(newer as ClusterNetworkManager);
    await expect(client.transaction()).rejects.toMatchObject({ code: 'SQL_NODES_OUTDATED' });
    expect(await keysOf(client)).toEqual([1]);
  });

  it('works through a gateway alone', async () => {
    const gateway = await cluster.join('gateway', { voters: ['a', 'b', 'c'] });
    const nodes = [{ nodeId: 'gateway', address: gateway.transportAddress }];
    const behind = libsqlClient(await cluster.connect('web', { ...slow, nodes }), patient);
    for (const write of Object.values(writes)) await write(behind, 'INSERT INTO t VALUES (1)');
    expect(await keysOf(behind)).toHaveLength(Object.keys(writes).length);
    await gateway.stop();
  });

  it('applies each write outside a transaction exactly once, and fails an open transaction, when the leader dies', async () => {
    const open = await client.transaction();
    await open.execute('INSERT INTO t VALUES (-1)');
    let crashed: Promise<void> | undefined;
    const reading = await client.transaction('read');
    const ways = ['execute', 'returning', 'batch'].map((name) => writes[name]);
    const write = async (from: number): Promise<void> => {
      for (let k = from; k < from + 10; k++) {
        await ways[k % ways.length]?.(client, `INSERT INTO t VALUES (${k})`);
        if (k % 10 === 3) crashed ??= cluster.crash(leader);
      }
    };
    await Promise.all(Array.from({ length: 8 }, (_, at) => write(10 * at)));
    await crashed;
    const rolledBack = { code: 'SQLITE_BUSY', message: expect.stringContaining('was rolled back') as string };
    await expect(reading.execute('SELECT 1')).rejects.toMatchObject(rolledBack);
    await expect(open.execute('INSERT INTO t VALUES (-2)')).rejects.toMatchObject(rolledBack);
    await expect(open.commit()).rejects.toMatchObject(rolledBack);
    expect(await keysOf(client)).toEqual(Array.from({ length: 80 }, (_, k) => k));
    // The same client continues, with more concurrent transactions than a pool would have connections.
    await Promise.all(Array.from({ length: 50 }, () => inTransaction(client, 'UPDATE t SET k = k + 1')));
    expect((await keysOf(client))[0]).toBe(50);
  });

  it('reports an unknown outcome, also through Drizzle, if the node dies before it confirms a commit', async () => {
    const database = databaseOf(leader);
    const serve = database.serveConnection.bind(database);
    vi.spyOn(database, 'serveConnection').mockImplementation(async (bytes, name) => {
      const [request, response] = [readRequest(bytes), await serve(bytes, name)];
      if (!('gateway' in request) || request.gateway.type !== 'commit') return response;
      void cluster.crash(leader);
      return Promise.withResolvers<Uint8Array>().promise;
    });
    await expect(
      drizzle({ client }).transaction((transaction) => transaction.run(sql`INSERT INTO t VALUES (1)`)),
    ).rejects.toMatchObject({ code: 'MANAGER_TRANSACTION_UNKNOWN' });
    expect(await keysOf(client)).toEqual([1]);
  });
});
