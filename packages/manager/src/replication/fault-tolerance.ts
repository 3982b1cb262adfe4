/** Fault tolerance over all Raft groups. `survives()`, `status()`, leave, `removeNode` and rolling restart all compute it here. */
import type { VoterReport } from '../messaging/control-schemas.ts';
import { dataGroup } from './durable-state.ts';

/** A set of voters of which a Raft group needs a majority. A group has two during a joint configuration. */
export interface VoterSet {
  /** `data`, `shard <n>`, `records` (the control store) or `quorum`. */
  readonly group: string;
  readonly voters: readonly string[];
  /** The voters that are reachable, and have their data and their vote. */
  readonly available: readonly string[];
}

/** A peer's latest report. `unknown`: it runs a release that sends none, and is assumed to be healthy. */
export type PeerReport = VoterReport | 'unknown';

export const dataGroupName = 'data';

/** The name of the data group or a shard in reports. */
export const groupName = (group: number): string => (group === dataGroup ? dataGroupName : `shard ${group}`);

/** A group of a report, as messages name it. */
export const groupLabel = (name: string): string =>
  name === 'records' ? 'the control store' : `Raft group ${name}`;

export const majorityOf = ({ voters }: Pick<VoterSet, 'voters'>): number => Math.floor(voters.length / 2) + 1;

/** How many more voters may fail once these nodes have stopped. Negative: that many are missing for a quorum. */
export const marginOf = (set: VoterSet, without: readonly string[] = []): number =>
  set.available.filter((id) => !without.includes(id)).length - majorityOf(set);

/** The first of the sets with the smallest margin once these nodes have stopped. */
export const weakestOf = (
  sets: readonly [VoterSet, ...VoterSet[]],
  without: readonly string[] = [],
): VoterSet =>
  sets.reduce((weakest, set) => (marginOf(set, without) < marginOf(weakest, without) ? set : weakest));

/** The replica of one group in a report. */
export const replicaIn = (
  report: PeerReport | undefined,
  group: string,
): VoterReport['replicas'][number] | undefined =>
  report === 'unknown' ? undefined : report?.replicas.find((replica) => replica.group === group);

/**
 * The voter sets of all groups, those of the data group first. A voter elects by the configuration in its own log, so while a change
 * spreads, every configuration that a voter still has is included.
 *
 * @param known the voters of the data group as far as this node knows. Only their reports are trusted to name configurations.
 * @param reports of the reachable nodes, this one included.
 */
export function voterSetsOf(
  known: readonly string[],
  reports: ReadonlyMap<string, PeerReport>,
): readonly [VoterSet, ...VoterSet[]] {
  const replicas = known.flatMap((nodeId) => {
    const report = reports.get(nodeId);
    return typeof report === 'object' ? report.replicas.map((replica) => ({ nodeId, ...replica })) : [];
  });
  const setOf = (group: string, voters: readonly string[]): VoterSet => ({
    group,
    voters,
    available: voters.filter(
      (id) => reports.get(id) === 'unknown' || replicaIn(reports.get(id), group)?.state === 'voting',
    ),
  });
  const setsOf = (group: string): readonly VoterSet[] => {
    const members = replicas.filter(
      (one) => one.group === group && ['voting', 'catchingUp', 'unverified'].includes(one.state),
    );
    const [newest] = members.toSorted((a, b) => b.index - a.index);
    const inEffect = members.filter(
      (one) => one === newest || (one.state === 'voting' && newest?.voters.includes(one.nodeId) === true),
    );
    const lists = inEffect
      .flatMap(({ voters, outgoing }) => [voters, outgoing])
      .filter(({ length }) => length > 0);
    const distinct = new Map(lists.map((voters) => [voters.toSorted().join(), voters]));
    return (distinct.size === 0 ? [known] : [...distinct.values()]).map((voters) => setOf(group, voters));
  };
  const groups = new Set([dataGroupName, ...replicas.map(({ group }) => group)]);
  return [...groups].flatMap(setsOf) as [VoterSet, ...VoterSet[]];
}
