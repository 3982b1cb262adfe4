/** The configuration of the quorum, and of what happens in a partition. */
import { parseConfig } from '@cluster/core';
import * as z from 'zod';
import { decimal, ms, whole } from '../settings.ts';
import { stabilityWindowMs } from './stability.ts';
import type { QuorumRule } from './strategy.ts';

const shape = z.strictObject({
  name: z
    .string()
    .regex(/^[A-Za-z0-9._-]{1,128}$/)
    .describe('Name of this member, as on the roster.'),
  strategy: z
    .enum(['lease-majority', 'roster-majority', 'static-quorum', 'keep-oldest', 'down-all', 'keep-majority'])
    .default('roster-majority')
    .describe('Decides which side of a partition goes on.')
    .meta({ advice: 'Use lease-majority wherever a coordinator runs. keep-majority promises nothing.' }),
  staticQuorum: z
    .int()
    .min(1)
    .max(128)
    .optional()
    .describe('static-quorum: members that make a quorum.')
    .meta({ advice: 'A roster of more than 2q - 1 members never has quorum.' }),
  downIfAlone: z
    .boolean()
    .default(true)
    .describe('keep-oldest: when the oldest member is alone, the others go on instead.'),
  beatPeriodMs: ms(5, 60_000, 1000)
    .describe('Time between two requests for grants, or for the lease.')
    .meta({ advice: 'Each member asks every other: n(n-1) small messages in a period.' }),
  quorumTtlMs: ms(20, 600_000, 5000)
    .describe('How long a grant or a lease counts, from when it was asked for.')
    .meta({ advice: 'A minority goes on for at most so long after it was cut off.' }),
  clockMargin: decimal(0.01, 1, 0.1)
    .describe('Share by which others wait longer, before they take a grant or a lease for expired.')
    .meta({ advice: 'Above the largest difference in the rate of two clocks.' }),
  stabilityMs: z
    .number()
    .min(0)
    .max(600_000)
    .optional()
    .describe('How long nothing may change before a partition is decided.')
    .meta({ unit: 'ms', advice: 'Default by roster size: 7 s for 5, 10 s for 10, 30 s for 1000 members.' }),
  unstableRatio: decimal(0.1, 10, 0.75).describe(
    'When members keep coming and going for the stability window and this share of it more, the node stands down.',
  ),
  minorityDelayMs: ms(0, 60_000, 2000).describe(
    'lease-majority: how long a side without a majority waits before it asks for the lease.',
  ),
  leaseTimeoutMs: ms(20, 600_000, 12_000)
    .describe('lease-majority: a side that has not got the lease within this time stands down.')
    .meta({ advice: 'Above quorumTtlMs, which the other side may still have.' }),
  shrink: z
    .boolean()
    .default(false)
    .describe('Removes members that stay away from the roster, one at a time.')
    .meta({ advice: 'Needs a roster that changes by agreement.' }),
  shrinkAfterMs: ms(20, 86_400_000, 10_000).describe(
    'How long a side must have gone on before each removal.',
  ),
  rosterFloor: whole(1, 128, 3).describe('The roster never gets smaller than this.'),
  rosterMax: whole(1, 128, 128).describe('A roster larger than this has no quorum.'),
  fencesMax: whole(16, 65_536, 1024).describe(
    'How many refused lives of members are remembered. Beyond it, the oldest is forgotten.',
  ),
});

/** The settings of a quorum, as a schema of zod. */
export const quorumConfigSchema = shape.superRefine((config, context) => {
  const refuse = (key: string, message: string): void =>
    context.addIssue({ code: 'custom', path: [key], message });
  if (config.strategy === 'static-quorum' && config.staticQuorum === undefined)
    refuse('staticQuorum', 'is required by the strategy static-quorum');
  if (config.quorumTtlMs < 2 * config.beatPeriodMs)
    refuse('quorumTtlMs', 'must be at least twice beatPeriodMs: one lost message must not cost the quorum');
  if (config.leaseTimeoutMs <= config.quorumTtlMs * (1 + config.clockMargin))
    refuse('leaseTimeoutMs', 'must be above quorumTtlMs and its margin: the other side may hold it so long');
});

/** The settings of a quorum, with every default filled in. */
export type QuorumConfig = z.output<typeof shape>;

/** @throws ClusterError `SWIM_QUORUM_CONFIG_INVALID`. */
export const parseQuorumConfig = (input: z.input<typeof quorumConfigSchema>): QuorumConfig =>
  parseConfig(quorumConfigSchema, input, 'SWIM_QUORUM_CONFIG_INVALID');

/** The strategy and its parameters. */
export const ruleOf = ({ strategy, staticQuorum = 1, downIfAlone }: QuorumConfig): QuorumRule => ({
  strategy,
  staticQuorum,
  downIfAlone,
});

/** Time after which an old grant or lease can no longer count at any node, whatever the difference of the clocks. */
export const outlastMs = ({ quorumTtlMs, clockMargin }: QuorumConfig): number =>
  quorumTtlMs * (1 + clockMargin);

export interface PartitionTimings {
  readonly stableMs: number;
  readonly unstableMs: number;
  readonly minorityDelayMs: number;
  readonly leaseTimeoutMs: number;
  readonly shrinkAfterMs: number;
}

/** @param members number of members on the roster, or in the view of gossip if there is no roster. */
export function timingsFor(config: QuorumConfig, members: number): PartitionTimings {
  const stableMs = config.stabilityMs ?? stabilityWindowMs(members);
  const { minorityDelayMs, leaseTimeoutMs, shrinkAfterMs } = config;
  return {
    stableMs,
    unstableMs: stableMs * (1 + config.unstableRatio),
    minorityDelayMs,
    leaseTimeoutMs,
    shrinkAfterMs,
  };
}
