/** The bodies of the messages with which the hosts of a placed shard compare their histories. */
import * as z from 'zod';

const index = z.int().min(0);
const log = z.string().max(64);
const epochSchema = z.object({ index, term: index, id: index, commitIndex: index, wallMs: index });

/** The history of one replica. */
export const replicaHistorySchema = z.object({
  /** Null until a log ID is committed. */
  log: log.nullable(),
  term: index,
  lineage: z.object({
    epochs: z.array(epochSchema).readonly(),
    isPruned: z.boolean(),
    commitIndex: index,
    lastIndex: index,
  }),
});
export type ReplicaHistory = z.output<typeof replicaHistorySchema>;

/** Null: the sender's replica is not open. */
export const historyRequestSchema = z.object({ group: index, history: replicaHistorySchema.nullable() });

/** A committed entry of a shard, named by its index and by the ID and term of its epoch. */
const floorSchema = z.object({ log: log.regex(/^[\da-f]+$/), id: index, term: index, index });
export type Floor = z.output<typeof floorSchema>;

/** `previous`: the floor that the sender has checked its history against. */
export const floorRequestSchema = z.object({
  group: index,
  floor: floorSchema,
  previous: floorSchema.nullable(),
});
export type FloorRequest = z.output<typeof floorRequestSchema>;
