// Whole nodes in virtual time: four nodes and two shards with three replicas, so that each shard has a node that forwards its calls.
import { ClusterError } from '@cluster/core';
import type { DatabaseSpace } from '@cluster/transactions';
import { afterEach, beforeAll, expect, it } from 'vitest';
import { PlacedCluster } from '../placed-cluster.ts';
import { simulatedClient } from '../simulated-client.ts';
import { StoredKvDatabase } from '../stored-kv-database.ts';

const mebi = 1024 * 1024;
const names = ['n1', 'n2', 'n3', 'n4'];
const [growing, small] = [3, 4];
const cluster = new PlacedCluster({ count: 2, replicas: 3 });
const { world } = cluster;
/** The free space of the short nodes, in MiB. */
const free = new Map<string, number>();

/** The value of its key `size` is its size in MiB, and `SET` counts as a delete. */
class SizedDatabase extends StoredKvDatabase {
  readonly #node: string;

  constructor(node: string, dir: string) {
    super(world.diskOf(node), dir);
    this.#node = node;
  }

  readonly space: DatabaseSpace = {
    freeBytes: () => (free.get(this.#node) ?? Infinity) * mebi,
    usedBytes: () => (this.values.get('size') ?? 0) * mebi,
    mayGrow: (sql) => sql.startsWith('ADD'),
  };

  obstacle(): ClusterError | null {
    return this.space.freeBytes() >= 16 * mebi
      ? null
      : new ClusterError({
          code: 'DISK_FULL',
          fault: 'environment',
          message: 'Full.',
          advice: 'Free space.',
        });
  }
}

let [first, second, third, other] = ['', '', '', ''];

const outcomeOf = (call: Promise<unknown>): Promise<unknown> =>
  world.settle(
    call.then(
      () => 'ok',
      (error: ClusterError) => `${error.code}${error.stateChanged ? ', in doubt' : ''}`,
    ),
  );

const write = (at: string, group: number, sql = 'ADD a 1'): Promise<unknown> =>
  outcomeOf(cluster.at(at).query(sql, { group }));

/** The outcomes of a write at each node, all of which take less than a second. */
async function everywhere(group: number, sql?: string): Promise<unknown[]> {
  const [outcomes, startMs] = [new Set(), world.nowMs];
  for (const name of names) outcomes.add(await write(name, group, sql));
  expect(world.nowMs - startMs).toBeLessThan(1000);
  return [...outcomes];
}

/** Leaves these nodes with this much space, and then lets a shard grow by 3 MiB. */
async function grow(short: readonly string[], mebibytes: number): Promise<void> {
  for (const name of short) free.set(name, mebibytes);
  await world.pass(200);
  for (const sql of ['ADD a 1', 'ADD size 3']) {
    expect(await write(third, growing, sql)).toBe('ok');
    await world.pass(2000);
  }
}

beforeAll(async () => {
  cluster.createOptions = (name) => ({
    database: new SizedDatabase(name, 'main'),
    shards: { ...cluster.shards, open: ({ dir }) => new SizedDatabase(name, dir) },
  });
  await cluster.startAll(names, { voters: { expect: 3 }, trace: { steps: 0 } });
  await cluster.untilReady(...names);
  for (const group of cluster.groups)
    await cluster.until('the shard writes', async () => (await write('n1', group)) === 'ok');
  await world.pass(60_000);
  const hosts = cluster.hostsOf(growing);
  [first = '', second = ''] = hosts.filter((id) => cluster.hostsOf(small).includes(id));
  third = hosts.find((id) => id !== first && id !== second) ?? '';
  other = names.find((id) => !hosts.includes(id)) ?? '';
}, 120_000);

afterEach(async () => {
  free.clear();
  await world.pass(3000);
});

it('stops only the shard that fills two of its hosts, at every node, until space returns', async () => {
  await grow([first, second], 30);
  expect(await everywhere(growing)).toEqual(['SQL_DISK_FULL']);
  expect(await everywhere(small)).toEqual(['ok']);
  expect(await everywhere(0)).toEqual(['ok']);
  await world.pass(120_000);
  expect(await everywhere(growing)).toEqual(['SQL_DISK_FULL']);
  free.delete(first);
  await world.pass(3000);
  expect(await everywhere(growing)).toEqual(['ok']);
});

it('names the hosts and the way out, to a client and in the health check', async () => {
  await grow([first, second], 30);
  const client = await simulatedClient(cluster, 'web', [other]);
  await expect(world.settle(client.query('ADD a 1', { group: growing }))).rejects.toMatchObject({
    code: 'SQL_DISK_FULL',
    stateChanged: false,
    message: expect.stringMatching(`${first} and ${second}|${second} and ${first}`),
    advice: expect.stringMatching(/Delete rows.*add disk space on those hosts\. Then/),
  });
  const { checks } = await world.settle(Promise.resolve(cluster.at(first).healthCheck()));
  expect(JSON.stringify(checks)).toContain('rejects writes that add data');
});

it('rejects the writes of a distributed transaction too', async () => {
  await grow([first, second], 30);
  const run = (sql: string): Promise<unknown> =>
    outcomeOf(cluster.at(other).transactions.run((tx) => tx.query(sql, { participant: `shard-${growing}` })));
  expect([await run('ADD a 1'), await run('GET a'), await run('SET a 0')]).toEqual([
    'SQL_DISK_FULL',
    'ok',
    'ok',
  ]);
});

it('accepts deletes, and writes again once they have undone the growth', async () => {
  await grow([first, second], 30);
  expect(await everywhere(growing, 'SET a 0')).toEqual(['ok']);
  expect(await write(other, growing, 'SET size 0')).toBe('ok');
  await world.pass(3000);
  expect(await everywhere(growing)).toEqual(['ok']);
});

it('writes again after a partial delete, until it has reused that space', async () => {
  await grow([first, second], 30);
  for (const [size, outcome] of [
    [50, 'SQL_DISK_FULL'],
    [40, 'ok'],
    [49, 'ok'],
    [50, 'SQL_DISK_FULL'],
  ] as const) {
    expect(await write(other, growing, `SET size ${size}`)).toBe('ok');
    await world.pass(3000);
    expect(await everywhere(growing)).toEqual([outcome]);
  }
});

it('does not stop a large shard that is not growing', async () => {
  expect(await write(third, small, 'ADD size 100')).toBe('ok');
  await grow([first, second], 30);
  expect(await everywhere(small)).toEqual(['ok']);
});

it('rejects nothing for one short host, which forwards writes once it is full', async () => {
  await grow([first], 5);
  for (const group of [0, growing, small]) expect(await everywhere(group)).toEqual(['ok']);
});

it('counts a short host that has not seen the shard grow', async () => {
  await grow([first], 30);
  free.set(second, 30);
  expect(await write(third, growing)).toBe('ok');
  await world.pass(2000);
  expect(await everywhere(growing)).toEqual(['SQL_DISK_FULL']);
});

it('returns the rejection of all hosts promptly at a node without the shard', async () => {
  for (const name of [first, second, third]) free.set(name, 5);
  expect(await everywhere(growing)).toEqual(['DISK_FULL']);
});
