/** The configuration of the quorum, and of what happens in a partition. */
import { parseConfig } from '@cluster/core';
import { refuseSetting } from '@cluster/core/support';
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
    .describe('Split-brain resolution: which side of a partition stays active.')
    .meta({ advice: 'Use lease-majority wherever a coordinator runs. keep-majority gives no guarantee.' }),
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
    .describe('keep-oldest: when the oldest member is alone, the others stay active instead.'),
  heartbeatMs: ms(5, 60_000, 1000)
    .describe('Heartbeat interval for grants or lease renewals.')
    .meta({ advice: 'Costs n(n-1) small messages per interval.' }),
  quorumTtlMs: ms(20, 600_000, 5000)
    .describe('TTL of a grant or lease, measured from the request.')
    .meta({ advice: 'A minority stays active for at most this long after a partition.' }),
  clockMargin: decimal(0.01, 1, 0.1)
    .describe(
      'Clock drift allowance: other nodes wait this share longer before they treat a grant or lease as expired.',
    )
    .meta({ advice: 'Set it above the largest clock drift between two nodes.' }),
  stabilityMs: z
    .number()
    .min(0)
    .max(600_000)
    .optional()
    .describe('How long reachability must be stable before a partition is resolved.')
    .meta({
      unit: 'ms',
      advice:
        'Default by roster size: 7 s for 5, 10 s for 10, 30 s for 1000 members. By default, keep-majority instead waits for each missing member for the failure detection bound: 34 s for 5 members.',
    }),
  unstableRatio: decimal(0.1, 10, 0.75).describe(
    'If members keep flapping for the stability window plus this share of it, the node stands down.',
  ),
  minorityDelayMs: ms(0, 60_000, 2000).describe(
    'lease-majority: how long a side without a majority waits before it asks for the lease.',
  ),
  leaseTimeoutMs: ms(20, 600_000, 12_000)
    .describe(
      'lease-majority: a side that has not acquired the lease within this time stands down. On a node that holds quorum, the timeout restarts when more members are missing than at its start.',
    )
    .meta({ advice: 'Set it above quorumTtlMs, for which the other side may still hold the lease.' }),
  shrink: z
    .boolean()
    .default(false)
    .describe('Removes unreachable members from the roster, one at a time.')
    .meta({ advice: 'Needs a roster that is changed through consensus.' }),
  shrinkAfterMs: ms(20, 86_400_000, 10_000).describe(
    'How long the surviving side waits before each removal.',
  ),
  rosterFloor: whole(1, 128, 3).describe('Minimum roster size.'),
  rosterMax: whole(1, 128, 128).describe('A roster larger than this has no quorum.'),
  fencesMax: whole(16, 65_536, 1024).describe(
    'Maximum number of fenced boot IDs that are remembered. The oldest is evicted first.',
  ),
});

/** The zod schema of a quorum's settings. */
export const quorumConfigSchema = shape.superRefine((config, context) => {
  const refuse = refuseSetting.bind(null, context);
  if (config.strategy === 'static-quorum' && config.staticQuorum === undefined)
    refuse('staticQuorum', 'is required by the strategy static-quorum');
  if (config.quorumTtlMs < 2 * config.heartbeatMs)
    refuse('quorumTtlMs', 'must be at least twice heartbeatMs: one lost message must not cost the quorum', {
      quorumTtlMs: 5 * config.heartbeatMs,
      heartbeatMs: Math.ceil(config.quorumTtlMs / 5),
    });
  if (config.leaseTimeoutMs <= config.quorumTtlMs * (1 + config.clockMargin))
    refuse('leaseTimeoutMs', 'must be above quorumTtlMs and its margin: the other side may hold it so long', {
      leaseTimeoutMs: Math.ceil(2.4 * config.quorumTtlMs),
      quorumTtlMs: Math.floor(config.leaseTimeoutMs / 2.4),
    });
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

/** Time after which an old grant or lease has expired at every node, whatever the clock drift. */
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
