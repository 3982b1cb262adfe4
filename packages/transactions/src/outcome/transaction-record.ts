import { RecordKind } from '@cluster/leases/support';
import * as z from 'zod';

/**
 * `tx/<id>`: the outcome of a transaction. The record is written with the decision, and removed when every participant has applied
 * it.
 */
export const transactionRecord = new RecordKind(
  'tx/',
  z.looseObject({
    outcome: z.enum(['committed', 'aborted']),
    participants: z.array(z.string().min(1).max(256)).default([]),
    /** Why an operator has forced the outcome. */
    reason: z.string().max(1024).optional(),
  }),
);
