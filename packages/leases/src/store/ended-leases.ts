/**
 * Garbage-collects the records of ended node leases. Without it, the control store would keep one for every node name that was ever
 * used, and each lock request reads all of them.
 *
 * A node's first lease is written on the condition that the node has no record. Once that record is removed, the condition holds again,
 * and a delayed duplicate of that write would bring the ended lease back. So each removal also rewrites the record `pruned`, and a
 * first lease depends on its revision too. The newest ended leases are kept for operators.
 */
import { type Commit, recordLimits } from './control-store.ts';
import { failoverRecord, nodeLeaseRecord, prunedRecord } from './keys.ts';
import type { RecordsView } from './records-view.ts';

/** How many ended leases stay in the control store. */
export const endedLeasesKept = 100;
/** Removals are batched, because each makes concurrent first leases retry. */
const removedMin = 10;
/** Leaves room for `pruned`, and for the condition on the lease controller's record. */
const removedMax = recordLimits.writesMax - 1;

/** The commit that removes the oldest ended leases whose failover is complete. Null if there are too few. */
export function pruneEndedLeases(records: Pick<RecordsView, 'all' | 'get'>): Commit | null {
  const leases = records.all(nodeLeaseRecord);
  if (leases.size < endedLeasesKept + removedMin) return null;
  const old = [...leases]
    .filter(([, { value }]) => value.ended)
    .filter(([, { value }]) => (records.get(failoverRecord, value.id)?.value.step ?? 'done') === 'done')
    .sort(([, a], [, b]) => b.revision - a.revision)
    .slice(endedLeasesKept)
    .slice(-removedMax)
    .map(([node, { revision }]) => ({ key: nodeLeaseRecord.key(node), revision }));
  if (old.length < removedMin) return null;
  return { if: old, put: [prunedRecord.put('', {})], remove: old.map(({ key }) => key) };
}
