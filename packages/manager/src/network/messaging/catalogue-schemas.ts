/** The messages of `replication/catalogue`. */
import * as z from 'zod';

const group = z.int().min(0).max(65_535);
const logId = z.string().regex(/^1?[\da-f]{13}$/);
const shards = z.array(z.object({ group, name: z.string().regex(/^[\w-]{1,32}$/) })).readonly();

/** The cluster's shards. */
export const catalogueSchema = z.object({
  count: z.int().min(1).max(65_535).nullable(),
  shards,
  replicas: z.int().min(2).max(63).optional(),
});
export const catalogueRecordSchema = catalogueSchema.extend({
  retired: shards,
  foundings: z
    .array(z.object({ group, generation: z.int().min(1), log: logId }))
    .readonly()
    .optional(),
  origins: z
    .array(z.object({ group, origin: logId }))
    .readonly()
    .optional(),
});

/** A node's `shards` setting. */
export const shardSettingsSchema = catalogueSchema.extend({
  /** The groups whose local replica has entries. */
  started: z.array(group).readonly(),
  /** The ID of its main log. */
  log: z.string().max(64).nullable(),
  /** The catalogue in its data directory. */
  stored: catalogueRecordSchema.nullable(),
});
export type ShardSettings = z.output<typeof shardSettingsSchema>;
