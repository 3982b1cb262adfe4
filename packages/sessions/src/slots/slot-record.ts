import { leaseId, RecordKind, type RecordOf } from '@cluster/leases';
import * as z from 'zod';

/** Number of slots that hold the sessions. */
export const slotCount = 1024;

const epoch = z.number().int().min(0);

/** `slot/<n>`: which leases serve and copy the sessions whose id hashes to this slot. */
export const slotRecord = new RecordKind(
  'slot/',
  z.looseObject({
    /** The lease that serves the slot. */
    owner: leaseId,
    /** Rises with every change of owner. */
    epoch,
    /** The lease that holds a copy of every answered request. Null: there is no copy. */
    copy: leaseId.nullable(),
    /** The owner and the copy that the lease controller wants the slot to have. Null: the slot can stay as it is. */
    next: z.looseObject({ owner: leaseId, copy: leaseId.nullable() }).nullable(),
    /** The epoch from which on no state of the slot was lost. */
    since: epoch,
    /** The datacenter from which the slot is called most. Absent: none stands out. Nodes of older releases keep it, and do not act on it. */
    home: z.string().optional(),
  }),
);

/** Who owns a slot, and who has its copy. */
export type SlotRecord = RecordOf<typeof slotRecord>;
