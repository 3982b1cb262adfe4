// A call gives the same result on every node: each entry point, with each input, on real nodes with a placed SQLite shard.
import { join } from 'node:path';
import { describeError } from '@cluster/core/support';
import type { ClusterClient, ClusterNetworkManager } from '@cluster/manager/node';
import { crashable, TestCluster } from '@cluster/manager/testing/cluster';
import { libsqlClient, sqlite } from '@cluster/sql';
import { serveSql } from '@cluster/sql/server';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { runCli } from '../src/node/program.ts';

const mebi = 1024 * 1024;
/** Lower than the defaults, because every write at the limit is replicated. */
const [commandBytesMax, resultBytesMax] = [1.25 * mebi, 2 * mebi];
const shard = { group: 3 };
const patient = { timeout: 60_000, interval: 100 };

interface Place {
  readonly manager: ClusterNetworkManager;
  readonly client: ClusterClient;
  readonly url: string;
}

interface Options {
  readonly params?: readonly number[];
  readonly key?: string;
  readonly idempotencyKey?: string;
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal;
}

/** Runs a statement, and resolves to the last value of its result. */
type Entry = (place: Place, sql: string, options: Options) => Promise<unknown>;

const lastOf = (rows: readonly ArrayLike<unknown>[]): unknown => rows.at(-1)?.[0] ?? null;

async function streamed(rows: AsyncIterable<readonly unknown[]>): Promise<unknown> {
  let last: unknown = null;
  for await (const [value] of rows) last = value;
  return last;
}

interface HranaResponse {
  readonly results: readonly {
    readonly error?: object;
    readonly response?: { readonly result: { readonly rows: readonly { readonly value: string }[][] } };
  }[];
}

const entries = {
  query: async ({ manager }, sql, options) =>
    lastOf((await manager.query(sql, { ...shard, ...options })).rows),
  read: async ({ manager }, sql, options) => lastOf((await manager.read(sql, { ...shard, ...options })).rows),
  rows: ({ manager }, sql, options) => streamed(manager.rows(sql, { ...shard, ...options })),
  transaction: ({ manager }, sql, { params = [] }) =>
    manager.transactions.run(async (one) =>
      lastOf((await one.query(sql, { participant: 'shard-3', params })).rows),
    ),
  libsql: async ({ manager }, sql, { params = [] }) =>
    lastOf((await libsqlClient(manager, shard).execute({ sql, args: [...params] })).rows),
  client: async ({ client }, sql, options) =>
    lastOf((await client.query(sql, { ...shard, ...options, local: true })).rows),
  clientRows: ({ client }, sql, options) => streamed(client.rows(sql, { ...shard, ...options })),
  clientLibsql: async ({ client }, sql, { params = [] }) =>
    lastOf((await libsqlClient(client, shard).execute({ sql, args: [...params] })).rows),
  port: async ({ url }, sql, { params = [] }) => {
    const args = params.map((value) => ({ type: 'integer', value: String(value) }));
    const body = JSON.stringify({ requests: [{ type: 'execute', stmt: { sql, args } }, { type: 'close' }] });
    const response = await fetch(`${url}/shards/shard-3/v3/pipeline`, { method: 'POST', body });
    const [result] = ((await response.json()) as HranaResponse).results;
    if (result?.error !== undefined) throw Object.assign(new Error(), result.error);
    return result?.response?.result.rows.at(-1)?.[0]?.value ?? null;
  },
  command: async ({ manager }, sql) => {
    let [out, err] = ['', ''];
    const exitCode = await runCli(
      ['sql', '--data', cluster.path(manager.nodeId), '--shard', '3', '--csv', sql],
      {
        out: (text) => void (out += text),
        err: (text) => void (err += text),
        terminal: null,
        colour: false,
      },
    );
    if (exitCode !== 0) throw Object.assign(new Error(err), { code: /\b[A-Z]+_[A-Z_]+\b/.exec(err)?.[0] });
    return out.trimEnd().split(/\r?\n/).at(-1);
  },
} satisfies Record<string, Entry>;

type Name = keyof typeof entries;
const all = Object.keys(entries) as readonly Name[];
const except = (names: readonly Name[], ...left: readonly Name[]): readonly Name[] =>
  names.filter((name) => !left.includes(name));
const writers = except(all, 'read', 'rows', 'clientRows');
const ofClient: readonly Name[] = ['client', 'clientRows'];

interface Row {
  readonly input: string;
  readonly through: readonly Name[];
  readonly call: (entry: Entry, place: Place) => Promise<unknown>;
  /** The value on the leader, except at the entry points in `failsAt`. */
  readonly value?: string;
  readonly failsAt?: readonly Name[];
  /** It does not run again during the move. */
  readonly isCostly?: boolean;
}

const statement =
  (sql: string, options: Options = {}): Row['call'] =>
  (entry, place) =>
    entry(place, sql, options);

/** A statement with this many characters, whose value is 1. */
function padded(kind: 'read' | 'write', length: number): string {
  const sql = kind === 'read' ? "SELECT '' <> 'x' AS v" : "UPDATE t SET n = '' <> 'x' RETURNING n";
  return sql.replace("''", `'${'a'.repeat(length - sql.length)}'`);
}

const text = (length: number): string => `printf('%.*c', ${length}, 'a')`;
const counting = (to: number): string =>
  `WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < ${to})`;
const nested = (depth: number): string =>
  `SELECT ${Array.from({ length: depth }, () => 'n').join(' * ')} AS v FROM t`;
const withParams = (count: number): Row['call'] =>
  statement(`SELECT ?${count} AS v`, { params: Array.from({ length: count }, () => 1) });
/** Its statements count against the limit, and cost no call to a database thread. */
const transactionOf = (count: number): string =>
  `BEGIN; ${'PRAGMA defer_foreign_keys = OFF;'.repeat(count - 1)} SELECT 1 AS v; COMMIT`;
let keys = 0;
const withKey =
  (sql: string, length: number): Row['call'] =>
  (entry, place) =>
    entry(place, sql, { idempotencyKey: String(keys++).padEnd(length, "'") });
const write = 'UPDATE t SET n = 1 RETURNING n';

const table: readonly Row[] = [
  { input: 'a violated constraint', through: writers, call: statement('INSERT INTO t (id) VALUES (1)') },
  { input: 'a missing table', through: all, call: statement('SELECT * FROM missing') },
  {
    input: 'an error with a long message',
    through: all,
    call: statement(`SELECT * FROM ${'m'.repeat(100_000)}`),
  },
  {
    input: 'a 64-bit row ID',
    through: ['query'],
    call: async (_entry, { manager }) =>
      (await manager.query('REPLACE INTO t VALUES (9007199254740993, 1)', shard)).lastInsertRowid,
    value: '9007199254740993',
  },
  {
    input: 'a schema migration in an interactive transaction',
    through: ['libsql', 'clientLibsql'],
    call: async (entry, { client, manager }) => {
      const transaction = await libsqlClient(entry === entries.libsql ? manager : client, shard).transaction(
        'write',
      );
      await transaction.executeMultiple(
        'DROP TABLE IF EXISTS m; CREATE TABLE m (n); INSERT INTO m VALUES (1)',
      );
      await transaction.commit();
      return lastOf((await manager.read('SELECT n FROM m', shard)).rows);
    },
    value: '1',
  },
  {
    input: 'an empty statement',
    through: all,
    call: statement(''),
    value: 'null',
    failsAt: except(all, 'libsql', 'clientLibsql', 'port'),
  },
  {
    input: 'a read of 1,000,000 characters',
    through: ofClient,
    call: statement(padded('read', 1e6)),
    value: '1',
  },
  {
    input: 'a read of 1,000,001 characters',
    through: all,
    call: statement(padded('read', 1e6 + 1)),
    value: '1',
    failsAt: ofClient,
  },
  {
    input: 'a write just below commandBytesMax',
    through: writers,
    call: statement(padded('write', commandBytesMax - 4096)),
    value: '1',
    failsAt: ofClient,
  },
  {
    input: 'a write above commandBytesMax',
    through: except(writers, 'transaction'),
    call: statement(padded('write', commandBytesMax + 1)),
  },
  {
    input: 'a write of 1,000,000 characters with an idempotency key of 256',
    through: ['query'],
    call: withKey(padded('write', 1e6), 256),
    value: '1',
  },
  {
    input: 'an idempotency key of 256 characters',
    through: ['query', 'client'],
    call: withKey(write, 256),
    value: '1',
  },
  { input: 'an idempotency key of 257 characters', through: ['query', 'client'], call: withKey(write, 257) },
  {
    input: 'a key of 1,024 characters',
    through: ['query', 'client'],
    call: statement('SELECT 1', { key: 'k'.repeat(1024) }),
    value: '1',
  },
  {
    input: 'a key of 1,025 characters',
    through: ['query', 'client'],
    call: statement('SELECT 1', { key: 'k'.repeat(1025) }),
    value: '1',
    failsAt: ofClient,
  },
  { input: '32,766 parameters', through: except(all, 'command'), call: withParams(32_766), value: '1' },
  { input: '32,767 parameters', through: except(all, 'command'), call: withParams(32_767) },
  { input: 'an expression of 900 levels', through: all, call: statement(nested(900)), value: '1' },
  { input: 'an expression of 1,001 levels', through: all, call: statement(nested(1001)) },
  {
    input: 'a result just below resultBytesMax',
    through: all,
    call: statement(`SELECT ${text(resultBytesMax - 1024)} AS v`),
    value: `${resultBytesMax - 1024} characters`,
    failsAt: ['transaction'],
  },
  {
    input: 'a result above resultBytesMax',
    through: all,
    call: statement(`SELECT ${text(resultBytesMax + 1)} AS v`),
    value: `${resultBytesMax + 1} characters`,
    failsAt: except(all, 'rows', 'clientRows', 'command'),
  },
  {
    input: 'a row above the 16 MiB of a message',
    through: ['rows', 'clientRows'],
    call: statement(`SELECT ${text(16 * mebi + 1)} AS v`),
    value: `${16 * mebi + 1} characters`,
    failsAt: ofClient,
  },
  {
    input: 'a write result just below 1 MiB',
    through: ['query', 'client'],
    call: statement(`UPDATE t SET n = 1 WHERE id = 1 RETURNING ${text(mebi - 1024)}`),
    value: `${mebi - 1024} characters`,
  },
  {
    input: 'a write result above 1 MiB',
    through: ['query', 'client'],
    call: statement(`UPDATE t SET n = 1 WHERE id = 1 RETURNING ${text(mebi + 1)}`),
  },
  {
    input: 'a transaction of 10,001 statements',
    through: ['command'],
    call: statement(transactionOf(10_001)),
    value: '1',
    isCostly: true,
  },
  {
    input: 'a timeout above one hour',
    through: ['query', 'read', 'rows', ...ofClient],
    call: statement('SELECT 1', { timeoutMs: 3_600_001 }),
    value: '1',
  },
  {
    input: 'a cancellation',
    through: ['query', 'read', 'rows', ...ofClient],
    call: async (entry, place) => {
      const cancel = new AbortController();
      // Both callbacks run in the same phase of the event loop, so no result can arrive between the call and its cancellation.
      await new Promise((resolve) => {
        setImmediate(resolve);
        setImmediate(() => cancel.abort());
      });
      return entry(place, `${counting(5000)} SELECT n FROM c`, { signal: cancel.signal });
    },
  },
  {
    input: "the node's write session, used for a client",
    through: ['query'],
    call: async (_entry, { manager }) => {
      const session = { clientId: await manager.openSession(shard), sequence: 1 };
      return lastOf((await manager.forClient('web', () => manager.query(write, { ...shard, session }))).rows);
    },
    value: '1',
  },
  {
    input: "a client's write session",
    through: ['client'],
    call: async (_entry, { client }) => {
      const session = { clientId: await client.openSession(shard), sequence: 1 };
      await client.query(write, { ...shard, session, local: true });
      return lastOf(
        (await client.query('UPDATE t SET n = 2 RETURNING n', { ...shard, session, local: true })).rows,
      );
    },
    value: '1',
  },
  {
    input: "the node's write session, used by a client",
    through: ['client'],
    call: async (_entry, { client, manager }) => {
      const session = { clientId: await manager.openSession(shard), sequence: 1 };
      return client.query(write, { ...shard, session, local: true });
    },
  },
  {
    input: "the node's write session, named by a client to a handler",
    through: ['client'],
    call: async (_entry, { client, manager }) => {
      const clientId = await manager.openSession(shard);
      let written: Promise<unknown> | undefined;
      const remove = manager.onMessage('Query', ({ session, sql }) => {
        (written = manager.query(sql, { ...shard, ...(session && { session }) })).catch(() => undefined);
        return { kind: 'QueryResult', nodeId: manager.nodeId };
      });
      await client.query(write, { session: { clientId, sequence: 1 }, local: true }).finally(remove);
      return written;
    },
  },
  {
    input: 'the name of the client that the database gets with a write',
    through: ['query'],
    call: async (_entry, { manager }) => {
      await manager.forClient('web', () => manager.query(write, shard));
      return lastWriter;
    },
    value: 'client/web',
  },
  {
    input: 'a write behind the write lock',
    through: ['query', 'client'],
    call: async (entry, place) => {
      const holder = await at(roles.leader).manager.transactions.begin();
      await holder.query('BEGIN IMMEDIATE', { participant: 'shard-3' });
      try {
        return await entry(place, write, { timeoutMs: 800 });
      } finally {
        await holder.abort();
      }
    },
  },
];

let lastWriter: unknown;
/** Called when a database gets a write. */
let onWrite: (() => void) | undefined;

function openShard({ dir }: { readonly dir: string }): ReturnType<typeof sqlite> {
  const database = sqlite({ dir, resultBytesMax });
  const admitWrite = database.admitWrite.bind(database);
  database.admitWrite = (...call) => ((lastWriter = call[2]), onWrite?.(), admitWrite(...call));
  return database;
}

const cluster = new TestCluster((dataDir) => ({
  dataDir,
  voters: { expect: 3 },
  raft: { commandBytesMax },
  stallToleranceMs: 2000,
  shards: { count: 1, replicas: 3, open: openShard },
  database: sqlite({ dir: join(dataDir, 'sql') }),
}));
const places = new Map<string, Place>();
const crashes = new Map<string, () => Promise<void>>();
const at = (nodeId: string): Place => places.get(nodeId) as Place;
const roles = { leader: '', follower: '', 'node without the shard': 'd' };
const onLeader = new Map<Row, Readonly<Record<string, string>>>();

async function enter(manager: ClusterNetworkManager): Promise<void> {
  const { nodeId, transportAddress: address } = manager;
  const server = await serveSql(manager, { bind: '127.0.0.1:0', allowAnonymous: true });
  cluster.defer(() => server.close());
  const client = await cluster.connect('web', { nodes: [{ nodeId, address }] });
  places.set(nodeId, { manager, client, url: server.url.replace(/\/$/, '') });
}

/** The value or the error code at each entry point. */
async function outcomes({ call, through }: Row, nodeId: string): Promise<Readonly<Record<string, string>>> {
  const found: Record<string, string> = {};
  for (const name of through)
    found[name] = await call(entries[name], at(nodeId)).then(
      (value) => (String(value).length > 100 ? `${String(value).length} characters` : String(value)),
      // The prefix of `…_ABORTED` names the layer that was waiting, which varies on one node too.
      (error: { readonly code?: string }) =>
        `fails: ${error.code?.replace(/^.*_(?=ABORTED$)/, '') ?? describeError(error)}`,
    );
  return found;
}

async function placement(): Promise<{ readonly leaderId: string | null; readonly hosts: readonly string[] }> {
  const [one] = (await cluster.node('d').status()).shards ?? [];
  return { leaderId: one?.leaderId ?? null, hosts: one?.hosts.map(({ id }) => id) ?? [] };
}

async function assignRoles(): Promise<void> {
  const { leaderId, hosts } = await vi.waitFor(async () => {
    const found = await placement();
    expect(found).toEqual({ leaderId: expect.any(String) as unknown, hosts: ['a', 'b', 'c'] });
    return found;
  }, patient);
  roles.leader = leaderId ?? '';
  roles.follower = hosts.find((id) => id !== leaderId) ?? '';
}

beforeAll(async () => {
  for (const id of ['a', 'b', 'c']) crashes.set(id, await crashable(() => cluster.join(id)));
  await cluster.node('a').query('CREATE TABLE t (id INTEGER PRIMARY KEY, n); INSERT INTO t VALUES (1, 1)', {
    ...shard,
    timeoutMs: 60_000,
  });
  await cluster.join('d');
  for (const node of cluster.nodes) await enter(node);
  await assignRoles();
});
afterAll(() => cluster.stop());

const anyFailure: unknown = expect.stringMatching(/^fails: [A-Z_]+$/);

describe.for(table)('$input', (row) => {
  it('has the documented result on the leader', async () => {
    const { through, value, failsAt = value === undefined ? through : [] } = row;
    onLeader.set(row, await outcomes(row, roles.leader));
    const expected = through.map((name) => [name, failsAt.includes(name) ? anyFailure : value]);
    expect(onLeader.get(row)).toEqual(Object.fromEntries(expected));
  });

  it.for(['follower', 'node without the shard'] as const)('has the same on a %s', async (role) => {
    expect(await outcomes(row, roles[role])).toEqual(onLeader.get(row));
  });
});

const ordinary: readonly Row[] = [
  { input: 'a read', through: all, call: statement('SELECT n FROM t'), value: '1' },
  { input: 'a write', through: writers, call: statement(write), value: '1' },
];

/** Calls every entry point of these nodes concurrently. */
async function expectServed(nodes: readonly string[]): Promise<void> {
  const calls = nodes.flatMap((nodeId) =>
    ordinary.flatMap((row) => row.through.map((name) => ({ nodeId, name, row }))),
  );
  const found = await Promise.all(
    calls.map(
      async ({ nodeId, name, row }) =>
        `${row.input} through ${name} of ${nodeId}: ${(await outcomes({ ...row, through: [name] }, nodeId))[name]}`,
    ),
  );
  expect(found.filter((line) => !line.endsWith(': 1'))).toEqual([]);
}

it('a failover fails no call', async () => {
  await assignRoles();
  const nodes = [roles.follower, 'd'];
  // With open client sessions, the writes are in flight when the leader crashes.
  await expectServed(nodes);
  const crashed = new Promise<void>((resolve) => (onWrite = resolve)).then(crashes.get(roles.leader));
  await Promise.all([expectServed(nodes), crashed]);
  expect(cluster.node(roles.leader).state).toBe('stopped');
  await expectServed(nodes);
  await enter(await cluster.restart(roles.leader));
});

describe('during a move', () => {
  let removal: Promise<unknown>;
  let stream: AsyncGenerator;

  beforeAll(async () => {
    await assignRoles();
    // The move waits for a stream on the replica that leaves.
    stream = cluster.node(roles.follower).rows('SELECT 1 UNION ALL SELECT 2', shard);
    await stream.next();
    removal = cluster.node('d').removeNode(roles.follower, { timeoutMs: 120_000 });
    await vi.waitUntil(async () => (await placement()).hosts.includes('d'), patient);
  });

  it.for(table.filter(({ isCostly }) => isCostly !== true))(
    '$input has the same result on the node that loses the replica',
    async (row) => {
      expect(await outcomes(row, roles.follower)).toEqual(onLeader.get(row));
    },
  );

  it('no call fails while it ends', async () => {
    await stream.return(undefined);
    do await expectServed([roles.follower, 'd']);
    while ((await placement()).hosts.includes(roles.follower));
    await removal;
  });
});
