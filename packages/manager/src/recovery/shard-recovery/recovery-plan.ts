/** Decides from the nodes' reports whether a shard may be recovered, from what, and at which cost. */
import type { CallOptions, ClusterError } from '@cluster/core';
import { managerError } from '../../base/errors.ts';
import type { SurvivorReport } from '../../network/messaging/recovery-schemas.ts';
import { numberedShard } from '../../replication/catalogue/catalogue.ts';

/** Options of `planShardRecovery()` and `recoverShard()`. Pass the same to both. */
export interface ShardRecoveryOptions extends Pick<CallOptions, 'signal'> {
  /** Opens a backup of this cluster, such as `() => createReadStream(path)`. Default: the shard is recovered from a surviving replica. */
  readonly backup?: (() => AsyncIterable<Uint8Array>) | undefined;
  /** Considers only the survivors with this node ID or log ID. A node ID is required if the survivors have forked histories. */
  readonly from?: string | undefined;
  /** Starts the shard without data. It is refused while a reachable node has an intact replica of the current generation. Default: false. */
  readonly empty?: boolean | undefined;
  /** Restores `backup` although the shard has a quorum. A majority of its voters must be reachable, and no node is revoked. Default: false. */
  readonly overwrite?: boolean | undefined;
  /**
   * The index of an entry that ends the process, or never ends. It is applied as an error, so all writes in it fail. A reachable replica
   * must be stopped at it. The shard may have a quorum.
   */
  readonly skipEntry?: number | undefined;
}

/** A surviving replica, which may have been set aside. */
export interface ShardSurvivor {
  readonly nodeId: string;
  /** Its log ID. */
  readonly log: string;
  readonly lastIndex: number;
  readonly lastTerm: number;
}

/** What `recoverShard()` will do. */
export interface ShardRecoveryPlan {
  readonly group: number;
  /** The generation that is replaced. */
  readonly generation: number;
  /** The log ID of that generation. */
  readonly log: string;
  /** Later writes are lost, even if they were acknowledged. `nodeId` gets the first new replica. */
  readonly source:
    | (ShardSurvivor & { readonly type: 'survivor' })
    | {
        readonly type: 'backup';
        readonly nodeId: string;
        readonly lastIndex: number;
        readonly timeMs: number | null;
      }
    | { readonly type: 'empty'; readonly nodeId: string; readonly lastIndex: 0; readonly timeMs: null };
  /** Only if the shard has a quorum: its voters, of which a majority must stop. */
  readonly stops?: readonly string[];
  /** Only with `skipEntry`. */
  readonly skip?: {
    readonly index: number;
    /** The nodes that have applied the entry. If there is one, the shard is recovered from it, and nothing is skipped. */
    readonly appliedOn: readonly string[];
    /** The nodes that are applying it. The recovery then only holds the replicas: restart these nodes in turn, and repeat it. */
    readonly runningOn: readonly string[];
  };
  /** The most advanced first. */
  readonly survivors: readonly ShardSurvivor[];
  /** The unreachable nodes that may have a replica. Their certificates are revoked. Make sure that they have stopped. */
  readonly revokes: readonly string[];
  /** The other Raft groups that have no quorum without those nodes. */
  readonly withoutQuorum: readonly string[];
  /** The IDs of unfinished transactions that may involve the shard. They may end up in only some of their shards. */
  readonly inDoubt: readonly string[];
}

/** By node. */
export type SurvivorReports = ReadonlyMap<string, SurvivorReport>;
type Survivor = ShardSurvivor & SurvivorReport['replicas'][number];

/** The `lastTerm` of a fork that was set aside. No entry has it, so it marks the replica in a report, and ranks it last. */
export const forkTerm = 0;

export const refusal = (group: number, reason: string, advice: string): ClusterError =>
  managerError('MANAGER_RECOVERY_REFUSED', `Cannot recover ${numberedShard(group).name}: ${reason}.`, {
    advice,
  });

/** @throws ClusterError `MANAGER_RECOVERY_REFUSED` */
export function checkChoices(
  group: number,
  { backup, empty, from, overwrite, skipEntry }: ShardRecoveryOptions,
): void {
  const [first, second] = [
    backup !== undefined && 'a backup',
    from !== undefined && 'a survivor',
    empty === true && 'an empty start',
  ].filter((source) => source !== false);
  if (second !== undefined)
    throw refusal(group, `both ${first} and ${second} are given`, 'Choose one of them.');
  if (skipEntry !== undefined && (backup !== undefined || empty === true))
    throw refusal(group, `both ${first} and an entry to skip are given`, 'Choose one of them.');
  if (overwrite === true && backup === undefined)
    throw refusal(group, '`overwrite` is given without a backup', 'Pass `backup` (`--backup`) too.');
}

/** @throws ClusterError `MANAGER_RECOVERY_REFUSED` */
export function checkNoSurvivor(group: number, survivors: readonly Survivor[], log: string): void {
  const current = survivors.filter((one) => one.log === log);
  if (current.length > 0)
    throw refusal(
      group,
      `an empty start would discard the intact replica on ${listOf(current)}`,
      'Omit `empty` (`--empty`) to recover from it.',
    );
}

/** Within a log, they are ordered as in an election (Raft thesis 3.6.1). Of two other generations, the later one has higher indexes. */
export function survivorsIn(reports: SurvivorReports, current: string): readonly Survivor[] {
  const all = [...reports].flatMap(([nodeId, { replicas }]) =>
    replicas.flatMap(({ log, ...replica }) =>
      log === null || replica.isCorrupt ? [] : { ...replica, log, nodeId },
    ),
  );
  const rankOf = ({ log }: Survivor): number =>
    log === current
      ? Number.MAX_SAFE_INTEGER
      : Math.max(...all.map((one) => (one.log === log ? one.lastIndex : 0)));
  return all.toSorted(
    (a, b) =>
      rankOf(b) - rankOf(a) ||
      b.lastTerm - a.lastTerm ||
      b.lastIndex - a.lastIndex ||
      Number(a.nodeId > b.nodeId) - Number(a.nodeId < b.nodeId),
  );
}

/**
 * @param runningForks the nodes whose replica is a fork that has not been set aside yet.
 * @throws ClusterError `MANAGER_RECOVERY_REFUSED`
 */
export function bestSurvivor(
  group: number,
  survivors: readonly Survivor[],
  from: string | undefined,
  runningForks: readonly string[] = [],
): Survivor {
  const candidates = survivors.filter(
    ({ nodeId, log }) => from === undefined || from === nodeId || from === log,
  );
  const [best] = candidates;
  if (best === undefined) throw noSurvivor(group, from);
  const isFork = ({ directory, lastIndex, lastTerm, nodeId }: Survivor): boolean =>
    directory === null ? runningForks.includes(nodeId) : lastTerm === forkTerm && lastIndex > 0;
  const rivals = candidates.filter(({ log }) => log === best.log);
  const [forks, originals] = [rivals.filter(isFork), rivals.filter((one) => !isFork(one))];
  if (forks.length === 0 || originals.length === 0) return best;
  throw refusal(
    group,
    `its history has forked, with the fork on ${listOf(forks)}, and replicas that are not known to belong to it on ${listOf(originals)}`,
    'Each may have acknowledged writes that the other lacks. Pass `from` (`--from`) with a node that has only the history to continue.',
  );
}

const listOf = (survivors: readonly Survivor[]): string =>
  survivors
    .map(
      ({ directory, lastIndex, nodeId }) =>
        `${nodeId} (up to entry ${lastIndex}${directory === null ? '' : ` in ${directory}`})`,
    )
    .join(', ');

function noSurvivor(group: number, from: string | undefined): ClusterError {
  return refusal(
    group,
    from === undefined
      ? 'no reachable node has an intact replica'
      : `no intact replica has the node ID or log ID ${from}`,
    'Start a node that has one, or recover the shard from a backup. If neither is left, pass `empty` (`--empty`).',
  );
}

export const isMajority = (voters: readonly string[], isCounted: (id: string) => boolean): boolean =>
  2 * voters.filter(isCounted).length > voters.length;

/** A majority that is between two leaders counts too. */
export function hasQuorum(reports: SurvivorReports, log: string): boolean {
  const running = survivorsIn(reports, log).filter((one) => one.log === log && one.directory === null);
  const has = (id: string): SurvivorReport['has'] | undefined =>
    running.some(({ nodeId }) => nodeId === id) ? reports.get(id)?.has : undefined;
  return (
    running.some(({ nodeId }) => has(nodeId) === 'quorum') ||
    isMajority(running[0]?.voters ?? [], (id) => has(id) === 'vote')
  );
}

/** What determines the writes that are lost. The log of a shard that is stuck at an entry keeps growing, so its end is not part of a skip. */
export const premisesOf = ({ generation, log, skip, source, stops }: ShardRecoveryPlan): string =>
  skip !== undefined
    ? JSON.stringify([generation, log, 'skip', skip.index, skip.appliedOn.length > 0])
    : JSON.stringify([
        generation,
        log,
        source.lastIndex,
        source.type === 'survivor' ? [source.log, source.lastTerm] : source.timeMs,
        ...(source.type === 'empty' ? ['empty'] : []),
        ...(stops === undefined ? [] : ['has a quorum']),
      ]);

/** Whether the current plan loses and revokes no more than the confirmed one. */
export function isCoveredBy(current: ShardRecoveryPlan, confirmed: ShardRecoveryPlan): boolean {
  return (
    premisesOf(current) === premisesOf(confirmed) &&
    current.revokes.every((id) => confirmed.revokes.includes(id)) &&
    current.withoutQuorum.every((name) => confirmed.withoutQuorum.includes(name))
  );
}
