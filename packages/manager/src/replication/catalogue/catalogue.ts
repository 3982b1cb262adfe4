/** The catalogue: the shards that a cluster has. A node's `shards` setting only says which of them it can run. */
import type { Deadline } from '../../deadline.ts';

/** A shard of the cluster. */
export interface ShardInfo {
  /** The ID of its Raft group. */
  readonly group: number;
  /** The name of its database, in transactions and permissions. */
  readonly name: string;
}

export interface Catalogue {
  /** Null if the shards are given as an array. A count never changes. */
  readonly count: number | null;
  /** Sorted by group, without the main database and the retired shards. */
  readonly shards: readonly ShardInfo[];
}

/** The catalogue as the members store it. */
export interface CatalogueRecord extends Catalogue {
  /** The shards that every voter's list omits. Their files stay. */
  readonly retired: readonly ShardInfo[];
}

/** The cluster's catalogue at a node in any role. */
export interface CatalogueSource {
  /** The last one that the cluster has confirmed. Unless it has a count, it may be outdated. */
  readonly known: Catalogue | null;
  /** @throws ClusterError `MANAGER_NO_LEADER` at the deadline, `MANAGER_SHARDS_MISMATCH`, `MANAGER_ABORTED`, `MANAGER_STOPPED` */
  get(deadline: Deadline): Promise<Catalogue>;
}

/** The manager uses the smaller IDs for its own Raft groups. */
export const firstShardGroup = 3;
export const lastShardGroup = 65_535;
export const noShards: CatalogueRecord = { count: null, shards: [], retired: [] };

/** A counted shard, or one whose name is not known. */
export const numberedShard = (group: number): ShardInfo => ({ group, name: `shard-${group}` });

/** The shards of `shards: { count }`. */
export const countedShards = (count: number): ShardInfo[] =>
  Array.from({ length: count }, (_, at) => numberedShard(firstShardGroup + at));

export const countedRecord = (count: number): CatalogueRecord => ({
  count,
  shards: countedShards(count),
  retired: [],
});

export const shardIn = (shards: readonly ShardInfo[], group: number): ShardInfo | undefined =>
  shards.find((shard) => shard.group === group);

/** Those of `shards` whose group is not among `others`. */
export const shardsWithout = (
  shards: readonly ShardInfo[],
  others: readonly ShardInfo[],
): readonly ShardInfo[] => shards.filter(({ group }) => shardIn(others, group) === undefined);

export const allShardsOf = ({ shards, retired }: CatalogueRecord): readonly ShardInfo[] => [
  ...shards,
  ...retired,
];

const namedMax = 5;

/** For a message: `shards acme (group 3), bolt (group 4)`. */
export function describeShards(shards: readonly ShardInfo[]): string {
  const named = shards.slice(0, namedMax).map(({ group, name }) => `${name} (group ${group})`);
  const more = shards.length > namedMax ? ` and ${shards.length - namedMax} more` : '';
  return `${shards.length === 1 ? 'shard' : 'shards'} ${named.join(', ')}${more}`;
}
