/** Takes a cluster with placed shards through growth, a lost node, a crash in a move, a drain, a rolling restart and a restore. */
import { readdirSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { ClusterStatus } from '@cluster/manager';
import { expect, onTestFinished, vi } from 'vitest';
import { command, installExample, LevelCluster, voters } from '../leveldb/cluster.ts';
import { Bank, type Engine } from './bank.ts';

export interface Size {
  readonly shardCount: number;
  readonly shardBytes: number;
  readonly replaceAfterMs: number;
}

const nodeIds = [...voters, 'n4', 'n5', 'n6'];
const replicas = 3;
const patience = { timeout: 1_500_000, interval: 1000 };
/** The Raft logs are short, so every move needs a snapshot, and the databases take most of the space, as in a large cluster. */
const raft = {
  heartbeatMs: 500,
  electionTimeoutMinMs: 3000,
  electionTimeoutMaxMs: 6000,
  snapshotEntries: 32,
  logTailEntries: 8,
  wal: { segmentBytes: 524_288, growthBytes: 262_144 },
};

export interface Outcome {
  /** The size of the largest data directory of six nodes, relative to that of three. */
  readonly diskRatio: number;
  /** The errors of transfers during the growth and the drain, in which no node fails. */
  readonly moveErrors: readonly string[];
}

export async function runLifecycle(
  engine: Engine,
  { shardCount, shardBytes, replaceAfterMs }: Size,
): Promise<Outcome> {
  const project = await installExample(new URL('node.mjs', import.meta.url), nodeIds);
  onTestFinished(() => project.remove());
  const shards = { count: shardCount, replicas, replaceAfterMs };
  const settings = { engine, shards, raft, queryTimeoutMs: 120_000, stallToleranceMs: 3000 };
  const cluster = await LevelCluster.form(project, settings, nodeIds);
  const bank = new Bank(cluster, await cluster.connect(), engine, shardCount);
  const settled = (hosts = cluster.running): Promise<void> =>
    vi.waitFor(() => expectSettled(cluster, hosts, shardCount), patience);
  const largest = (): number => Math.max(...cluster.running.map((id) => bytesIn(cluster.path(id))));
  const step = async (
    name: string,
    work: () => Promise<unknown>,
    through = cluster.running,
  ): Promise<string[]> => {
    const [before, startMs] = [bank.acknowledged.size, performance.now()];
    const errors = await bank.during(through, () => work().then(() => settled()));
    const [count, seconds] = [
      bank.acknowledged.size - before,
      Math.round((performance.now() - startMs) / 1000),
    ];
    console.log(
      `${engine}, ${name}: ${seconds} s, ${count} transfers, ${errors.length} failed, ${largest()} bytes`,
      ...errors.slice(0, 1),
    );
    expect(count).toBeGreaterThan(0);
    await bank.verifyLedgers();
    return errors;
  };

  await bank.fill(shardBytes);
  await step('three nodes', async () => undefined);
  const ofThree = largest();
  expect(ofThree).toBeGreaterThan(0.9 * shardCount * shardBytes);
  const ofGrowth = await step('six nodes', () =>
    Promise.all(nodeIds.slice(3).map((id) => cluster.start(id))),
  );
  const diskRatio = largest() / ofThree;

  await destroy(cluster, ['n2']);
  await step('a lost node, and a crash in its repair', async () => {
    const survivors = cluster.running;
    for (const id of survivors) await cluster.call(id, 'arm');
    await cluster.start(await cluster.crashed(survivors, { phase: 'install', afterRecords: 0 }));
    await settled();
    await cluster.call('n3', 'remove', 'n2');
  });

  const remaining = nodeIds.slice(2);
  const drain = async (): Promise<void> => {
    await cluster.call('n3', 'remove', 'n1');
    await settled(remaining);
    await destroy(cluster, ['n1']);
  };
  const ofDrain = await step('drain', drain, remaining);
  await step('rolling restart', () => restartAll(cluster));

  const [file, inBackup] = [cluster.path('backup'), new Set(bank.acknowledged)];
  const backUp = (): Promise<string> => command(project, 'backup', cluster.path('n4'), file);
  // Only transactions keep a backup from falling between a debit and its credit.
  await (engine === 'SQLite' ? step('backup', backUp) : backUp());
  await destroy(cluster, cluster.running);
  bank.acknowledged = inBackup;
  const hosts = nodeIds.slice(0, 5);
  for (const id of hosts)
    await command(project, 'restore', file, cluster.path(id), '--id', id, '--hosts', hosts.join());
  await Promise.all(hosts.map((id) => cluster.start(id)));
  await settled();
  await step('restore onto five hosts', () => bank.verifyDocuments());
  return { diskRatio, moveErrors: [...ofGrowth, ...ofDrain] };
}

/** Each shard has its voters, they are spread evenly, and no host has the directory of another shard. */
async function expectSettled(
  cluster: LevelCluster,
  hosts: readonly string[],
  shardCount: number,
): Promise<void> {
  const stored = hosts.map((id) =>
    readdirSync(cluster.path(id))
      .filter((name) => name.startsWith('shard-'))
      .toSorted(),
  );
  const counts = stored.map(({ length }) => length);
  expect(stored.flat()).toHaveLength(replicas * shardCount);
  expect(counts.filter((count) => count > Math.min(...counts) + 1)).toEqual([]);
  const { shards = [], survives } = await cluster.call<ClusterStatus>(hosts[0] as string, 'status');
  const hostedBy = (id: string): string[] =>
    shards
      .filter((shard) => shard.hosts.some((host) => host.id === id && host.state === 'voting'))
      .map(({ name }) => name)
      .toSorted();
  expect(hosts.map(hostedBy)).toEqual(stored);
  expect(shards.filter((shard) => shard.hosts.length !== replicas || shard.leaderId === null)).toEqual([]);
  expect(survives?.nodes).toBe(1);
  for (const id of hosts)
    expect(await cluster.call(id, 'health')).toMatchObject({ ready: true, reasons: [] });
}

async function restartAll(cluster: LevelCluster): Promise<void> {
  const restarted: string[] = [];
  await cluster.manager.restartRunning(await cluster.manager.dataFolderAt(cluster.path('n3')), {
    soakMs: 0,
    onProgress: () => undefined,
    restart: async (id) => {
      await cluster.kill([id], 'SIGTERM');
      await cluster.start(id);
      restarted.push(id);
    },
  });
  expect(restarted.toSorted()).toEqual(cluster.running.toSorted());
}

async function destroy(cluster: LevelCluster, ids: readonly string[]): Promise<void> {
  await cluster.kill(ids);
  for (const id of ids) rmSync(cluster.path(id), { recursive: true });
}

/** The node may delete files meanwhile. */
const bytesIn = (directory: string): number =>
  readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .map((name) => 512 * (statSync(join(directory, name), { throwIfNoEntry: false })?.blocks ?? 0))
    .reduce((sum, bytes) => sum + bytes, 0);
