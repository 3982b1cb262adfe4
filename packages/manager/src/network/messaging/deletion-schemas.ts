/** The bodies of the message with which a host asks whether it may delete its replica of a shard. */
import * as z from 'zod';

const index = z.int().min(0);

export const deletionRequestSchema = z.object({
  group: index,
  /** The replica still runs, so the response permits nothing, and the leader commits no barrier. */
  isDryRun: z.boolean(),
  replica: z.object({
    log: z.string().max(64).nullable(),
    origin: z.string().min(8).max(64).optional(),
    term: index,
    lastTerm: index,
    commitIndex: index,
    isEmpty: z.boolean(),
  }),
});
export type DeletionRequest = z.output<typeof deletionRequestSchema>;

export const deletionResponseSchema = z.object({
  /** `confirmed`, or a refusal of `deletion-rule.ts`. A later release may know more refusals. */
  verdict: z.string().max(64),
  leaderId: z.string().max(256).nullable(),
});
export type DeletionResponse = z.output<typeof deletionResponseSchema>;
