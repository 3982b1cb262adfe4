/** Decides which voter gets a shard from this node. Every shard counts the same, and the main group does not count. */
import type { LeaderReport } from '../../../network/messaging/control-schemas.ts';

/** With a difference of one, a transfer would only swap the roles of the two nodes. */
export const isWorthMoving = (fromLeads: number, toLeads: number): boolean => fromLeads - toLeads >= 2;

/**
 * The voter that leads the fewest shards, if this node leads more than the average; otherwise null.
 * @param stable the reports of the voters that have been fit for long enough, which may include this node.
 * @param successors the voters that may take the shard, best first. Their order breaks a tie.
 * @param isPlaced whether each shard has other voters. The average is then ignored, because a busier voter may share no shard that it leads.
 */
export function chooseRecipient(
  nodeId: string,
  stable: ReadonlyMap<string, LeaderReport>,
  successors: readonly string[],
  isPlaced = false,
): string | null {
  const all = [...stable]
    .filter(([id]) => id === nodeId || successors.includes(id))
    .toSorted(([a], [b]) => successors.indexOf(a) - successors.indexOf(b));
  const preferred = all.filter(([, { isPreferred }]) => isPreferred);
  const pool = preferred.length > 0 ? preferred : all;
  const own = pool.find(([id]) => id === nodeId)?.[1];
  const [least] = pool.toSorted(([, a], [, b]) => a.leads - b.leads);
  if (own === undefined || least === undefined) return null;
  const total = pool.reduce((sum, [, { leads }]) => sum + leads, 0);
  return (isPlaced || own.leads * pool.length > total) && isWorthMoving(own.leads, least[1].leads)
    ? least[0]
    : null;
}
