/** The message about an entry of a shard that ends the process, or never ends: see `replication/containment/`. */
import * as z from 'zod';
import { openEnum } from './open-schemas.ts';

const index = z.int().min(0);
const shard = z.object({ group: z.int().min(3).max(65_535), log: z.string().regex(/^[0-9a-f]{13}$/), index });

/**
 * - `inspect`: changes nothing.
 * - `hold`: durably keeps the replica from starting to apply the entry.
 * - `stage`: as that step of `recoveryStep`, with the entry skipped. `log` is then the log ID of the next generation.
 */
export const entryStepSchema = z.discriminatedUnion('step', [
  shard.extend({ step: z.enum(['inspect', 'hold']) }),
  shard.extend({
    step: z.literal('stage'),
    generation: index,
    directory: z.string().regex(/^set-aside\/shard-\d+\.\d+$/),
  }),
]);
export type EntryStep = z.output<typeof entryStepSchema>;

export const entryReportSchema = z.object({
  /**
   * Where the replica stands with respect to the requested entry. `applying` and `failed` refer to a batch that contains it.
   * It is `unknown` if the database has not opened.
   */
  state: openEnum(['applied', 'applying', 'failed', 'held', 'pending', 'unknown'], 'unknown'),
  /** The entry that the replica is held before, which may be another one. */
  held: index.nullable(),
});
export type EntryReport = z.output<typeof entryReportSchema>;
