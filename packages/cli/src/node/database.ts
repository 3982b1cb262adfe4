/** What a node needs to be a database: a data directory with SQLite in it, and a port for its probes. */
import { join, resolve } from 'node:path';
import type { CountedShards, CreateOptions } from '@cluster/manager/node';
import { invalidSetting } from './usage.ts';

const dataDirDefault = 'cluster-data';

/** Where the commands look for a local node by default. */
export const localDataDir = (): string => process.env['CLUSTER_DATA_DIR'] ?? dataDirDefault;

/** An orchestrator may stop one node while another one is down. */
const leaveQuorumWaitMsDefault = 60_000;
/** Of several nodes on one machine, the first one gets it. */
const adminDefault = { bind: '127.0.0.1:7948', required: false };

/** The JSON schema of the `shards` setting. */
const shardsSchema = {
  type: 'integer',
  minimum: 1,
  maximum: 256,
  description:
    'The number of SQL shards beside the main database. It is the same on every node, and never changes.',
} as const;

/** Validates the `shards` setting. @returns null if there are no shards. */
function shardCountOf(shards: unknown, hasDatabase: boolean): number | null {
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

/** The JSON schemas of the command's settings for shards. */
export const shardSchemas = {
  shards: shardsSchema,
  shardReplicas: {
    enum: [3, 5, 'all'],
    description:
      'How many nodes store each shard. Default all. A number needs `voters.expect`, and never changes.',
  },
  shardReplaceAfterMs: {
    type: 'integer',
    minimum: 100,
    maximum: 604_800_000,
    description:
      'How long a host may be down before its replicas are rebuilt on other hosts. Default 300000.',
  },
  shardBalanceBy: {
    enum: ['size', 'count'],
    description: 'Whether the hosts are balanced by bytes, or by the number of replicas. Default size.',
  },
} as const;

/** Not validated yet: see `splitShards()`. */
export type ShardSettings = { readonly [Key in keyof typeof shardSchemas]?: unknown };
type Shards = Omit<CountedShards, 'open'>;

/** Validates the settings for shards, and separates them from the others. `shards` is null if there are none. */
export function splitShards<Given extends ShardSettings & Pick<CreateOptions, 'voters'>>(
  given: Given,
  hasDatabase: boolean,
): { readonly shards: Shards | null; readonly others: Omit<Given, keyof ShardSettings> } {
  const { shards, shardReplicas = 'all', shardReplaceAfterMs, shardBalanceBy, ...others } = given;
  const count = shardCountOf(shards, hasDatabase);
  const replicas = shardSchemas.shardReplicas.enum.find((one) =>
    [one, String(one)].includes(shardReplicas as string),
  );
  if (replicas === undefined)
    throw invalidSetting(
      `shardReplicas must be 3, 5 or all, but is ${JSON.stringify(shardReplicas)}.`,
      'Correct --replicas, CLUSTER_SHARD_REPLICAS or the config file.',
    );
  if (replicas !== 'all' && (count === null || !('expect' in Object(given.voters))))
    throw invalidSetting(
      `shardReplicas is ${replicas}, which needs shards and voters.expect.`,
      'Pass --shards and --voters-expect, or remove --replicas.',
    );
  const replaceAfterMs = shardReplaceAfterMs as number | undefined;
  const { minimum, maximum } = shardSchemas.shardReplaceAfterMs;
  if (
    replaceAfterMs !== undefined &&
    !(Number.isInteger(replaceAfterMs) && replaceAfterMs >= minimum && replaceAfterMs <= maximum)
  )
    throw invalidSetting(
      `shardReplaceAfterMs must be an integer from ${minimum} to ${maximum}, but is ${JSON.stringify(replaceAfterMs)}.`,
      'Correct CLUSTER_SHARD_REPLACE_AFTER_MS or the config file.',
    );
  const balanceBy = shardSchemas.shardBalanceBy.enum.find((one) => one === shardBalanceBy);
  if (balanceBy !== shardBalanceBy)
    throw invalidSetting(
      `shardBalanceBy must be size or count, but is ${JSON.stringify(shardBalanceBy)}.`,
      'Correct CLUSTER_SHARD_BALANCE_BY or the config file.',
    );
  return { shards: count === null ? null : { count, replicas, replaceAfterMs, balanceBy }, others };
}

export async function withDatabase(
  settings: CreateOptions,
  shards: Shards | null = null,
): Promise<CreateOptions> {
  const { dataDir = dataDirDefault, leaveQuorumWaitMs = leaveQuorumWaitMsDefault, admin } = settings;
  // Large sorts and VACUUM need temporary files, and /tmp may be read-only or in memory. SQLite reads this when it is loaded.
  process.env['SQLITE_TMPDIR'] ??= resolve(dataDir);
  const { sqlite } = await import('@cluster/sql');
  return {
    ...settings,
    ...(await votersOf({ ...settings, dataDir })),
    dataDir,
    leaveQuorumWaitMs,
    database: sqlite({ dir: join(dataDir, 'sql') }),
    ...(shards !== null && { shards: { ...shards, open: ({ dir }) => sqlite({ dir }) } }),
    admin: admin?.bind === undefined ? adminDefault : admin,
  };
}

/** All pods of a StatefulSet have the same list. One that is not in it waits for `cluster add`, and does not stay a gateway forever. */
async function votersOf(settings: CreateOptions): Promise<{ readonly voters?: readonly string[] }> {
  const { voters } = settings;
  if (voters === undefined || 'expect' in voters) return {};
  const { ClusterNetworkManager } = await import('@cluster/manager/node');
  const { nodeId } = settings.nodeId === undefined ? await ClusterNetworkManager.create(settings) : settings;
  return { voters: voters.includes(nodeId as string) ? voters : [] };
}
