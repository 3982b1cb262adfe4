// `watch()` on real nodes with SQLite.
import { TestCluster } from '@cluster/manager/testing/cluster';
import type { WatchItem } from '@cluster/transactions';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { libsqlClient, sqlite } from '../src/node.ts';

const names = ['a', 'b', 'c'];
const cluster = new TestCluster((dir) => ({
  database: sqlite({ dir }),
  clients: { web: { changes: true } },
}));
beforeAll(() => cluster.start(names));
afterAll(() => cluster.stop());

interface Row {
  readonly id: number;
  readonly value: number | string;
}

async function createWatched(
  table: string,
  historyBytes?: number,
): Promise<{ readonly tables: readonly string[] }> {
  await cluster.node('a').query(`CREATE TABLE ${table} (id INTEGER PRIMARY KEY, value)`);
  await cluster.node('b').enableWatch({ tables: [table], historyBytes });
  return { tables: [table] };
}

/** Up to the item with a row whose value is `last`. */
async function changesUntilLast(items: AsyncIterable<WatchItem<Row>>): Promise<WatchItem<Row>['changes']> {
  const all: WatchItem<Row>['changes'][number][] = [];
  for await (const { changes } of items) {
    all.push(...changes);
    if (changes.some(({ after }) => after?.value === 'last')) break;
  }
  return all;
}

it('yields nothing for a rejected insert, a retry, a rollback or a backup', async () => {
  const node = cluster.node('a');
  const items = node.watch<Row>({ ...(await createWatched('users')), from: 'now' });
  await items.next();
  for (let left = 2; left > 0; left--)
    await node.query("INSERT INTO users (value) VALUES ('ann')", { idempotencyKey: 'once' });
  await expect(node.query("INSERT INTO users VALUES (1, 'eve')")).rejects.toThrow(/UNIQUE/);
  const transaction = await libsqlClient(node).transaction('write');
  await transaction.execute("INSERT INTO users (value) VALUES ('bob')");
  await transaction.rollback();
  await node.backup(cluster.path('backup'));
  await node.query("INSERT INTO users (value) VALUES ('last')");
  expect((await changesUntilLast(items)).map(({ after }) => after?.value)).toEqual(['ann', 'last']);
});

it('watches that start during writes count each write once, on every node and a client', async () => {
  const options = await createWatched('counter');
  const callers = [...names.map((name) => cluster.node(name)), await cluster.connect('web')];
  await cluster.node('a').query('INSERT INTO counter VALUES (1, 0)');
  const watched: ReturnType<typeof changesUntilLast>[] = [];
  await Promise.all(
    callers.map(async (caller) => {
      for (let left = 25; left > 0; left--) {
        watched.push(changesUntilLast(caller.watch<Row>(options)));
        await caller.query('UPDATE counter SET value = value + 1');
      }
    }),
  );
  await cluster.node('a').query("INSERT INTO counter VALUES (2, 'last')");
  const counts = (await Promise.all(watched)).map((changes) =>
    changes.reduce(
      (count, { after, op }) => (after?.id !== 1 ? count : op === 'copy' ? Number(after.value) : count + 1),
      0,
    ),
  );
  expect(new Set(counts)).toEqual(new Set([100]));
});

it('a bulk load that outruns a consumer resets it, and its copy ends equal', async () => {
  const node = cluster.node('c');
  const items = (await cluster.connect('web')).watch<Row>(await createWatched('documents', 500_000));
  await items.next();
  for (let left = 30; left > 0; left--)
    await node.query('INSERT INTO documents (value) VALUES (hex(randomblob(50000)))');
  await node.query("INSERT INTO documents (value) VALUES ('last')");
  const [reset, ...copy] = await changesUntilLast(items);
  expect(reset?.op).toBe('reset');
  expect(copy.map(({ after }) => after)).toEqual(
    (await node.query('SELECT * FROM documents', { rows: 'objects' })).rows,
  );
});

it("a client's watch continues through a rolling restart, without a reset", async () => {
  const client = await cluster.connect('web');
  const items = client.watch<Row>({ ...(await createWatched('steps')), from: 'now' });
  await items.next();
  const watched = changesUntilLast(items);
  for (const name of names) {
    await cluster.restart(name);
    await client.query('INSERT INTO steps (value) VALUES (?)', { params: [name] });
  }
  await client.query("INSERT INTO steps (value) VALUES ('last')");
  expect((await watched).map(({ after }) => after?.value)).toEqual([...names, 'last']);
});

it("fails once its client's certificate is revoked", async () => {
  const options = await createWatched('secrets');
  const items = (await cluster.connect('web')).watch({ ...options, from: 'now' });
  await items.next();
  const next = items.next().catch((error: unknown) => error);
  await cluster.node('a').revoke('client/web');
  expect(await next).toMatchObject({ code: 'TRANSPORT_CERTIFICATE_REVOKED' });
});
