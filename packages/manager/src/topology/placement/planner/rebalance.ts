/**
 * The optional moves. Each one lowers the crowding of its shard, or leaves that equal and lowers the imbalance. Neither measure depends on
 * sizes or load, so these moves end, and cannot form a cycle.
 */
import { crowdingWith } from '../../../replication/targets/spread.ts';
import {
  cheapest,
  costOfAdding,
  gainOfRemoving,
  isIdle,
  type Layout,
  type LoadedHost,
  type ShardView,
} from './layout.ts';

interface Swap {
  readonly shard: ShardView;
  readonly from: LoadedHost;
  readonly to: LoadedHost;
  /** How it changes the crowding of the shard: never upwards. */
  readonly crowding: number;
}

/** A rounding error is no improvement. */
const epsilon = 1e-9;
const imbalanceOf = ({ from, to }: Pick<Swap, 'from' | 'to'>): number =>
  costOfAdding(to) - gainOfRemoving(from);
const isImprovement = (swap: Swap): boolean => swap.crowding < 0 || imbalanceOf(swap) < -epsilon;
const reasonOf = ({ crowding }: Swap): 'spread' | 'balance' => (crowding < 0 ? 'spread' : 'balance');

function improvementsOf(layout: Layout, shard: ShardView, hosts: readonly LoadedHost[]): Swap[] {
  const voters = layout.hostsOf(shard.voters);
  const swaps: Swap[] = [];
  for (const from of voters.every(({ isUp }) => isUp) ? voters : []) {
    const others = voters.filter((host) => host !== from);
    const before = crowdingWith(others, from);
    for (const to of hosts) {
      const swap = { shard, from, to, crowding: crowdingWith(others, to) - before };
      if (swap.crowding <= 0 && isImprovement(swap) && !voters.includes(to)) swaps.push(swap);
    }
  }
  return swaps;
}

/** Among equal moves, the one that spares a leadership transfer comes first. */
const compare = (a: Swap, b: Swap): number =>
  a.crowding - b.crowding ||
  imbalanceOf(a) - imbalanceOf(b) ||
  Number(a.from.id === a.shard.leaderId) - Number(b.from.id === b.shard.leaderId);

/** @param shards those that are healthy and have no move. */
export function rebalance(layout: Layout, shards: ReadonlySet<ShardView>, isInMaintenance: boolean): void {
  const hosts = layout.hosts.filter(({ isUp, mustLeave }) => isUp && !mustLeave);
  const bySource = new Map<LoadedHost, Swap[]>(hosts.map((host) => [host, []]));
  for (const shard of shards)
    for (const swap of improvementsOf(layout, shard, hosts)) bySource.get(swap.from)?.push(swap);
  const isOpen = (swap: Swap): boolean => isImprovement(swap) && !layout.moves.has(swap.shard.group);
  const obstacleOf = ({ shard, to }: Swap): string | null =>
    isInMaintenance ? 'a backup or a rolling restart is in progress' : layout.obstacle(shard, to, true);

  const begin = (isWanted: (swap: Swap) => boolean): void => {
    const sources = new Set(hosts);
    for (let from; (from = cheapest(sources, (host) => [-gainOfRemoving(host)]));) {
      const swaps = isIdle(from) ? (bySource.get(from) ?? []) : [];
      let best: Swap | undefined;
      for (const swap of swaps) {
        if (!isIdle(swap.to) || (best !== undefined && compare(swap, best) >= 0)) continue;
        if (isWanted(swap) && isOpen(swap) && obstacleOf(swap) === null) best = swap;
      }
      if (best === undefined) sources.delete(from);
      else {
        const source = from.id;
        const voters = [...best.shard.voters.filter((id) => id !== source), best.to.id];
        layout.add(best.shard, { voters, from: from.id, to: best.to.id, reason: reasonOf(best) });
      }
    }
  };

  const perCapacity =
    hosts.reduce((sum, host) => sum + host.shards.size, 0) /
    hosts.reduce((sum, host) => sum + host.capacity, 0);
  const excessOf = (host: LoadedHost): number => host.shards.size - perCapacity * host.capacity;
  begin(({ crowding }) => crowding < 0);
  begin(({ from, to }) => excessOf(from) > epsilon && excessOf(to) < -epsilon);
  // A move between two hosts on the same side of their fair share may only be a detour around a busy host.
  if (layout.moves.size === 0) begin(() => true);

  // One shard for each host that should get more shows why it does not.
  const unexplained = new Set(hosts.filter(({ moves }) => moves === 0));
  for (const swaps of bySource.values())
    for (const swap of swaps) {
      if (!unexplained.has(swap.to) || !isOpen(swap) || layout.waits.has(swap.shard.group)) continue;
      const problem = obstacleOf(swap);
      unexplained.delete(swap.to);
      if (problem !== null) layout.waits.set(swap.shard.group, { reason: reasonOf(swap), problem });
    }
}
