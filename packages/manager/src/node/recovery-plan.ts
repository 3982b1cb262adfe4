/** Finds everything that a recovery from quorum loss can keep of stopped nodes, by the list in `durable-state.ts`. */
import { readFile, writeFile } from 'node:fs/promises';
import { join, relative, resolve } from 'node:path';
import { ClusterError } from '@cluster/core';
import { RecordsReplica } from '@cluster/leases';
import type { LogSeed } from '@cluster/raft';
import { type LogPlace, readSurvivingLog, survivingGroups } from '@cluster/raft/node';
import * as z from 'zod';
import { managerError } from '../errors.ts';
import {
  controlStoreSeed,
  mainGroup,
  keptSpans,
  raftGroups,
  recordKinds,
} from '../replication/durable-state.ts';

/** What `recoverLogs()` of `@cluster/raft/node` needs to recover a manager's cluster. */
export interface RecoveryPlan {
  /** The main group and the shards. */
  readonly logs: readonly LogPlace[];
  /** The new control store, if the old one has records to keep. */
  readonly seeds: readonly LogSeed[];
  /** One sentence for each kind of state that the new cluster will lack. */
  readonly losses: readonly string[];
}

const databasesFile = 'databases.json';
const databasesSchema = z.record(z.string(), z.string());

/**
 * Plans the recovery from the data directories of stopped voters. It changes none of them.
 *
 * @param shards the Raft groups of the shards to recover. Default: all that are found.
 * @throws ClusterError `RAFT_DATA_LOCKED`, `RAFT_LOG_DAMAGED`
 */
export async function planRecovery(
  dataDirs: readonly string[],
  shards?: readonly number[],
): Promise<RecoveryPlan> {
  const { folder } = raftGroups.shards;
  const stored = await survivingGroups(dataDirs, folder).catch((error: unknown): readonly number[] => {
    // An operator who names the shards may be leaving corrupt ones behind.
    if (shards === undefined) throw error;
    return [];
  });
  const recovered = shards ?? stored;
  const configured = (await Promise.all(dataDirs.map(databaseDirectoriesOf))).flatMap((one) => [
    ...one.keys(),
  ]);
  const omitted = [...new Set([...stored, ...configured])].filter(
    (group) => group !== mainGroup && !recovered.includes(group),
  );
  const { seeds, losses } = await planControlStore(dataDirs);
  return {
    logs: [raftGroups.data, ...recovered.map((groupId) => ({ groupId, folder }))],
    seeds,
    losses: [
      ...omitted.map(
        (group) =>
          `Shard ${group} is not recovered, because ${stored.includes(group) ? 'it was not requested' : 'no data directory has its Raft log'}.`,
      ),
      ...losses,
    ],
  };
}

async function planControlStore(dataDirs: readonly string[]): Promise<Omit<RecoveryPlan, 'logs'>> {
  const replica = new RecordsReplica();
  try {
    const log = await readSurvivingLog(dataDirs, raftGroups.controlStore);
    if (log?.snapshot && !replica.install(log.snapshot))
      throw managerError('MANAGER_LOG_FAILED', 'Its snapshot is not valid.');
    for (const { index, command } of log?.commands ?? []) replica.apply(index, command);
  } catch (error) {
    if (!ClusterError.is(error) || error.code === 'RAFT_DATA_LOCKED') throw error;
    const names = recordKinds.flatMap(({ fate, name }) => (fate === 'kept' ? name : [])).join(' and ');
    return {
      seeds: [],
      losses: [`The ${names} are not recovered, because the control store cannot be read: ${error.message}`],
    };
  }
  const losses = recordKinds.flatMap(({ fate, name, span }) => {
    const { entries } = replica.records.read([span]);
    if (fate !== 'lost' || entries.length === 0) return [];
    const details =
      span === 'tx/'
        ? entries.map(({ key, value }) => `${key.slice(span.length)} ${value}`).join(', ')
        : entries.length;
    return `Not recovered: ${name} (${details}).`;
  });
  const seed = controlStoreSeed(replica.records.read(keptSpans).entries);
  return { seeds: seed === null ? [] : [seed], losses };
}

/** Notes in a data directory where the databases of its Raft groups are. The paths are relative, so that a volume can move. */
export async function recordDatabaseDirectories(
  dataDir: string,
  directories: ReadonlyMap<number, string>,
): Promise<void> {
  const paths = [...directories].map(([group, directory]) => [group, relative(dataDir, directory)]);
  const [file, text] = [join(dataDir, databasesFile), `${JSON.stringify(Object.fromEntries(paths))}\n`];
  if ((await readFile(file, 'utf8').catch(() => '{}\n')) !== text)
    await writeFile(file, text, { mode: 0o600 });
}

/** The database directories of the node on this data directory, by Raft group. Release 0.4 did not record them. */
export async function databaseDirectoriesOf(dataDir: string): Promise<ReadonlyMap<number, string>> {
  try {
    const paths = databasesSchema.parse(JSON.parse(await readFile(join(dataDir, databasesFile), 'utf8')));
    return new Map(Object.entries(paths).map(([group, path]) => [Number(group), resolve(dataDir, path)]));
  } catch {
    return new Map();
  }
}
