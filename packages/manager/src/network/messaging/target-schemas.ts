/** The bodies of the messages that move the replicas of placed shards. */
import * as z from 'zod';
import { openEnum } from './open-schemas.ts';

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

/** A shard as its leader sees it. */
const ledShardSchema = configurationIdSchema.extend({
  term: index,
  voters: nodeIds,
  learners: nodeIds,
  /** With what each one still lacks. */
  followers: z.array(
    z.object({
      nodeId: z.string(),
      isSilent: z.boolean(),
      entries: index,
      snapshotBytes: z.number().nullable(),
    }),
  ),
  bytes: z.number().min(0),
  /** It needs no disk space to send a snapshot. */
  streams: z.boolean().optional(),
  target: nodeIds.nullable(),
  problem: refusalSchema,
  failedHost: z.string().nullable(),
});
export type LedShard = z.output<typeof ledShardSchema>;

export const hostReportSchema = z.object({
  /** Null if it is unknown. */
  freeBytes: z.number().nullable(),
  /** The resource that the host has run out of. */
  shortage: z.string().nullable(),
  /** The shortage stops its replicas. */
  isPaused: z.boolean(),
  isLeaving: z.boolean(),
  isInMaintenance: z.boolean(),
  led: z.array(ledShardSchema),
});
export type HostReport = z.output<typeof hostReportSchema>;

/** A move that has not begun has neither `from` nor `to`. */
export const plannedMoveSchema = z.object({
  group: index,
  from: z.string().nullable(),
  to: z.string().nullable(),
  /** `finish`: the planner has found a learner or a surplus voter. `cancel`: `from` did not catch up. */
  reason: openEnum(['repair', 'drain', 'spread', 'balance', 'finish', 'cancel'], 'balance'),
  waitsFor: refusalSchema,
});
export type PlannedMove = z.output<typeof plannedMoveSchema>;
export type MoveReason = PlannedMove['reason'];
