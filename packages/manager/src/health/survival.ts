/** Failure tolerance: writes need a majority of the voters. */
import type { NodeState } from '../types.ts';

/** The effect of losing one datacenter. */
export interface DatacenterSurvival {
  readonly name: string;
  /** Its voters. */
  readonly voters: readonly string[];
  /** Whether writes continue without this datacenter. */
  readonly isSpare: boolean;
}

/** The failures that the cluster can currently tolerate and still accept writes. */
export interface Survival {
  /** How many more voters may fail. Negative: that many must return before writes resume. */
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
  readonly state: NodeState;
}

const isUp = ({ state }: Voter): boolean => state !== 'Dead' && state !== 'Left';

export function survivalOf(voters: readonly Voter[]): Survival {
  const majority = Math.floor(voters.length / 2) + 1;
  const up = voters.filter(isUp).length;
  const names = [...new Set(voters.map(({ datacenter }) => datacenter))].filter((name) => name !== '');
  const datacenters = names.toSorted().map((name) => {
    const own = voters.filter(({ datacenter }) => datacenter === name);
    return {
      name,
      voters: own.map(({ id }) => id),
      isSpare: up - own.filter(isUp).length >= majority,
    };
  });
  return { nodes: up - majority, datacenters, advice: adviceOn(voters, up - majority, datacenters) };
}

function adviceOn(
  voters: readonly Voter[],
  nodes: number,
  datacenters: readonly DatacenterSurvival[],
): string | null {
  if (voters.length === 0) return 'This node does not know the voters yet.';
  const down = voters.filter((voter) => !isUp(voter)).map(({ id }) => id);
  // Only a majority can remove a voter.
  if (nodes < 0)
    return `This node cannot reach ${down.join(', ')}. Check the network, and restart them if they are down.`;
  if (down.length > 0) return `Restart ${down.join(', ')}, or remove the nodes that will not return.`;
  if (nodes < 1) return 'Add voters: three tolerate the failure of one.';
  const largest = Math.max(0, ...datacenters.map((one) => one.voters.length));
  if (datacenters.length < 2 || datacenters.every(({ isSpare }) => isSpare)) return null;
  // Without the largest datacenter, the others have to be more than half of all.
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
