/** The bodies of the messages that move the replicas of placed shards. */
import * as z from 'zod';

const index = z.int().min(0);
const nodeIds = z.array(z.string().min(1).max(256)).max(63).readonly();

/** One configuration of one shard's Raft log. */
export const configurationIdSchema = z.object({ group: index, log: z.string().max(64), index });
export type ConfigurationId = z.output<typeof configurationIdSchema>;

/** The voters that a shard should get, if it still has this configuration. */
export const shardTargetSchema = configurationIdSchema.extend({ voters: nodeIds });
export type TargetRequest = z.output<typeof shardTargetSchema>;

/** Why a request is refused; null if it is not. */
export const refusalSchema = z.string().nullable();
