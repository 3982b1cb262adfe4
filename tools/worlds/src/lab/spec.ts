/**
 * The spec of a run that a person watches: plain JSON, short enough for a link. The same spec gives the same run, both
 * in Node and in a browser.
 */
import { ClusterError } from '@cluster/core';
import { describeError } from '@cluster/core/support';
import type { Fault } from '@cluster/sim';
import * as z from 'zod';

export interface LabSpec {
  readonly world: string;
  readonly seed: number;
  /** How many nodes; without it as many as the seed draws. */
  readonly nodes?: number | undefined;
  /**
   * True: the run has the faults and the traffic of its seed, as in `sim`, and ends. A list has the numbers of the
   * faults that happen. Without this, there are no faults but those of the script, and the run has no end.
   */
  readonly faults?: boolean | readonly number[] | undefined;
  /** For a world of the user: the name of its source file. */
  readonly file?: string | undefined;
  /** The name of a planted bug. */
  readonly mutant?: string | undefined;
  /** For the world `live`: the checkpoints of live nodes, a `LiveStart` as `stringifyPlain` writes it. */
  readonly from?: string | undefined;
  /** In the order in which they happen. */
  readonly script?: readonly Choice[] | undefined;
}

/**
 * A fault that a person has chosen. It happens directly after the event that made the step `after` of the trace; 0:
 * before everything. Because some events make no step, `event` says how many events of the world have to come first.
 */
export type Choice = Fault & { readonly after: number; readonly event?: number | undefined };

const node = z.string().min(1);
const rate = z.number().min(0).max(1);
const ms = z.number().min(0).max(3_600_000);
const network = z.object({
  delayMinMs: ms.optional(),
  delayMeanMs: ms.optional(),
  delayShape: z.enum(['exponential', 'uniform', 'lognormal', 'pareto']).optional(),
  bytesPerSecond: z.number().positive().optional(),
  queueMaxMs: ms.optional(),
  lossRate: rate.optional(),
  duplicateRate: rate.optional(),
  reorderRate: rate.optional(),
});

/** The faults that a person may choose. All others only occur in scripts that follow from a seed. */
const choices = [
  z.object({ type: z.literal('crash'), node, keepsMemory: z.boolean().optional() }),
  z.object({ type: z.literal(['stop', 'restart', 'pause', 'resume', 'wipe']), node }),
  z.object({ type: z.literal('block'), node, blocked: z.boolean() }),
  z.object({ type: z.literal('slow'), node, meanMs: ms }),
  z.object({ type: z.literal('drift'), node, rate: z.number().min(0.1).max(10) }),
  z.object({ type: z.literal('partition'), sides: z.array(z.array(node)) }),
  z.object({ type: z.literal(['cut', 'mend']), from: node, to: node }),
  z.object({ type: z.literal(['heal', 'calm']) }),
  z.object({ type: z.literal('chance'), seed: z.int().nonnegative() }),
  z.object({ type: z.literal('network'), options: network }),
  z.object({ type: z.literal('link'), from: node, to: node, options: network }),
  z.object({
    type: z.literal('message'),
    id: z.int().positive(),
    do: z.literal(['deliver', 'drop', 'double']),
  }),
  z.object({ type: z.literal('message'), id: z.int().positive(), do: z.literal('delay'), delayMs: ms }),
] as const;

const count = z.int().nonnegative();
const choice = z.union(choices.map((one) => one.extend({ after: count, event: count.optional() }).strict()));

export const nodesMax = 100;
const scriptMax = 1000;

const schema = z.strictObject({
  world: z.string(),
  seed: z.int().nonnegative(),
  nodes: z.int().min(2).max(nodesMax).optional(),
  faults: z.union([z.boolean(), z.array(z.int().nonnegative())]).optional(),
  mutant: z.string().optional(),
  from: z.string().optional(),
  script: z.array(choice).max(scriptMax).optional(),
});

export const specInvalid = (why: string): ClusterError =>
  new ClusterError({
    code: 'LAB_SPEC_INVALID',
    fault: 'caller',
    message: `The run specification is not valid: ${why}.`,
    advice: 'Use an unmodified link or trace, or start a new run.',
  });

/** @throws ClusterError `LAB_SPEC_INVALID` with what is wrong. */
export function parseSpec(given: unknown): LabSpec {
  const result = schema.safeParse(given);
  if (result.success) return result.data as LabSpec;
  const [issue] = result.error.issues;
  throw specInvalid(`${issue?.path.join('.') || 'it'}: ${issue?.message ?? describeError(result.error)}`);
}
