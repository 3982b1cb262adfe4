// Every public entry point, and the database in which its write lands: two voters and a gateway with a main database and two shards.
import { on, once } from 'node:events';
import { existsSync } from 'node:fs';
import { type IncomingMessage, request } from 'node:http';
import { text as bodyOf } from 'node:stream/consumers';
import type { ClusterClient, ClusterNetworkManager } from '@cluster/manager/node';
import { startCluster, TestCluster } from '@cluster/manager/testing/cluster';
import type { ShardOptions } from '@cluster/transactions';
import { type Client, createClient } from '@libsql/client';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { WebSocket } from 'ws';
import { importCsv, importSql, libsqlClient, migrate, sqlite, type SqliteDatabase } from '../src/node.ts';
import { serveSql } from '../src/node/server.ts';
import { table as migrations } from '../src/node/import/migration-table.ts';

/** Its CRC-32C is the standard check value, 0xe3069283, which is odd. */
const shardKey = '123456789';
const groups = [0, 3, 4];
const tokens = { tenant: 'tenant-token', both: 'both-token' };
const cluster = new TestCluster((dir) => ({
  database: sqlite({ dir }),
  shards: { count: 2, open: (shard) => sqlite({ dir: shard.dir }) },
  clients: {
    web: { changes: true },
    tenant: { databases: ['shard-4'] },
    both: { databases: ['shard-4', 'main'] },
  },
  queryTimeoutMs: 60_000,
}));
const urls = { a: '', gateway: '' };
let web: ClusterClient;

beforeAll(async () => {
  await cluster.start(['a', 'b']);
  await cluster.join('gateway');
  for (const group of groups)
    await cluster
      .node('a')
      .query(
        `CREATE TABLE t (k TEXT); CREATE TABLE who (g${group} INTEGER); INSERT INTO who VALUES (${group})`,
        { group },
      );
  for (const nodeId of ['a', 'gateway'] as const) {
    const server = await serveSql(cluster.node(nodeId), { bind: '127.0.0.1:0', token: 'root', tokens });
    cluster.defer(() => server.close());
    urls[nodeId] = server.url;
  }
  web = await cluster.connect('web', { queryTimeoutMs: 60_000 });
  // Imports and gateway transactions need the newest command version.
  for (const group of groups)
    for (const node of cluster.nodes)
      await vi.waitFor(() => libsqlClient(node, { group }).execute('PRAGMA user_version = 1'), {
        timeout: 60_000,
      });
}, 120_000);
afterAll(() => cluster.stop());

let writes = 0;

/** The code of the error if there is one, and the group of each copy of the row. */
async function landing(
  write: (sql: string, key: string) => Promise<unknown>,
  reader = cluster.node('a'),
): Promise<unknown[]> {
  const key = `row ${++writes}`;
  const found: unknown[] = [];
  try {
    await write(`INSERT INTO t VALUES ('${key}')`, key);
  } catch (error) {
    found.push((error as { code?: string }).code ?? error);
  }
  for (const group of groups) {
    const { rows } = await reader.read('SELECT 1 FROM t WHERE k = ?', { group, params: [key] });
    found.push(...rows.map(() => group));
  }
  return found;
}

type Write<Through> = (through: Through, to: ShardOptions, sql: string, key: string) => Promise<unknown>;

const ofLibsql: Record<string, (client: Client, sql: string) => Promise<unknown>> = {
  execute: (client, sql) => client.execute(sql),
  batch: (client, sql) => client.batch(['SELECT 1', sql], 'write'),
  migrate: (client, sql) => client.migrate([sql]),
  executeMultiple: (client, sql) => client.executeMultiple(`BEGIN; ${sql}; COMMIT`),
  transaction: async (client, sql) => {
    const transaction = await client.transaction('write');
    await transaction.execute(sql);
    await transaction.commit();
  },
};

const ofBoth: Record<string, Write<ClusterNetworkManager | ClusterClient>> = {
  query: (caller, to, sql) => caller.query(sql, to),
  idempotencyKey: (caller, to, sql, idempotencyKey) => caller.query(sql, { ...to, idempotencyKey }),
  openSession: async (caller, to, sql) =>
    caller.query(sql, { ...to, session: { clientId: await caller.openSession(to), sequence: 1 } }),
  migrate: async (caller, to, sql) => {
    await migrate(caller, [sql], to);
    await caller.query(`DROP TABLE ${migrations}`, to);
  },
  importSql: (caller, to, sql) => importSql(caller, `${sql};`, to),
  importCsv: (caller, to, _sql, key) => importCsv(caller, 't', `k\n${key}\n`, to),
};

const ofNodes: Record<string, Write<ClusterNetworkManager>> = {
  ...ofBoth,
  propose: (node, to, sql) => node.propose((node.database as SqliteDatabase).encodeWrite(sql, []), to),
  sendMessage: async (node, to, sql) => {
    using route = await node.routeQuery(sql, to);
    await node.sendMessage(route.nodeId, { kind: 'Query', sql }, to);
  },
  'transactions: statement options': (node, to, sql) => node.transactions.run((one) => one.query(sql, to)),
  'transactions: third argument': (node, to, sql) => node.transactions.run((one) => one.query(sql, [], to)),
  'transactions: run': (node, to, sql) => node.transactions.run((one) => one.query(sql), to),
  'transactions: begin': async (node, to, sql) => {
    const one = await node.transactions.begin(to);
    try {
      await one.query(sql);
      await one.commit();
    } finally {
      await one.abort();
    }
  },
};
for (const [name, write] of Object.entries(ofLibsql))
  ofNodes[`libsqlClient: ${name}`] = (node, to, sql) => write(libsqlClient(node, to), sql);

const through = <T>(who: string, get: () => T, table: Record<string, Write<T>>) =>
  Object.entries(table).map(([name, write]) => ({
    who,
    name,
    send: (to: object) => landing((sql, key) => write(get(), to, sql, key)),
  }));

describe('a write', () => {
  it.each([
    ...through('replica', () => cluster.node('a'), ofNodes),
    ...through('gateway', () => cluster.node('gateway'), ofNodes),
    ...through('client', () => web, ofBoth),
  ])('through $name of a $who lands only in the selected database', async ({ name, send }) => {
    const invalid = [expect.stringMatching(/_ARGUMENT_INVALID$/)];
    expect(await send({})).toEqual([0]);
    for (const to of [{ shardKey }, { shardKey: Number(shardKey), group: 4 }])
      expect(await send(to)).toEqual([4]);
    expect(await send({ group: 3 })).toEqual(name.startsWith('transactions') ? invalid : [3]);
    for (const group of [0, 3]) expect(await send({ shardKey, group })).toEqual(invalid);
    for (const key of [undefined, null, '', Number.NaN, 2 ** 53, {}])
      expect(await send({ shardKey: key })).toEqual(invalid);
    const isStatement = /statement options|third argument/.test(name);
    expect(await send({ participant: 'shard-3' })).toEqual(isStatement ? [3] : invalid);
    expect(await send({ participant: 'shard-3', shardKey })).toEqual(invalid);
    expect(await send({ shard: 'eu' })).toEqual(invalid);
    expect(await send({ shard: 'eu', group: 0, participant: 'main' })).toEqual([0]);
    expect(await send({ group: 9 })).toEqual([
      expect.stringMatching(/^MANAGER_(SHARD_UNKNOWN|NOT_VOTER|GROUP_UNAVAILABLE|ARGUMENT_INVALID)$/),
    ]);
  });

  it.each([
    ['/', 'root', 0, 0],
    ['/shards/shard-3/', 'root', 3, 3],
    ['/shards/main/', 'root', 0, 0],
    ['/shards/shard-3', 'root', 'NOT_FOUND', 3],
    ['/shards/', 'root', 'NOT_FOUND', 'NOT_FOUND'],
    ['/shard/shard-3/', 'root', 'NOT_FOUND', 'NOT_FOUND'],
    ['/shards/shard-9/', 'root', 'MANAGER_SHARD_UNKNOWN', 'MANAGER_SHARD_UNKNOWN'],
    ['/', tokens.tenant, 4, 4],
    ['/', tokens.both, 0, 0],
    ['/shards/shard-4/', tokens.both, 4, 4],
    ['/shards/shard-3/', tokens.tenant, 'MANAGER_RIGHT_MISSING', 'MANAGER_RIGHT_MISSING'],
    ['/shards/main/', tokens.tenant, 'MANAGER_RIGHT_MISSING', 'MANAGER_RIGHT_MISSING'],
  ])(
    'of @libsql/client at %s with %s gives %s over HTTP and %s over WebSocket',
    async (path, authToken, http, ws) => {
      for (const url of Object.values(urls))
        for (const [scheme, expected] of Object.entries({ http, ws }))
          for (const [name, write] of Object.entries(ofLibsql)) {
            const client = createClient({ url: url.replace('http', scheme) + path, authToken });
            const found = await landing((sql) => write(client, sql));
            client.close();
            expect([scheme, name, ...found]).toEqual([scheme, name, expected]);
          }
    },
  );

  it('of a client needs the permission for the shard of its key', async () => {
    const tenant = await cluster.connect('tenant');
    expect(await web.shardOf({ shardKey: 'a' })).toEqual({ group: 3, name: 'shard-3' });
    expect(await landing((sql) => tenant.query(sql, { shardKey }))).toEqual([4]);
    expect(await landing((sql) => tenant.query(sql, { shardKey: 'a' }))).toEqual(['MANAGER_RIGHT_MISSING']);
    await expect(tenant.requestConnection(new Uint8Array(1), null, 60_000, 3)).rejects.toMatchObject({
      code: 'MANAGER_RIGHT_MISSING',
    });
  });

  it('is refused where a shard key cannot apply', async () => {
    const node = cluster.node('a');
    const conflict = { shardKey, participant: 'main' };
    for (const write of [
      (sql: string) => node.broadcastMessage({ kind: 'Query', sql }, { shardKey }),
      (sql: string) => node.query(sql, conflict),
      (sql: string) => node.transactions.run((one) => one.query(sql, conflict)),
      () => cluster.connect('web', { shardKey } as object),
      async (sql: string) => (await cluster.connect('web', { group: 3 } as object)).query(sql),
      () => serveSql(node, { bind: '127.0.0.1:0', allowAnonymous: true, participant: 'shard-3' } as object),
      () => serveSql(node, { bind: '127.0.0.1:0', allowAnonymous: true, shardKey } as object),
    ])
      expect(await landing(write)).toEqual([expect.stringMatching(/_ARGUMENT_INVALID$/)]);
  });
});

describe('a read with a shard key', () => {
  it.each(['a', 'gateway', 'web'])('at %s uses its shard', async (who) => {
    const caller = who === 'web' ? web : cluster.node(who);
    const [sql, to] = ['SELECT * FROM who', { shardKey: BigInt(shardKey) }];
    expect(await caller.shards()).toEqual([3, 4].map((group) => ({ group, name: `shard-${group}` })));
    expect((await caller.query(sql, to)).rows).toEqual([[4]]);
    const rows = [];
    for await (const row of caller.rows(sql, to)) rows.push(row);
    expect(rows).toEqual([[4]]);
    expect((await cluster.node(who === 'web' ? 'b' : who).read(sql, to)).rows).toEqual([[4]]);
    await expect(caller.explainRoute(sql, { ...to, group: 3 })).rejects.toMatchObject({
      code: 'MANAGER_ARGUMENT_INVALID',
    });
    const fromIndex = (await caller.query(`INSERT INTO t VALUES ('feed of ${who}')`, to)).index ?? 0;
    expect(await cluster.node('a').barrier(to)).toBeGreaterThanOrEqual(fromIndex);
    const feed = caller.logEntries({ ...to, fromIndex });
    expect(Buffer.from((await feed.next()).value.command).toString()).toContain(`feed of ${who}`);
    await feed.return?.();
    await expect(caller.logEntries({ group: 9 }).next()).rejects.toMatchObject({
      code: 'MANAGER_SHARD_UNKNOWN',
    });
  });
});

describe('a placed shard', () => {
  const replicas: { nodeId: string; group: number; dir: string }[] = [];
  const placed = new TestCluster((dir, nodeId) => ({
    database: sqlite({ dir }),
    voters: { expect: 5 },
    shards: {
      count: 2,
      replicas: 3,
      open: (shard) => {
        replicas.push({ nodeId, group: shard.group, dir: shard.dir });
        return sqlite({ dir: shard.dir });
      },
    },
    clients: { web: { changes: true } },
    queryTimeoutMs: 60_000,
  }));
  const hosts = (group = 4): string[] => {
    const stored = replicas.filter((one) => one.group === group && existsSync(`${one.dir}/data.db`));
    return [...new Set(stored.map(({ nodeId }) => nodeId))];
  };
  const to = { shardKey };
  let other: ClusterNetworkManager;
  let clients: ClusterClient;

  beforeAll(async () => {
    await placed.start(['a', 'b', 'c', 'd', 'e']);
    for (const group of groups) await placed.node('a').query('CREATE TABLE t (k TEXT)', { group });
    // A host that was slow to start may get its replica by a move.
    const isBalanced = (): boolean =>
      hosts(3).length === 3 && hosts(4).length === 3 && new Set([...hosts(3), ...hosts(4)]).size === 5;
    await vi.waitUntil(isBalanced, { timeout: 120_000 });
    for (const node of placed.nodes)
      await vi.waitFor(() => libsqlClient(node, to).execute('PRAGMA user_version = 1'), { timeout: 60_000 });
    other = placed.nodes.find(({ nodeId }) => !hosts().includes(nodeId)) as ClusterNetworkManager;
    clients = await placed.connect('web', { queryTimeoutMs: 60_000 });
  }, 300_000);
  afterAll(() => placed.stop());

  it.each(Object.entries(ofNodes))(
    'takes a write through %s of a node without a replica',
    async (_name, write) => {
      expect(await landing((sql, key) => write(other, to, sql, key), other)).toEqual([4]);
    },
  );

  it.each(Object.entries(ofBoth))('takes a write through %s of a client', async (_name, write) => {
    expect(await landing((sql, key) => write(clients, to, sql, key), other)).toEqual([4]);
  });

  it('is served by the SQL port of a node without a replica', async () => {
    const server = await serveSql(other, { bind: '127.0.0.1:0', allowAnonymous: true });
    placed.defer(() => server.close());
    for (const scheme of ['http', 'ws'])
      for (const write of Object.values(ofLibsql)) {
        const client = createClient({ url: `${server.url.replace('http', scheme)}/shards/shard-4/` });
        expect(await landing((sql) => write(client, sql), other)).toEqual([4]);
        client.close();
      }
  });

  it('serves every kind of read, which creates no files on other nodes', async () => {
    const sql = "SELECT k FROM t WHERE k = 'read'";
    const fromIndex = (await clients.query("INSERT INTO t VALUES ('read')", to)).index ?? 0;
    expect(await other.barrier(to)).toBeGreaterThanOrEqual(fromIndex);
    for (const caller of [other, clients]) {
      expect((await caller.query(sql, to)).rows).toEqual([['read']]);
      const rows = [];
      for await (const row of caller.rows(sql, to)) rows.push(row);
      expect(rows).toEqual([['read']]);
      expect(hosts()).toContain((await caller.explainRoute(sql, to)).split(':')[0]);
      const feed = caller.logEntries({ ...to, fromIndex });
      expect((await feed.next()).value).toMatchObject({ index: fromIndex });
      await feed.return?.();
    }
    expect(hosts()).toHaveLength(3);
  });
});

it('a client opens a session in more shards than `sessionOpens` allows in one', async () => {
  const limited = await startCluster(['a'], (dir) => ({
    database: sqlite({ dir }),
    shards: { count: 3, open: (shard) => sqlite({ dir: shard.dir }) },
    sessionOpens: { perSecond: 0.01, burst: 2 },
  }));
  const client = await limited.connect('web', { queryTimeoutMs: 60_000 });
  for (const { group } of await client.shards()) await client.query('CREATE TABLE t (k TEXT)', { group });
  await client.openSession({ group: 5 });
  await expect(client.openSession({ group: 5 })).rejects.toMatchObject({ code: 'MANAGER_RATE_LIMITED' });
});

describe('the SQL port', () => {
  const send = (url: string, body?: object, token = 'root'): Promise<Response> =>
    fetch(url, {
      headers: { authorization: `Bearer ${token}` },
      ...(body && { method: 'POST', body: JSON.stringify(body) }),
    });
  const pipeline = async (
    url: string,
    baton: string | null,
    ...requests: object[]
  ): Promise<{ baton: string }> =>
    (await send(`${url}/v3/pipeline`, { baton, requests })).json() as Promise<{ baton: string }>;
  const execute = (sql: string): object => ({ type: 'execute', stmt: { sql } });

  it('continues a stream at any node, but only in its shard', async () => {
    const found = await landing(async (sql) => {
      const { baton } = await pipeline(
        `${urls.a}/shards/shard-3`,
        null,
        { type: 'store_sql', sql_id: 1, sql },
        execute('BEGIN'),
      );
      const rest = [{ type: 'execute', stmt: { sql_id: 1 } }, execute('COMMIT'), { type: 'close' }];
      for (const url of [urls.a, urls.gateway, `${urls.gateway}/shards/shard-4`])
        expect(await pipeline(url, baton, ...rest)).toMatchObject({
          message: expect.stringContaining('belongs to database shard-3'),
        });
      await pipeline(`${urls.gateway}/shards/shard-3/`, baton, ...rest);
    });
    expect(found).toEqual([3]);
  });

  it('describes and streams the same statement by the schema of each shard', async () => {
    const sql = 'SELECT * FROM who';
    for (const node of Object.values(urls))
      for (const group of groups) {
        const url = group === 0 ? node : `${node}/shards/shard-${group}`;
        expect(JSON.stringify(await pipeline(url, null, { type: 'describe', sql }))).toContain(`"g${group}"`);
        const cursor = await send(`${url}/v3/cursor`, { batch: { steps: [{ stmt: { sql } }] } });
        expect(await cursor.text()).toMatch(new RegExp(`"g${group}".*"value":"${group}"`, 's'));
      }
  });

  it('remembers PRAGMA foreign_keys only for the shard that got it', async () => {
    const schema = `CREATE TABLE parent (id INTEGER PRIMARY KEY); CREATE TABLE child (id REFERENCES parent ON DELETE CASCADE);
      INSERT INTO parent VALUES (1); INSERT INTO child VALUES (1)`;
    const left = [];
    await pipeline(`${urls.a}/shards/shard-4`, null, execute('PRAGMA foreign_keys = OFF'), { type: 'close' });
    const own = await serveSql(cluster.node('b'), { bind: '127.0.0.1:0', token: 'root' });
    cluster.defer(() => own.close());
    for (const group of [3, 4]) {
      await cluster.node('a').query(schema, { group });
      await pipeline(`${own.url}/shards/shard-${group}`, null, execute('DROP TABLE parent'));
      left.push(
        (
          await cluster
            .node('a')
            .read("SELECT (SELECT count(*) FROM child), count(*) FROM sqlite_schema WHERE name = 'parent'", {
              group,
            })
        ).rows[0],
      );
    }
    expect(left).toEqual([
      [0, 0],
      [1, 0],
    ]);
  });

  it('lists the shards of a token, and maps a key', async () => {
    const shard = { group: 4, name: 'shard-4' };
    const get = (query: string, token = tokens.tenant): Promise<Response> =>
      send(`${urls.gateway}/shards${query}`, undefined, token);
    expect(await (await get('')).json()).toEqual([shard]);
    expect(await (await get(`?key=${shardKey}`)).json()).toEqual(shard);
    expect(
      [await get('?key='), await get('', 'wrong'), await get('?key=a')].map(({ status }) => status),
    ).toEqual([400, 401, 403]);
  });

  it('serves listed shards without a main database, but maps no key to them', async () => {
    const own = await startCluster(['a'], (dir) => ({
      shards: [{ group: 7, name: 'acme', database: sqlite({ dir }) }],
      dataDir: `${dir}-raft`,
      queryTimeoutMs: 60_000,
    }));
    const node = own.node('a');
    const server = await serveSql(node, { bind: '127.0.0.1:0', allowAnonymous: true });
    own.defer(() => server.close());
    await node.query('CREATE TABLE t (k)', { group: 7 });
    const client = createClient({ url: `${server.url}/shards/acme/` });
    for (const write of Object.values(ofLibsql)) await write(client, 'INSERT INTO t VALUES (1)');
    expect((await libsqlClient(node, { group: 7 }).execute('SELECT * FROM t')).rows).toHaveLength(5);
    await expect(createClient({ url: server.url }).execute('SELECT 1')).rejects.toMatchObject({
      code: 'MANAGER_DATABASE_REQUIRED',
    });
    await expect(node.query('SELECT 1', { shardKey })).rejects.toMatchObject({
      code: 'MANAGER_ARGUMENT_INVALID',
    });
  });
});

it('libsqlClient() honours inherited options', async () => {
  const write = (defaults: object) =>
    landing((sql) => libsqlClient(cluster.node('a'), Object.create(defaults) as object).execute(sql));
  expect(await write({ shardKey })).toEqual([4]);
  expect(await write({ group: 3 })).toEqual([3]);
  expect(await write({ participant: 'shard-3' })).toEqual(['SQL_ARGUMENT_INVALID']);
  expect(await write({ shard: 'eu' })).toEqual(['SQL_ARGUMENT_INVALID']);
});

it('a named token does not get past a Query handler', async () => {
  const own = await startCluster(['a'], (dir) => ({ database: sqlite({ dir }), queryTimeoutMs: 60_000 }));
  const node = own.node('a');
  const server = await serveSql(node, { bind: '127.0.0.1:0', token: 'root', tokens: { report: 'report' } });
  own.defer(() => server.close());
  const select = async (url: string, authToken: string): Promise<unknown> => {
    const client = createClient({ url, authToken });
    return client
      .execute('SELECT 7')
      .then(({ rows }) => rows[0]?.[0], String)
      .finally(() => client.close());
  };
  for (const url of [server.url, server.url.replace('http', 'ws')]) {
    const remove = node.onMessage('Query', () => undefined);
    expect([await select(url, 'report'), await select(url, 'root')]).toEqual([
      expect.stringMatching(/403|RIGHT_MISSING/),
      7,
    ]);
    remove();
    expect(await select(url, 'report')).toBe(7);
  }
});

it('rows() gives objects with the column names of the current schema', async () => {
  const own = await startCluster(['a'], (dir) => ({ database: sqlite({ dir }), queryTimeoutMs: 60_000 }));
  const node = own.node('a');
  const all = () => Array.fromAsync(node.rows('SELECT * FROM t', { rows: 'objects' }));
  await node.query('CREATE TABLE t (a); INSERT INTO t VALUES (1)');
  expect(await all()).toEqual([{ a: 1 }]);
  await node.query('ALTER TABLE t RENAME a TO b; ALTER TABLE t ADD c DEFAULT 2');
  expect(await all()).toEqual([{ b: 1, c: 2 }]);
});

it('a cluster without shards refuses shard options and shard paths', async () => {
  const own = await startCluster(['a'], (dir) => ({ database: sqlite({ dir }), queryTimeoutMs: 60_000 }));
  const node = own.node('a');
  await node.query('CREATE TABLE t (k)');
  const sql = 'INSERT INTO t VALUES (1)';
  const server = await serveSql(node, { bind: '127.0.0.1:0', allowAnonymous: true });
  own.defer(() => server.close());
  for (const url of [server.url, server.url.replace('http', 'ws')])
    for (const path of ['/shard-1/', '/shards/eu/']) {
      const client = createClient({ url: url + path });
      await expect(client.execute(sql)).rejects.toThrow(/404|NOT_FOUND|MANAGER_SHARD_UNKNOWN/);
      client.close();
    }
  const refused = { code: expect.stringMatching(/^(MANAGER|SQL)_ARGUMENT_INVALID$/) };
  for (const context of [{ shard: 'eu' }, { shardKey }] as object[]) {
    await expect(Promise.try(() => libsqlClient(node, context).execute(sql))).rejects.toMatchObject(refused);
    await expect(migrate(node, [sql], context)).rejects.toMatchObject(refused);
    await expect(
      serveSql(node, { bind: '127.0.0.1:0', allowAnonymous: true, ...context }),
    ).rejects.toMatchObject(refused);
  }
  expect((await node.query('SELECT count(*) FROM t')).rows).toEqual([[0]]);
});

describe('a request target in absolute form', () => {
  const execute = { type: 'execute', stream_id: 1, stmt: { sql: 'SELECT * FROM who' } };

  it.each([
    ['POST', '/v2/pipeline', '"g0"'],
    ['POST', '//v3/pipeline', '"g0"'],
    ['POST', '//shards/shard-3//v3/pipeline', '"g3"'],
    ['POST', '/shards/shard-3/v3/pipeline?a=/b', '"g3"'],
    ['GET', `/shards?key=${shardKey}`, '"shard-4"'],
  ])('routes %s %s', async (method, path, expected) => {
    const sent = request(urls.a, { method, path: urls.a + path, headers: { authorization: 'Bearer root' } });
    sent.end(method === 'POST' ? JSON.stringify({ requests: [execute] }) : undefined);
    const [response] = (await once(sent, 'response')) as [IncomingMessage];
    expect(await bodyOf(response)).toContain(expected);
  });

  it('selects the shard of a WebSocket', async () => {
    const socket = new WebSocket(urls.a, 'hrana2', {
      finishRequest: (sent) => void Object.assign(sent, { path: `${urls.a}/shards/shard-3/` }).end(),
    });
    await once(socket, 'open');
    socket.send(JSON.stringify({ type: 'hello', jwt: 'root' }));
    for (const [id, one] of [{ type: 'open_stream', stream_id: 1 }, execute].entries())
      socket.send(JSON.stringify({ type: 'request', request_id: id, request: one }));
    const messages: string[] = [];
    for await (const [data] of on(socket, 'message', { close: ['close'] }))
      if (messages.push(String(data)) === 3) break;
    socket.close();
    expect(messages.join()).toContain('"g3"');
  });
});
