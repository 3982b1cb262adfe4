/** Which nodes can serve sessions, and whether every slot is served, according to the control store. */
import type { RecordsView } from '@cluster/leases';
import { type NodeLeaseRecord, nodeLeaseRecord } from '@cluster/leases/support';
import { type SlotRecord, slotRecord } from '@cluster/sessions/support';

/**
 * Why not every session has an owner and a backup replica. Null also if only one node serves sessions. @param stands
 * whether a lease is valid.
 */
export function slotObstacle(
  records: Pick<RecordsView, 'all'>,
  stands: (lease: string | null) => boolean,
): string | null {
  const serving = [...records.all(nodeLeaseRecord).values()].filter(({ value }) => canServe(value));
  if (serving.length < 2) return null;
  for (const slot of slotsOf(records)) {
    if (!stands(slot.owner)) return 'sessions are waiting for a new owner';
    if (!stands(slot.copy)) return 'sessions are waiting for a backup replica';
  }
  return null;
}

/** Whether any lease except this one can serve sessions. */
export const canAnotherServe = (records: Pick<RecordsView, 'all'>, lease: string): boolean =>
  [...records.all(nodeLeaseRecord).values()].some(({ value }) => canServe(value) && value.id !== lease);

/** Whether a lease may own slots. */
export const canServe = ({ sessions, ended }: NodeLeaseRecord): boolean => sessions && !ended;

export const slotsOf = (records: Pick<RecordsView, 'all'>): readonly SlotRecord[] =>
  [...records.all(slotRecord).values()].map(({ value }) => value);
