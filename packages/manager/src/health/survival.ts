/** The failure tolerance for operators: writes and locks need a majority of the voters in every Raft group. */
import {
  groupLabel,
  majorityOf,
  marginOf,
  type PeerReport,
  replicaIn,
  type VoterSet,
  weakestOf,
} from '../replication/fault-tolerance.ts';
import type { NodeInfo } from '../types.ts';

/** The effect of losing one datacenter. */
export interface DatacenterSurvival {
  readonly name: string;
  /** Its voters. */
  readonly voters: readonly string[];
  /** Whether writes continue without this datacenter. */
  readonly isSpare: boolean;
}

/** The failures that the cluster can currently tolerate and still accept writes and grant locks, in every Raft group. */
export interface Survival {
  /** How many more voters may fail. A voter counts only if it is reachable and has its data and its vote. Negative: that many must return before writes resume. */
  readonly nodes: number;
  /** Sorted by name. Empty if no voter has a datacenter. */
  readonly datacenters: readonly DatacenterSurvival[];
  /** How to improve the failure tolerance. Null if any single failure is tolerated. */
  readonly advice: string | null;
}

interface Voter {
  readonly id: string;
  /** `''`: not known. */
  readonly datacenter: string;
  /** `down`: not reachable. `wiped`: it runs on an empty or outdated data directory. */
  readonly state: 'up' | 'down' | 'wiped';
}

/** The voters of the data group, by their reports. */
export function votersOf(
  { group, voters, available }: VoterSet,
  reports: ReadonlyMap<string, PeerReport>,
  nodes: readonly NodeInfo[] = [],
): readonly Voter[] {
  const stateOf = (id: string): string | undefined => replicaIn(reports.get(id), group)?.state;
  // A leader readmits a voter that has lost its data. And before the bootstrap, no voter has any.
  const mayBeLost =
    !available
      .map((id) => reports.get(id))
      .some((report) => typeof report === 'object' && report.hasLeader) &&
    voters.some((id) => (stateOf(id) ?? 'none') !== 'none');
  return voters.map((id) => {
    const isWiped = mayBeLost && (stateOf(id) === 'wiped' || stateOf(id) === 'none');
    const datacenter = nodes.find((node) => node.id === id)?.datacenter ?? '';
    return { id, datacenter, state: isWiped ? 'wiped' : reports.has(id) ? 'up' : 'down' };
  });
}

/**
 * @param voters those of the data group.
 * @param gossipProblem why this node cannot join the others; null if nothing is known.
 * @param isInMemory this node has no data directory.
 */
export function survivalOf(
  voters: readonly Voter[],
  sets: readonly [VoterSet, ...VoterSet[]],
  gossipProblem: string | null = null,
  isInMemory = false,
): Survival {
  const names = [...new Set(voters.map(({ datacenter }) => datacenter))].filter((name) => name !== '');
  const datacenters = names.toSorted().map((name) => {
    const own = voters.filter(({ datacenter }) => datacenter === name).map(({ id }) => id);
    return { name, voters: own, isSpare: sets.every((set) => marginOf(set, own) >= 0) };
  });
  const weakest = weakestOf(sets);
  const advice =
    repairAdvice(voters, weakest, gossipProblem, isInMemory) ?? growthAdvice(voters, weakest, datacenters);
  return { nodes: marginOf(weakest), datacenters, advice };
}

const restartAll = 'stop all nodes and start them again, which discards the data.';

/** Null unless so many voters have lost their data that the rest can never elect a leader, which alone could readmit them. */
export function recoveryAdvice(
  voters: readonly Pick<Voter, 'id' | 'state'>[],
  isInMemory: boolean,
): string | null {
  const ids = voters.map(({ id }) => id);
  const wiped = voters.filter(({ state }) => state === 'wiped').map(({ id }) => id);
  if (wiped.length === 0 || ids.length - wiped.length >= majorityOf({ voters: ids })) return null;
  if (isInMemory)
    return `The in-memory Raft logs of ${wiped.join(', ')} were lost in a restart, and the quorum with them. A cluster that was never used starts over once every member responds, unless one has \`bootstrap: "never"\`. Otherwise ${restartAll} Set \`dataDir\` to prevent this.`;
  return `The data directories of ${wiped.join(', ')} are empty or outdated, so the quorum is lost and waiting does not help. Restart them on their latest data directories, or stop all nodes and run \`cluster recover\`.`;
}

function repairAdvice(
  voters: readonly Voter[],
  weakest: VoterSet,
  gossipProblem: string | null,
  isInMemory: boolean,
): string | null {
  if (voters.length === 0) return 'This node does not know the voters yet.';
  const recovery = recoveryAdvice(voters, isInMemory);
  if (recovery !== null) return recovery;
  const down = voters.filter(({ state }) => state === 'down').map(({ id }) => id);
  if (down.length > 0) {
    // Only a majority can remove a voter.
    if (marginOf(weakest) >= 0)
      return `Restart ${down.join(', ')}, or remove the nodes that will not return.`;
    const cause =
      gossipProblem ??
      `Check the network, and restart them if they are down. If they are lost for good, ${isInMemory ? restartAll : 'run `cluster recover`.'}`;
    return `This node cannot reach ${down.join(', ')}. ${cause}`;
  }
  const unable = [...new Set([...voters.map(({ id }) => id), ...weakest.voters])].filter(
    (id) => !weakest.available.includes(id),
  );
  if (unable.length === 0) return null;
  return `${unable.join(', ')} cannot vote in ${groupLabel(weakest.group)} yet. Wait until all voters are ready.`;
}

function growthAdvice(
  voters: readonly Voter[],
  weakest: VoterSet,
  datacenters: readonly DatacenterSurvival[],
): string | null {
  if (marginOf(weakest) < 1) return 'Add voters: three tolerate the failure of one.';
  const largest = Math.max(0, ...datacenters.map((one) => one.voters.length));
  if (datacenters.length < 2 || datacenters.every(({ isSpare }) => isSpare)) return null;
  // Without the largest datacenter, the remaining voters must be a majority.
  const missing = Math.max(1, 2 * largest - voters.length + 1);
  const where = datacenters.length === 2 ? 'a third datacenter' : 'the other datacenters';
  const lost = datacenters.flatMap(({ name, isSpare }) => (isSpare ? [] : [name])).join(' or ');
  const more = missing === 1 ? `a ${ordinal(voters.length + 1)} voter` : `${missing} more voters`;
  return `Writes stop if ${lost} fails. Add ${more} in ${where}.`;
}

const ordinals: Readonly<Record<number, string>> = {
  3: 'third',
  4: 'fourth',
  5: 'fifth',
  6: 'sixth',
  7: 'seventh',
};
const ordinal = (count: number): string => ordinals[count] ?? `${count}th`;
