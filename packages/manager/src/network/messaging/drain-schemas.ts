/** The JSON bodies of the control messages about draining a host. */
import * as z from 'zod';

const name = z.string().min(1).max(128);
const groups = z.array(z.int().min(0)).max(256).readonly();

/** Starts or cancels a drain. Null only reads the drains. */
export const drainRequestSchema = z.object({ nodeId: name, isDraining: z.boolean() }).nullable();
export type DrainRequest = z.output<typeof drainRequestSchema>;

export const drainListSchema = z.object({
  /** The voters and learners of the main group. */
  members: z.array(name).readonly(),
  drains: z.array(z.object({ nodeId: name, groups, waitsFor: z.string() })).readonly(),
});
export type DrainList = z.output<typeof drainListSchema>;

/** The replicas on a node's disk. Null: it has not learned of its drain, and may still open more. */
export const drainedReplicasSchema = groups.nullable();

export const shardMembersRequestSchema = z.object({ group: z.int().min(0), log: z.string().max(64) });
/** The committed members after a read barrier; null if the replica cannot confirm them. */
export const shardMembersSchema = z.array(name).readonly().nullable();
