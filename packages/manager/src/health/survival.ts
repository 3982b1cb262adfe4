/** Which losses the voters of the log survive: writes need a majority of all of them. */
import type { NodeState } from '../types.ts';

/** A place that can be lost as a whole. */
export interface DatacenterSurvival {
  readonly name: string;
  /** Its voters. */
  readonly voters: readonly string[];
  /** Whether writes go on without it. */
  readonly isSpare: boolean;
}

/** Which losses the cluster survives now, as far as its writes are concerned. */
export interface Survival {
  /** So many further voters may be lost, whichever they are. Below 0: so many have to come back before anything is written. */
  readonly nodes: number;
  /** By name. Empty where no voter says in which datacenter it is. */
  readonly datacenters: readonly DatacenterSurvival[];
  /** What would help; null: any single loss is survived. */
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
  const away = voters.filter((voter) => !isUp(voter)).map(({ id }) => id);
  // Only a majority can remove a voter.
  if (nodes < 0) return `Start ${away.join(', ')} again. If a majority never returns: cluster recover.`;
  if (away.length > 0) return `Start ${away.join(', ')} again, or remove what never returns.`;
  if (nodes < 1) return 'Add voters: three of them survive the loss of one.';
  const largest = Math.max(0, ...datacenters.map((one) => one.voters.length));
  if (datacenters.length < 2 || datacenters.every(({ isSpare }) => isSpare)) return null;
  // Without the largest datacenter, the others have to be more than half of all.
  const missing = Math.max(1, 2 * largest - voters.length + 1);
  const where = datacenters.length === 2 ? 'a third datacenter' : 'the other datacenters';
  const lost = datacenters.flatMap(({ name, isSpare }) => (isSpare ? [] : [name])).join(' or ');
  const more = missing === 1 ? `a ${ordinal(voters.length + 1)} voter` : `${missing} more voters`;
  return `Nothing is written without ${lost}. Add ${more} in ${where}.`;
}

const ordinals: Readonly<Record<number, string>> = {
  3: 'third',
  4: 'fourth',
  5: 'fifth',
  6: 'sixth',
  7: 'seventh',
};
const ordinal = (count: number): string => ordinals[count] ?? `${count}th`;
