// Real processes: nodes of 0.10 on the previous binding, with SQLite 3.53.0, are upgraded, and one statement has another result on each version.
import { cp, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  bundleWithSql,
  freePorts,
  historyHas,
  packagesOf,
  previousBinding,
  Remote,
  Supervisor,
} from '@cluster/programs';
import { restoreBackup } from '@cluster/raft/node';
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest';
import type { Calls } from './sqlite-upgrade-node.ts';

const released = 'ff97d8145';
const patiently = { timeout: 120_000, interval: 100 };
const supervisor = new Supervisor();
const programs = { old: '', current: '' };
let folder = '';

const ids = Array.from({ length: 30 }, (_, at) => at + 1);
const fill = `CREATE TABLE IF NOT EXISTS builds (id INTEGER PRIMARY KEY);
  CREATE TABLE IF NOT EXISTS files (id INTEGER PRIMARY KEY, build INTEGER);
  CREATE INDEX IF NOT EXISTS files_build ON files (build);
  DELETE FROM builds; DELETE FROM files; INSERT INTO builds VALUES ${ids.map((id) => `(${id})`).join()};
  INSERT INTO files (build) VALUES ${ids.map((id) => `(${id}), (${id}), (${id}), (${id}), (${id})`).join()}`;
const keepNewestTen = `DELETE FROM builds WHERE id IN (SELECT b.id FROM builds b
  WHERE EXISTS (SELECT 1 FROM files f WHERE f.build = b.id) ORDER BY b.id DESC LIMIT -1 OFFSET 10)`;
const [right, wrong] = [ids.slice(20), ids.slice(28)];

class Node {
  readonly id: string;
  readonly directory: string;
  readonly address: string;
  readonly #voters: readonly string[];
  #remote!: Remote;

  constructor(id: string, directory: string, voters: readonly string[], port: number) {
    [this.id, this.directory, this.#voters, this.address] = [id, directory, voters, `127.0.0.1:${port}`];
  }

  start(version: keyof typeof programs): Promise<unknown> {
    const config = { nodeId: this.id, directory: this.directory, voters: this.#voters, bind: this.address };
    this.#remote = new Remote(supervisor.startNode(this.id, [programs[version]], { config }));
    return this.#remote.call('addresses');
  }

  call<Name extends keyof Calls>(
    name: Name,
    ...[argument]: Parameters<Calls[Name]>
  ): Promise<Awaited<ReturnType<Calls[Name]>>> {
    return this.#remote.call(name, argument);
  }

  async stop(): Promise<void> {
    await this.call('stop');
    await this.#remote.kill();
  }

  async builds(): Promise<unknown[]> {
    return (await this.call('local', 'SELECT id FROM builds ORDER BY id')).flat();
  }

  async events(): Promise<string> {
    return (await this.call('history')).events.join('\n');
  }
}

async function oldCluster(...voters: readonly string[]): Promise<readonly Node[]> {
  const [directory, ports] = [await mkdtemp(join(folder, 'data-')), await freePorts(voters.length)];
  const nodes = voters.map((id, at) => new Node(id, join(directory, id), voters, ports[at] as number));
  await Promise.all(nodes.map((node) => node.start('old')));
  for (const node of nodes.slice(1)) await node.call('join', [(nodes[0] as Node).address]);
  return nodes;
}

async function upgrade(node: Node, ...others: readonly Node[]): Promise<void> {
  await node.stop();
  await node.start('current');
  await node.call(
    'join',
    others.map(({ address }) => address),
  );
}

const untilReady = (node: Node): Promise<unknown> => vi.waitUntil(() => node.call('isReady'), patiently);

const untilBuilds = (nodes: readonly Node[], expected: readonly (readonly number[])[]): Promise<void> =>
  vi.waitFor(
    async () => expect(await Promise.all(nodes.map((node) => node.builds()))).toEqual(expected),
    patiently,
  );

/** The periodic samples need five minutes to get past this table, so only the full comparison finds a difference. */
async function delaySamples(node: Node): Promise<void> {
  await node.call('query', 'CREATE TABLE archive (n); INSERT INTO archive VALUES (1)');
  for (let round = 0; round < 17; round++)
    await node.call('query', 'INSERT INTO archive SELECT n FROM archive');
}

/** Upgrades `b` only, and runs the statement that has another result there. */
async function diverge(a: Node, b: Node): Promise<void> {
  await a.call('query', fill);
  await untilBuilds([a, b], [ids, ids]);
  await upgrade(b, a);
  await a.call('query', keepNewestTen);
  await untilBuilds([a, b], [wrong, right]);
}

/** Both replicas report the divergence and become unready, and each keeps its rows. */
async function expectTie(a: Node, b: Node): Promise<void> {
  await vi.waitFor(async () => {
    for (const node of [a, b]) expect(await node.events()).toContain('CopyDiffers');
    expect([await a.call('isReady'), await b.call('isReady')]).toEqual([false, false]);
  }, patiently);
  expect([await a.builds(), await b.builds()]).toEqual([wrong, right]);
  for (const node of [a, b]) expect(await node.events()).not.toContain('ReplicaCorrupt');
}

describe.skipIf(!(await historyHas(released)))(
  `an upgrade from ${released} (skipped without the git history)`,
  { timeout: 400_000 },
  () => {
    beforeAll(async () => {
      folder = await mkdtemp(join(tmpdir(), 'sqlite-upgrade-'));
      const sources = { node: join(import.meta.dirname, 'sqlite-upgrade-node.ts') };
      const packages = await packagesOf(released, folder);
      const old = {
        outdir: join(folder, 'old'),
        packagesOf: { root: packages, importer: join(packages, 'cli') },
      };
      programs.old = (await bundleWithSql({ programs: sources, ...old }, previousBinding)).node;
      programs.current = (await bundleWithSql({ programs: sources, outdir: join(folder, 'current') })).node;
    }, 200_000);
    afterEach(() => supervisor.killAll());
    afterAll(() => rm(folder, { recursive: true, force: true }));

    it("ends with the majority's rows on every replica, and the statement is right afterwards", async () => {
      const nodes = await oldCluster('a', 'b', 'c');
      const [a, b, c] = nodes as [Node, Node, Node];
      await delaySamples(a);
      await a.call('query', fill);
      await upgrade(c, a, b);
      await untilReady(c);
      await vi.waitFor(async () => {
        expect(await c.call('engines')).toEqual(['a: SQLite 3.53.0', 'b: SQLite 3.53.0', 'c: SQLite 3.53.4']);
      }, patiently);

      await a.call('query', keepNewestTen);
      await untilBuilds(nodes, [wrong, wrong, right]);
      await upgrade(a, b, c);
      await untilReady(a);
      expect(await c.builds()).toEqual(right);
      await upgrade(b, a, c);
      await untilBuilds(nodes, [wrong, wrong, wrong]);
      expect(await c.events()).toMatch(
        /^ReplicaCorrupt.*the likely cause .* the upgrade to SQLite 3\.53\.4/m,
      );
      for (const node of [a, b]) expect(await node.events()).not.toContain('ReplicaCorrupt');

      for (const node of nodes) await untilReady(node);
      await c.call('query', fill);
      await c.call('query', keepNewestTen);
      await untilBuilds(nodes, [right, right, right]);
    });

    it('overwrites nothing when a sample finds no majority, and names the versions', async () => {
      const [a, b] = (await oldCluster('a', 'b')) as [Node, Node];
      await diverge(a, b);
      const versions = 'different engine versions (a: SQLite 3.53.0, b: SQLite 3.53.4)';
      await vi.waitFor(async () => expect(await b.events()).toContain(versions), patiently);
      await vi.waitUntil(async () => !(await b.call('isReady')), patiently);
      expect([await a.builds(), await b.builds()]).toEqual([wrong, right]);

      // If the next sample precedes the full comparison, that does not start: it could not find a majority either.
      await upgrade(a, b);
      await expectTie(a, b);
    });

    it('overwrites nothing when the full comparison finds no majority', async () => {
      const [a, b] = (await oldCluster('a', 'b')) as [Node, Node];
      await delaySamples(a);
      await diverge(a, b);
      await untilReady(b);
      expect([await a.events(), await b.events()]).toEqual(['', '']);

      await upgrade(a, b);
      await vi.waitFor(async () => {
        const histories = await Promise.all([a, b].map((node) => node.call('history')));
        expect(histories.flatMap(({ logged }) => logged)).toContain(
          'finished comparing all data of the replicas',
        );
      }, patiently);
      await expectTie(a, b);
    });

    it('restores an old backup with its rows, and replays old entries with their values', async () => {
      const [node] = (await oldCluster('a')) as [Node];
      await node.call('query', 'CREATE TABLE t (id INTEGER PRIMARY KEY, value, text TEXT, extra)');
      const numbers = [
        0,
        -1,
        2 ** 31 - 1,
        2 ** 31,
        -(2 ** 31) - 1,
        2 ** 53,
        0.1 + 0.2,
        1e-20,
        1e300,
        2n ** 62n,
      ];
      for (const value of [...numbers, '', 'é😀', null, Uint8Array.of(), Uint8Array.of(0, 255)])
        await node.call('queryWith', ['INSERT INTO t (value, text, extra) VALUES (?1, ?1, ?1 / 2)', value]);
      await node.call(
        'query',
        "INSERT INTO t VALUES (NULL, random(), datetime('now'), 'a' || char(0) || 'b')",
      );
      await expect(node.call('query', 'INSERT OR FAIL INTO t (id) VALUES (99), (1)')).rejects.toThrow(
        'UNIQUE',
      );
      await node.call('query', fill);
      await node.call('query', keepNewestTen);
      // 0.10 returns text only up to its first NUL character.
      const contents = `SELECT id, value, text, iif(typeof(extra) = 'text', NULL, extra), typeof(value), typeof(extra), hex(extra)
        FROM t ORDER BY id`;
      const expected = await node.call('query', contents);
      expect(expected.length).toBeGreaterThanOrEqual(16);
      await node.stop();
      // A backup leaves a snapshot, after which the entries would not be replayed.
      const [log, copy, backup] = [join(node.directory, 'log'), join(folder, 'log'), join(folder, 'backup')];
      await cp(log, copy, { recursive: true });
      await node.start('old');
      await untilReady(node);
      await node.call('backup', backup);
      await node.stop();

      await rm(node.directory, { recursive: true });
      await cp(copy, log, { recursive: true });
      await node.start('current');
      await untilReady(node);
      expect(await node.call('query', contents)).toEqual(expected);
      expect(await node.builds()).toEqual(right);
      await node.stop();

      await rm(node.directory, { recursive: true });
      await restoreBackup(backup, { dataDir: log, nodeId: 'a', voters: ['a'] });
      await node.start('current');
      await untilReady(node);
      expect(await node.call('query', contents)).toEqual(expected);
      expect(await node.builds()).toEqual(wrong);
    });
  },
);
