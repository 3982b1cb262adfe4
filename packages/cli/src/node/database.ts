/** What a node needs to be a database: a data directory with SQLite in it, and a port for its probes. */
import { join, resolve } from 'node:path';
import { withStandardNames } from '@cluster/core/support';
import type { CreateOptions, ShardsSetting } from '@cluster/manager/node';
import { invalidSetting } from './usage.ts';

const dataDirDefault = 'cluster-data';

/** Where the commands look for a local node by default. */
export const localDataDir = (): string => process.env['CLUSTER_DATA_DIR'] ?? dataDirDefault;

/** An orchestrator may stop one node while another one is down. */
const leaveQuorumWaitMsDefault = 60_000;
/** Of several nodes on one machine, the first one gets it. */
const adminDefault = { bind: '127.0.0.1:7948', required: false };

/** The JSON schema of the `shards` setting. */
export const shardsSchema = {
  type: 'integer',
  minimum: 1,
  maximum: 256,
  description:
    'The number of SQL shards beside the main database. It is the same on every node, and never changes.',
} as const;

/** Validates the `shards` setting. @returns null if there are no shards. */
export function shardCountOf(shards: unknown, hasDatabase: boolean): number | null {
  // The manager's own form of "no shards".
  if (shards === undefined || (Array.isArray(shards) && shards.length === 0)) return null;
  const { minimum, maximum } = shardsSchema;
  if (typeof shards !== 'number' || !Number.isInteger(shards) || shards < minimum || shards > maximum)
    throw invalidSetting(
      `shards must be an integer from ${minimum} to ${maximum}, but is ${JSON.stringify(shards)}.`,
      'Correct --shards, CLUSTER_SHARDS or the config file. Omit the setting for a cluster without shards.',
    );
  if (!hasDatabase)
    throw invalidSetting(
      'shards is set, but the node has no database.',
      'Pass --database, or remove --shards.',
    );
  return shards;
}

export async function withDatabase(
  settings: CreateOptions,
  shardCount: number | null = null,
): Promise<CreateOptions<ShardsSetting>> {
  const {
    dataDir = dataDirDefault,
    leaveQuorumWaitMs = leaveQuorumWaitMsDefault,
    admin,
  } = withStandardNames(settings);
  // Large sorts and VACUUM need temporary files, and /tmp may be read-only or in memory. SQLite reads this when it is loaded.
  process.env['SQLITE_TMPDIR'] ??= resolve(dataDir);
  const { sqlite } = await import('@cluster/sql');
  return {
    ...settings,
    ...(await votersOf({ ...settings, dataDir })),
    dataDir,
    leaveQuorumWaitMs,
    database: sqlite({ dir: join(dataDir, 'sql') }),
    ...(shardCount !== null && { shards: { count: shardCount, open: ({ dir }) => sqlite({ dir }) } }),
    admin: admin?.bind === undefined ? adminDefault : admin,
  };
}

/** All pods of a StatefulSet have the same list. One that is not in it waits for `cluster add`, and does not stay a gateway forever. */
async function votersOf(settings: CreateOptions): Promise<Pick<CreateOptions, 'voters'>> {
  const { voters } = settings;
  if (voters === undefined || 'expect' in voters) return {};
  const { ClusterNetworkManager } = await import('@cluster/manager/node');
  const { nodeId } = settings.nodeId === undefined ? await ClusterNetworkManager.create(settings) : settings;
  return { voters: voters.includes(nodeId as string) ? voters : [] };
}
