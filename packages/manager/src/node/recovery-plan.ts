/** Finds everything that a recovery from quorum loss can keep of stopped nodes, by the list in `durable-state.ts`. */
import { ClusterError } from '@cluster/core';
import { fileDisk } from '@cluster/core/node';
import { RecordsReplica } from '@cluster/leases';
import type { LogSeed } from '@cluster/raft';
import { type LogPlace, readSurvivingLog, survivingGroups } from '@cluster/raft/node';
import { managerError } from '../errors.ts';
import {
  catalogueSeedPlace,
  controlStoreSeed,
  mainGroup,
  keptSpans,
  raftGroups,
  recordKinds,
} from '../replication/durable-state.ts';
import {
  catalogueSeed,
  decodeStoredCatalogue,
  readCatalogueFile,
} from '../replication/catalogue/catalogue-file.ts';
import { type CatalogueRecord, noShards, type ShardInfo } from '../replication/catalogue/catalogue.ts';
import { databaseDirectoriesOf } from './database-directories.ts';

/** What `recoverLogs()` of `@cluster/raft/node` needs to recover a manager's cluster. */
export interface RecoveryPlan {
  /** The main group and the shards. */
  readonly logs: readonly LogPlace[];
  /** The new control store, if the old one has records to keep, and the catalogue of the shards. */
  readonly seeds: readonly LogSeed[];
  /** One sentence for each kind of state that the new cluster will lack. */
  readonly losses: readonly string[];
}

/**
 * Plans the recovery from the data directories of stopped voters. It changes none of them.
 *
 * @param shards the Raft groups of the shards to recover. Default: all that are found.
 * @throws ClusterError `RAFT_DATA_LOCKED`, `RAFT_LOG_DAMAGED`, `MANAGER_ARGUMENT_INVALID` if `shards` is just the shard count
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
  const recovered = [...new Set(shards ?? stored)];
  const configured = (await Promise.all(dataDirs.map(databaseDirectoriesOf))).flatMap((one) => [
    ...one.keys(),
  ]);
  const catalogue = await survivingCatalogue(dataDirs);
  if (shards?.length === 1 && shards[0] === catalogue.count)
    throw managerError(
      'MANAGER_ARGUMENT_INVALID',
      `The shards to recover are Raft group IDs, but ${catalogue.count} is the cluster's shard count.`,
      {
        advice: `Omit --shards to recover all shards. To recover only that group, and start the other shards empty, name it twice.`,
      },
    );
  const isRecovered = ({ group }: ShardInfo): boolean => recovered.includes(group);
  // The count decides where keys go, so a counted shard that is lost starts empty.
  const seed = catalogueSeed(
    catalogue.count === null
      ? {
          count: null,
          shards: catalogue.shards.filter(isRecovered),
          retired: catalogue.retired.filter(isRecovered),
        }
      : catalogue,
  );
  const omitted = [
    ...new Set([...stored, ...configured, ...catalogue.shards.map(({ group }) => group)]),
  ].filter((group) => group !== mainGroup && !recovered.includes(group));
  const { seeds, losses } = await planControlStore(dataDirs);
  return {
    logs: [raftGroups.data, ...recovered.map((groupId) => ({ groupId, folder }))],
    seeds: catalogue === noShards ? seeds : [...seeds, seed],
    losses: [
      ...omitted.map(
        (group) =>
          `Shard ${group} is not recovered, because ${stored.includes(group) ? 'it was not requested' : 'no data directory has its Raft log'}.${catalogue.count === null ? '' : ' It starts empty.'}`,
      ),
      ...losses,
    ],
  };
}

/** If no survivor has stored a confirmed catalogue, the settings of their last start count. */
async function survivingCatalogue(dataDirs: readonly string[]): Promise<CatalogueRecord> {
  const files = await Promise.all(dataDirs.map((dataDir) => readCatalogueFile(fileDisk(dataDir))));
  // A restored directory has only the seed until its first start.
  const seed = files.every((file) => file === null)
    ? await readSurvivingLog(dataDirs, catalogueSeedPlace)
    : null;
  const stored = [...files, seed?.commands[0]?.command].flatMap(
    (bytes) => decodeStoredCatalogue(bytes) ?? [],
  );
  return (stored.find(({ isConfirmed }) => isConfirmed) ?? stored[0])?.catalogue ?? noShards;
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
