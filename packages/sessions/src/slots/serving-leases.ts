/**
 * The leases that may own slots and hold backup replicas. The lease controller assigns slots to them, and an owner responds without
 * a backup only if there is no other.
 */
import type { RecordsView } from '@cluster/leases';
import { nodeLeaseRecord, type RestartRecord, restartRecord } from '@cluster/leases/support';

type Records = Pick<RecordsView, 'get' | 'all'>;

/** Null: no node is to be restarted now. */
export function restartUnderWay(records: Records): RestartRecord | null {
  const restart = records.get(restartRecord)?.value;
  return restart?.halted === null ? restart : null;
}

/** The leases of all nodes that serve sessions, except the node that is being restarted. */
export function servingLeases(records: Records): readonly string[] {
  const leaving = restartUnderWay(records)?.life ?? null;
  return [...records.all(nodeLeaseRecord).values()]
    .filter(({ value }) => value.sessions && !value.ended && value.id !== leaving)
    .map(({ value }) => value.id);
}
