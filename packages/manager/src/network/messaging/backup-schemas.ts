/** What the node that takes a backup asks of the nodes whose replicas it includes: `backup/remote-parts.ts`. */
import * as z from 'zod';

const group = z.int().min(0);
const groups = z.array(group).readonly();
const id = z.string().max(1024);

const cutStepSchema = z.discriminatedUnion('type', [
  /** Adds the replicas that are current. `log` is the log ID that a replica must have; null accepts any. */
  z.object({
    type: z.literal('include'),
    wanted: z.array(z.object({ group, log: id.nullable() })).readonly(),
    isStale: z.boolean(),
  }),
  /** Contends for the write locks of these groups. A repeated step only reports the holders. */
  z.object({ type: z.literal('lock'), lockId: id, groups }),
  /** Reports the holders after a read barrier. */
  z.object({ type: z.literal('confirm'), groups, timeoutMs: z.number().min(1).max(3_600_000) }),
  /** Begins the snapshots, and reports the holder that each contains. */
  z.object({
    type: z.literal('pin'),
    label: z.object({ timeMs: z.number(), logs: z.int().min(1), isOneCut: z.boolean() }),
  }),
  z.object({ type: z.literal('unlock') }),
  /** Adds the commands that release the holders in a restored log, and waits until the snapshots are written. */
  z.object({
    type: z.literal('seal'),
    outcomes: z.array(z.object({ group, id, outcome: z.enum(['committed', 'aborted']) })).readonly(),
  }),
]);
export type CutStep = z.output<typeof cutStepSchema>;

/** What a step has found at one replica. */
const findingSchema = z.object({
  group,
  /** The holder of the write lock. */
  holder: z.object({ id, isPrepared: z.boolean() }).nullable(),
  /** Why the step has failed at this replica. */
  problem: z.string().nullable(),
});
export type Finding = z.output<typeof findingSchema>;
export const findingsSchema = z.array(findingSchema).readonly();

/** The request for a partial backup. */
export const partialBackupSchema = z.object({
  stale: z.boolean(),
  omit: groups.optional(),
  only: group.optional(),
});

export const backupStepSchema = z.object({ part: id, step: cutStepSchema });
export const backupReadSchema = z.object({ part: id, group });
export const backupLeaseSchema = z.object({ part: id, isNeeded: z.boolean() });
