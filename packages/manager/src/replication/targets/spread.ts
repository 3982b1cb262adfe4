/** Measures how well replicas are spread over failure domains and capacities. */

export interface Locality {
  readonly datacenter: string;
  readonly rack: string;
}

/** A node that can store replicas. */
export interface Site extends Locality {
  readonly id: string;
  readonly capacity: number;
}

/** How much one more replica adds to the {@link crowding} of the others. */
export function crowdingWith(others: readonly Locality[], one: Locality): number {
  let score = 0;
  for (const other of others)
    if (other.datacenter === one.datacenter) score += other.rack === one.rack ? 1001 : 1000;
  return score;
}

/** Lower is better. A pair in one datacenter outweighs all pairs in one rack. */
export const crowding = (voters: readonly Locality[]): number =>
  voters.reduce((score, one, i) => score + crowdingWith(voters.slice(0, i), one), 0);

/**
 * How much one more replica on a host adds to the imbalance, which is the sum of `replicas² / capacity` over all hosts. That sum is lowest
 * when the replicas are proportional to the capacities.
 */
export const imbalanceWith = (replicas: number, capacity: number): number => (2 * replicas + 1) / capacity;

/**
 * The first voters of each shard, sorted. The result does not depend on the order of the hosts or the groups. With fewer hosts than
 * `replicas`, every shard gets all of them.
 */
export function firstTargets(
  hosts: readonly (Pick<Site, 'id'> & Partial<Site>)[],
  groups: readonly number[],
  replicas: number,
): ReadonlyMap<number, readonly string[]> {
  const sites = hosts
    .map(({ id, datacenter = '', rack = '', capacity = 1 }) => ({ id, datacenter, rack, capacity, load: 0 }))
    .toSorted((a, b) => (a.id < b.id ? -1 : 1));
  const targets = new Map<number, readonly string[]>();
  for (const group of groups.toSorted((a, b) => a - b)) {
    const chosen: typeof sites = [];
    while (chosen.length < Math.min(replicas, sites.length)) {
      const best = sites
        .filter((site) => !chosen.includes(site))
        .reduce((a, b) => {
          const difference =
            crowdingWith(chosen, b) - crowdingWith(chosen, a) ||
            imbalanceWith(b.load, b.capacity) - imbalanceWith(a.load, a.capacity);
          return difference < 0 ? b : a;
        });
      best.load++;
      chosen.push(best);
    }
    targets.set(group, chosen.map(({ id }) => id).toSorted());
  }
  return targets;
}
