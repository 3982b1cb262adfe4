/** Backup, restore, recovery and the reset of the control store, on a user's program with a shard, locks and `once()` keys. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { commandsOf, GuideCluster } from './guide-cluster.ts';
import { lacksNamespaces } from './shell.ts';
import { packTimeoutMs } from './testing.ts';

/** It takes the flags of `cluster node`, and serves one call per connection on `app.sock`. */
const program = `
import { rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { parseArgs } from 'node:util';
import { ClusterNetworkManager, settings } from '@cluster/manager/node';
import { sqlite } from '@cluster/sql';

const names = ['secrets', 'bind', 'voters-expect', 'bootstrap', 'join', 'data'];
const { values: flags } = parseArgs({ options: Object.fromEntries(names.map((name) => [name, { type: 'string' }])) });
for (const [name, value] of Object.entries(flags))
  process.env['CLUSTER_' + (name === 'data' ? 'data-dir' : name).replace('-', '_').toUpperCase()] = value;
const manager = await ClusterNetworkManager.create({
  ...(await settings()),
  database: sqlite({ dir: flags.data + '/main' }),
  shards: [{ group: 3, name: 'stock', database: sqlite({ dir: flags.data + '/stock' }) }],
});
const timeoutMs = 100_000;
const calls = {
  write: (sql) =>
    manager.transactions.run(async (transaction) => {
      for (const participant of ['main', 'stock']) await transaction.query(sql, { participant });
    }, { timeoutMs }),
  read: (sql) =>
    Promise.all([0, 3].map(async (group) => (await manager.read(sql, { group, timeoutMs })).rows.flat())),
  once: async (key) => (await manager.locks.once('report', key, () => undefined, { timeoutMs })).ran,
  acquire: async (name) => (await manager.locks.acquire(name, { timeoutMs })).fencingToken,
  holder: async (name) => (await manager.locks.holder(name, { timeoutMs }))?.nodeId,
};
rmSync('app.sock', { force: true });
createServer((socket) =>
  socket.once('data', async (request) => {
    const [name, argument] = JSON.parse(request);
    socket.end(JSON.stringify((await calls[name](argument).catch(String)) ?? null));
  }),
).listen('app.sock');
process.once('SIGTERM', () => manager.stop().then(() => process.exit()));
await manager.start();`;

let cluster: GuideCluster;
let lastToken = 0;

/** @returns the result of the call, or the text of its error. */
async function call(id: string, name: string, argument: string): Promise<unknown> {
  const socket = connect(join(cluster.hosts.home(id), 'app.sock'));
  await once(socket, 'connect');
  socket.write(JSON.stringify([name, argument]));
  return JSON.parse(await text(socket));
}

/** Runs a statement in both databases in one transaction. */
async function write(id: string, sql: string): Promise<void> {
  expect(await call(id, 'write', sql)).toBeNull();
}

const addTown = (id: string, name: string): Promise<void> =>
  write(id, `INSERT INTO towns VALUES ('${name}')`);

async function expectTowns(...names: readonly string[]): Promise<void> {
  for (const id of cluster.ids)
    expect(await call(id, 'read', 'SELECT name FROM towns')).toEqual([names, names]);
}

/** The lock must be free, get a higher fencing token than ever before, and have the same holder on all nodes. */
async function takeLock(holder: string): Promise<void> {
  const token = await call(holder, 'acquire', 'job');
  expect(token).toBeGreaterThan(lastToken);
  lastToken = token as number;
  for (const id of cluster.ids) expect(await call(id, 'holder', 'job')).toBe(holder);
}

describe.skipIf(lacksNamespaces)(
  'a cluster with a shard, locks and once() keys',
  { timeout: 400_000 },
  () => {
    beforeAll(async () => {
      cluster = await GuideCluster.create();
      for (const id of cluster.ids) {
        cluster.write(id, 'app.js', program);
        await cluster.install(
          id,
          '[ "$1" = node ] && shift && exec node app.js "$@"\nexec ../node_modules/.bin/cluster "$@"',
        );
      }
      await cluster.deploy();
      await write('n1', 'CREATE TABLE towns (name TEXT)');
      await addTown('n1', 'Bern');
      await takeLock('n1');
    }, packTimeoutMs);
    afterAll(() => cluster.hosts.remove());

    it('keeps its data through a reset of the control store, and loses the locks and keys', async () => {
      expect(await call('n1', 'once', 'sunday')).toBe(true);
      await cluster.resetControlStore();
      await takeLock('n2');
      expect([await call('n2', 'once', 'sunday'), await call('n3', 'once', 'sunday')]).toEqual([true, false]);
      await addTown('n3', 'Oslo');
      await expectTowns('Bern', 'Oslo');
    });

    it('is restored with the data and keys of the backup', async () => {
      for (const command of commandsOf('backups', 'Take a backup')) await cluster.run('n2', command);
      await addTown('n2', 'too late');
      expect(await call('n2', 'once', 'tuesday')).toBe(true);
      await cluster.onAll('systemctl kill cluster');
      await cluster.restore();
      await takeLock('n3');
      expect([await call('n1', 'once', 'sunday'), await call('n3', 'once', 'tuesday')]).toEqual([
        false,
        true,
      ]);
      await addTown('n1', 'Rome');
      await expectTowns('Bern', 'Oslo', 'Rome');
    });

    it('is recovered with the data and keys of the survivor', async () => {
      await cluster.onAll('systemctl kill cluster');
      expect(await cluster.recover()).toContain('Not recovered: held or awaited locks (1).');
      await takeLock('n1');
      for (const key of ['sunday', 'tuesday']) expect(await call('n2', 'once', key)).toBe(false);
      await addTown('n2', 'Riga');
      await expectTowns('Bern', 'Oslo', 'Rome', 'Riga');
    });
  },
);
