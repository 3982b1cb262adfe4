import { assert } from '@cluster/core/support';
import { leaseId, RecordKind, type RecordOf } from '@cluster/leases/support';
import * as z from 'zod';

/** Number of slots that hold the sessions. */
export const slotCount = 1024;

const epoch = z.number().int().min(0);

/** `slot/<n>`: the owner and backup replica of the sessions whose ID hashes to this slot. */
export const slotRecord = new RecordKind(
  'slot/',
  z.looseObject({
    /** The lease that serves the slot. */
    owner: leaseId,
    /** Rises with every change of owner. */
    epoch,
    /** The lease that holds the backup replica. Null if there is none. */
    copy: leaseId.nullable(),
    /** The desired owner and backup replica. Null if no migration is pending. */
    next: z.looseObject({ owner: leaseId, copy: leaseId.nullable() }).nullable(),
    /** The epoch since which no state of the slot was lost. */
    since: epoch,
    /** The datacenter from which the slot is called most. Absent: none stands out. */
    home: z.string().optional(),
  }),
);

/** The owner and backup replica of a slot. */
export type SlotRecord = RecordOf<typeof slotRecord>;

/**
 * The epoch at which a slot without state starts. It follows the wall clock, because callers and backup replicas outlive a control store
 * that is put back from a cold copy, and reject epochs below those that they know. It rises a thousand times slower than the era, so that a
 * clock that is ahead does not reach the epochs of the next control store.
 * @param era the second at which the control store was created.
 */
export const firstEpochAt = (era: number, wallMs: number): number =>
  era * 2 ** 20 + 1 + Math.max(0, Math.floor(wallMs / 1000) - era) * 2 ** 10;

/**
 * The record after a change. Every change of owner goes through here, and begins an epoch: a backup replica tells the state of an earlier
 * owner by its lower epoch.
 * @param firstEpoch given if the new owner has none of the slot's state: the lowest epoch at which it may start anew.
 */
export function reassigned(
  record: SlotRecord,
  { owner, copy, next = null }: Pick<SlotRecord, 'owner' | 'copy'> & Partial<Pick<SlotRecord, 'next'>>,
  firstEpoch?: number,
): SlotRecord {
  const isLost = firstEpoch !== undefined;
  assert(!isLost || owner !== record.owner, 'a slot loses its state only with its owner');
  const epoch = owner === record.owner ? record.epoch : Math.max(record.epoch + 1, firstEpoch ?? 0);
  return { ...record, owner, copy, next, epoch, since: isLost ? epoch : record.since };
}
