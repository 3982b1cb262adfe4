/** The catalogue: the shards that a cluster has. A node's `shards` setting only says which of them it can run. */
import type { Deadline } from '../../base/deadline.ts';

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
  /** The number of replicas of each shard, which is then called placed. Absent: `'all'`. A number never changes. */
  readonly replicas?: number | undefined;
}

/** The catalogue as the members store it. */
export interface CatalogueRecord extends Catalogue {
  /** The shards that every voter's list omits. Their files stay. */
  readonly retired: readonly ShardInfo[];
  /** The log IDs of the placed shards. A backup has none, because a restored shard gets a new one. */
  readonly foundings?:
    | readonly { readonly group: number; readonly generation: number; readonly log: string }[]
    | undefined;
  /** The restored placed shards that have no log ID yet. The origin identifies the restore, and determines the start of that ID. */
  readonly origins?: readonly { readonly group: number; readonly origin: string }[] | undefined;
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
export const isShardGroup = (group: number): boolean => group >= firstShardGroup && group <= lastShardGroup;
export const noShards: CatalogueRecord = { count: null, shards: [], retired: [] };

/** A counted shard, or one whose name is not known. */
export const numberedShard = (group: number): ShardInfo => ({ group, name: `shard-${group}` });

/** Whether the name of a listed shard may only stand for an unknown one. A program may also have chosen it. */
export const mayBeUnnamed = ({ group, name }: ShardInfo): boolean => name === numberedShard(group).name;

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
