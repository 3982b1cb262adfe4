/** Restores and recoveries of a placed cluster. They run on real files, which are copied from and to the simulated disks. */
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join, posix } from 'node:path';
import { Readable } from 'node:stream';
import { recoverLogs } from '@cluster/raft/node';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { planRecovery } from '../../../src/node/recovery-plan.ts';
import { restoreHost, type RestoreHostOptions } from '../../../src/node/restore-host.ts';
import { PlacedCluster } from '../../placed-cluster.ts';

const shards = { count: 2, replicas: 3 } as const;
const root = mkdtempSync(join(tmpdir(), 'placed-restore-'));
let directories = 0;
const newPath = (): string => join(root, String(directories++));
const nodes = (count: number): string[] => Array.from({ length: count }, (_, at) => `n${at + 1}`);
afterAll(() => rmSync(root, { recursive: true, force: true }));

function copyOut(cluster: PlacedCluster, name: string, to = newPath(), path = ''): string {
  const { names } = cluster.world.diskOf(name);
  mkdirSync(join(to, path));
  for (const child of names.list(path).map((one) => posix.join(path, one))) {
    const file = names.get(child);
    if (typeof file === 'object') writeFileSync(join(to, child), file.current.read(0, file.current.length));
    else copyOut(cluster, name, to, child);
  }
  return to;
}

function startOn(
  cluster: PlacedCluster,
  name: string,
  dataDir: string,
  bootstrap: 'auto' | 'never' = 'never',
): Promise<void> {
  for (const path of readdirSync(dataDir, { recursive: true, encoding: 'utf8' }))
    if (statSync(join(dataDir, path)).isFile())
      cluster.world.diskOf(name).writeFile(path, readFileSync(join(dataDir, path)));
  return cluster.start(name, { voters: { expect: 3 }, bootstrap, join: cluster.seeds(...nodes(5)) });
}

async function startGateway(cluster: PlacedCluster, name: string, voters: string[]): Promise<void> {
  cluster.shards = { count: shards.count };
  await cluster.start(name, { voters, join: cluster.seeds(...voters) });
  cluster.shards = shards;
}

async function expectValues(
  cluster: PlacedCluster,
  name: string,
  values: Readonly<Record<number, number>>,
): Promise<void> {
  for (const [group, value] of Object.entries(values)) {
    expect(await cluster.queryShard(name, Number(group), 'GET a', 40_000)).toBe(value);
    await cluster.queryShard(name, Number(group), 'ADD a 100');
    expect(await cluster.queryShard(name, Number(group), 'GET a')).toBe(value + 100);
  }
}

let backups: ReadonlyMap<string, Uint8Array>;
/** The directories of five stopped hosts. `stale` has missed the last write to shard 3. */
let stopped: { readonly directories: ReadonlyMap<string, string>; readonly stale: string };

beforeAll(async () => {
  const cluster = await PlacedCluster.started(5, shards);
  await cluster.world.settle(cluster.at('n1').backup('earlier'));
  for (const group of [0, 3, 4]) await cluster.queryShard('n1', group, `ADD a ${group + 1}`);
  await cluster.world.settle(cluster.at('n1').backup('file'));
  await cluster.world.settle(cluster.at('n1').backup('partial', { omit: [4] }));
  backups = cluster.backups;
  const [writer = '', stale = ''] = cluster.hostsOf(3);
  await cluster.world.pass(1000);
  cluster.world.crash(stale);
  await cluster.queryShard(writer, 3, 'ADD a 10');
  stopped = { directories: new Map(nodes(5).map((id) => [id, copyOut(cluster, id)])), stale };
}, 120_000);

async function restored(
  nodeId: string,
  options: Partial<RestoreHostOptions>,
  file = 'file',
): Promise<string> {
  const dataDir = newPath();
  await restoreHost(Readable.from([backups.get(file)]), { dataDir, nodeId, ...options });
  return dataDir;
}

describe('a restore', () => {
  it('of a partial backup starts the omitted shard empty, and only when told to', async () => {
    const hosts = nodes(3);
    for (const empty of [undefined, [3]])
      await expect(restored('n1', { hosts, empty }, 'partial')).rejects.toMatchObject({
        code: 'RAFT_BACKUP_PARTIAL',
      });
    const cluster = new PlacedCluster(shards);
    for (const id of hosts) await startOn(cluster, id, await restored(id, { hosts, empty: [4] }, 'partial'));
    await expectValues(cluster, 'n1', { 0: 1, 3: 4 });
    expect(await cluster.queryShard('n1', 4, 'COUNT', 40_000)).toBe(0);
    await cluster.queryShard('n1', 4, 'ADD a 7');
    expect(await cluster.queryShard('n2', 4, 'GET a')).toBe(7);
  });

  it('spreads the shards over more hosts, in any order, and waits for those that start late', async () => {
    const cluster = new PlacedCluster(shards);
    for (const id of nodes(3)) await startOn(cluster, id, await restored(id, { hosts: nodes(6) }));
    await expectValues(cluster, 'n1', { 0: 1, 3: 4 });
    expect(await cluster.queryShard('n1', 4, 'ADD a 1', 5000)).toMatch(/^MANAGER_/);
    expect(cluster.hostsOf(4)).toEqual([]);
    expect((await cluster.failing('n1'))['records']).toContain('restore the same backup');
    for (const id of nodes(6).slice(3))
      await startOn(cluster, id, await restored(id, { hosts: nodes(6).toReversed() }));
    await expectValues(cluster, 'n1', { 4: 5 });
    expect([cluster.hostsOf(3), cluster.hostsOf(4)]).toEqual([nodes(3), nodes(6).slice(3)]);
    await cluster.untilReady(...nodes(6));
  });

  it('without hosts puts all shards on the voters, and warns', async () => {
    const [cluster, warnings] = [new PlacedCluster(shards), [] as string[]];
    await startOn(
      cluster,
      'n1',
      await restored('n1', { voters: ['n1'], onWarning: (text) => warnings.push(text) }),
    );
    expect(warnings).toEqual([expect.stringContaining('1 of 3 replicas')]);
    await expectValues(cluster, 'n1', { 0: 1, 3: 4, 4: 5 });
  });

  it.each([
    ['backup', nodes(6), 'earlier'],
    ['list', nodes(7), 'file'],
  ])('serves nothing from a majority of a shard that got another %s', async (_, hosts, file) => {
    const cluster = new PlacedCluster(shards);
    for (const id of ['n1', 'n2']) await startOn(cluster, id, await restored(id, { hosts: nodes(6) }));
    for (const id of ['n4', 'n5']) await startOn(cluster, id, await restored(id, { hosts }, file));
    const stale = cluster.at('n5').query('GET a', { group: 4, consistency: 'stale', timeoutMs: 500 });
    expect((await cluster.outcome(stale)).code).toMatch(/^MANAGER_/);
    await expectValues(cluster, 'n1', { 3: 4 });
    expect(await cluster.queryShard('n1', 4, 'GET a', 8000)).toMatch(/^MANAGER_/);
    expect(await cluster.queryShard('n4', 4, 'ADD a 1', 2000)).toMatch(/^MANAGER_/);
    expect((await cluster.failing('n1'))['strangers']).toContain('log ID mismatch with n4, n5');
    for (const id of ['n4', 'n5']) {
      cluster.world.crash(id);
      cluster.wipe(id);
      await startOn(cluster, id, await restored(id, { hosts: nodes(6) }));
    }
    await expectValues(cluster, 'n1', { 4: 5 });
  });

  it('deletes the replica of a host that first starts after it was replaced', async () => {
    const cluster = new PlacedCluster({ ...shards, replaceAfterMs: 5000 });
    const start = async (id: string) => startOn(cluster, id, await restored(id, { hosts: nodes(4) }));
    const listed = async (group: number): Promise<string> => {
      const status = await cluster.world.settle(cluster.at('n1').status());
      const { hosts = [] } = status.shards?.find((one) => one.group === group) ?? {};
      return hosts
        .map(({ id }) => id)
        .toSorted()
        .join();
    };
    for (const id of nodes(3)) await start(id);
    await cluster.until('n3 replaces n4', async () => (await listed(4)) === 'n1,n2,n3', 90_000);
    await start('n4');
    await cluster.until('n4 has a share', async () => (await listed(3)).includes('n4'));
    await cluster.until('no orphan remains', async () => cluster.hostsOf(4).join() === (await listed(4)));
    await expectValues(cluster, 'n4', { 3: 4, 4: 5 });
  });

  it.each([
    ['is a voter again', nodes(6)],
    ['is not listed', nodes(7).filter((id) => id !== 'n3')],
  ])('serves a gateway although a former voter, which %s, starts on its old disk', async (_, hosts) => {
    const cluster = new PlacedCluster(shards);
    for (const id of hosts) if (id !== 'n3') await startOn(cluster, id, await restored(id, { hosts }));
    await expectValues(cluster, 'n1', { 4: 5 });
    await startGateway(cluster, 'n9', hosts.slice(0, 3));
    await startOn(cluster, 'n3', stopped.directories.get('n3') as string);
    await cluster.world.pass(5000);
    await expectValues(cluster, 'n9', { 4: 105 });
    expect(await cluster.failing('n9')).not.toHaveProperty('records');
  });

  it.each([
    // A gateway has no log of its own, so it may take a restored leader for that of its cluster.
    ['as the only voter', { voters: ['n3'] }, 'n2'],
    ['without a quorum', { hosts: ['n3', 'n4', 'n5'] }, 'n6'],
  ])('of one host %s takes no shard from the running cluster', async (_, options, writer) => {
    const cluster = await PlacedCluster.started(3, shards);
    await startGateway(cluster, 'n6', nodes(3));
    for (let write = 1; write <= 10; write++)
      expect(await cluster.queryShard('n6', 3, 'ADD a 1')).toBe(write);
    await cluster.world.settle(cluster.at('n1').backup('own'));
    cluster.world.crash('n3');
    cluster.wipe('n3');
    await cluster.world.pass(3000);
    const dataDir = newPath();
    await restoreHost(Readable.from([cluster.backups.get('own')]), { dataDir, nodeId: 'n3', ...options });
    await startOn(cluster, 'n3', dataDir);
    for (let write = 1; write <= 12; write++) {
      await cluster.world.pass(500);
      expect(await cluster.queryShard(write % 2 === 0 ? 'n1' : writer, 3, 'ADD w 1', 3000)).toBe(write);
    }
    cluster.world.crash('n3');
    expect(await cluster.queryShard('n2', 3, 'GET w')).toBe(12);
  });

  it.each([
    [{ hosts: nodes(2) }, 'needs 3 hosts, but the list has 2'],
    [{ hosts: ['n1', 'n2', 'n2'] }, 'include n2 twice'],
    [{ hosts: ['n1', 'n2', 'n 3'] }, 'not a valid node ID'],
    [{ hosts: nodes(4).slice(1) }, 'n1 is not one of the hosts'],
    [{ hosts: nodes(3), voters: ['n9'] }, 'n9 is not one of the hosts'],
    [{ hosts: nodes(64) }, '1 to 63 node IDs'],
  ])('refuses wrong lists, and leaves nothing: %#', async (options, message) => {
    const dataDir = newPath();
    await expect(restored('n1', { ...options, dataDir })).rejects.toThrow(message);
    expect([dataDir, `${dataDir}.restore.part`].filter(existsSync)).toEqual([]);
  });
});

describe('a recovery of the main group', () => {
  const sourceOf = (nodeId: string): string => stopped.directories.get(nodeId) as string;
  const others = (): string[] => nodes(5).filter((id) => id !== stopped.stale);

  async function recovered(nodeId: string, source = sourceOf(nodeId)): Promise<string> {
    const node = { dataDir: newPath(), nodeId, voters: [stopped.stale] };
    await recoverLogs([source], { ...(await planRecovery([source], undefined, node)), ...node });
    return node.dataDir;
  }

  it("keeps every host's shards, and does not serve the stale replica of the new voter", async () => {
    const [cluster, { stale }] = [new PlacedCluster(shards), stopped];
    await startOn(cluster, stale, await recovered(stale));
    await expectValues(cluster, stale, { 0: 1 });
    expect(await cluster.queryShard(stale, 3, 'GET a', 5000)).toMatch(/^MANAGER_/);
    for (const id of others()) await startOn(cluster, id, await recovered(id));
    await expectValues(cluster, stale, { 3: 14, 4: 5 });
    await cluster.untilReady(...nodes(5));
  });

  it('stops a host that knows a later generation of a shard than the new voter', async () => {
    const [cluster, { stale }, [host = '']] = [new PlacedCluster(shards), stopped, others()];
    const source = newPath();
    cpSync(sourceOf(host), source, { recursive: true });
    const file = join(source, '_cluster.shards');
    writeFileSync(file, readFileSync(file, 'utf8').replace(/"generation":\d+/, '"generation":9'));
    const lines: string[] = [];
    cluster.onLog = (_name, message, fields) => void lines.push(message + JSON.stringify(fields));
    await startOn(cluster, stale, await recovered(stale));
    await startOn(cluster, host, await recovered(host, source));
    await cluster.until('the host has failed', () => cluster.at(host).state.startsWith('fail'), 30_000);
    expect(lines.join()).toContain('knows generation 9 of shard-');
  });

  it('refuses what would form several clusters, or rewrite a shard', async () => {
    const [nodeId = ''] = others();
    await expect(planRecovery([sourceOf(nodeId)], undefined, { nodeId })).rejects.toThrow(
      'exactly one node in --voters',
    );
    await expect(planRecovery([sourceOf(nodeId)], [3, 4], { nodeId, voters: [nodeId] })).rejects.toThrow(
      'not recovered with its main group',
    );
    await expect(startOn(new PlacedCluster(shards), nodeId, await recovered(nodeId), 'auto')).rejects.toThrow(
      'must not bootstrap',
    );
  });
});
