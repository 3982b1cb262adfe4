/** The messages of `shard-recovery`. */
import * as z from 'zod';
import { openEnum } from './open-schemas.ts';

const group = z.int().min(3).max(65_535);
const count = z.int().min(0);
const log = z.string().regex(/^[0-9a-f]{13}$/);
const names = z.array(z.string().max(256)).readonly();
const directory = z.string().regex(/^set-aside\/shard-\d+\.\d+$/);

/** How far the Raft log of a replica reaches. */
export const replicaExtentSchema = z.object({
  log: log.nullable(),
  lastIndex: count,
  lastTerm: count,
  voters: names,
  isCorrupt: z.boolean(),
});
export type ReplicaExtent = z.output<typeof replicaExtentSchema>;

export const recoverySurveySchema = z.object({ group });

/** What a node has of one shard. */
export const survivorReportSchema = z.object({
  /** `directory` is null for the replica that is not set aside. */
  replicas: z.array(replicaExtentSchema.extend({ directory: directory.nullable() })).readonly(),
  /** `quorum`: a read barrier has succeeded. `vote`: the replica could take part in an election. */
  has: openEnum(['quorum', 'vote', 'nothing'], 'quorum'),
  connected: names,
  /** The prepared transactions in all its databases. */
  prepared: names,
});
export type SurvivorReport = z.output<typeof survivorReportSchema>;

/** `generation` is the one that is being replaced. `log` is its log ID in `fence`, and that of the next generation otherwise. */
const step = z.object({ group, generation: count, log });
export const recoveryStepSchema = z.discriminatedUnion('step', [
  step.extend({ step: z.literal('fence'), revoked: names }),
  step.extend({ step: z.literal('stage'), directory }),
  step.extend({ step: z.enum(['record', 'install']) }),
]);
export type RecoveryStep = z.output<typeof recoveryStepSchema>;

/**
 * The steps for a shard that has a quorum. `log` is the log ID of the generation that is being replaced, and `recovery` that of the next.
 * - `check`: fails unless the node has the disk space to set its replica aside.
 * - `pause`: closes the replica until `stop` or `resume` of the same recovery, a timeout, or a restart.
 * - `stop`: sets the replica aside. It fails unless the replica has been paused ever since.
 */
export const extendedRecoveryStepSchema = z.discriminatedUnion('step', [
  z.object({ step: z.literal('check'), group }),
  step.extend({ step: z.enum(['pause', 'stop', 'resume']), recovery: log }),
]);
export type ExtendedRecoveryStep = z.output<typeof extendedRecoveryStepSchema>;
