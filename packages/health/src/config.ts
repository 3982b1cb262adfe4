import { parseConfig } from '@cluster/core';
import * as z from 'zod';

const ms = (value: number, description: string, advice: string, min = 1) =>
  z.number().min(min).max(86_400_000).default(value).meta({ unit: 'ms', description, advice });
const ratio = (value: number, description: string, advice: string) =>
  z.number().min(0).max(1).default(value).meta({ description, advice });
const count = (value: number, max: number, description: string, advice: string) =>
  z.int().min(1).max(max).default(value).meta({ description, advice });

/** The settings of a health monitor, as a schema of zod. */
export const healthConfigSchema = z
  .strictObject({
    nodeId: z.string().min(1).optional().meta({
      description: 'Name of this node in traces.',
      advice: 'Set it where traces of several nodes meet.',
    }),
    intervalMs: ms(
      5000,
      'Time between two probes of a path.',
      'Shorter notices sooner and costs one message per path each time.',
    ),
    jitter: z.number().min(0).max(0.5).default(0.1).meta({
      description:
        'Each interval is longer or shorter by up to this share, so that nodes do not probe in step.',
      advice: 'Leave it.',
    }),
    retryMs: ms(
      1000,
      'After a lost probe, the next one comes after this time, until the path is down.',
      'With timeoutMs and fall, the time to notice that a path is down.',
    ),
    timeoutMs: ms(
      2000,
      'A probe not answered by then is lost.',
      'Several times the slowest good round trip.',
    ),
    windowSize: count(
      100,
      10_000,
      'The figures are those of so many probes.',
      '100 are good for comparing paths.',
    ),
    fall: count(
      3,
      1000,
      'Probes lost in a row that take a path down.',
      'With intervalMs, the time to notice.',
    ),
    rise: count(2, 1000, 'Probes answered in a row that bring a path back.', 'Raise it where paths flap.'),
    degradedLatencyMs: ms(
      250,
      'A smoothed round trip above this degrades a path.',
      'What your queries can bear.',
    ),
    degradedLossRatio: ratio(
      0.15,
      'A smoothed loss above this degrades a path.',
      'One lost probe counts 0.1, and fades.',
    ),
    recoverRatio: ratio(
      0.8,
      'A degraded path is good again below this share of both thresholds.',
      'Lower it where paths waver at a threshold.',
    ),
    datagrams: count(
      6,
      1000,
      'Datagrams in a probe, for a prober that numbers them.',
      'More find a small loss sooner.',
    ),
    lossyDatagrams: count(
      60,
      1000,
      'Datagrams in a probe while some are lost, to measure the loss better.',
      'More tell the loss more exactly.',
    ),
    idleDatagrams: z.int().min(1).max(1000).optional().meta({
      description:
        'Datagrams in a probe while the path carries less than 1 kB/s and loses nothing. Default: as `datagrams`.',
      advice: 'Fewer cost less, and notice later that loss begins.',
    }),
    lossIntervalMs: ms(15_000, 'Time between two figures of packet loss.', 'Several probes long.'),
    bandwidthIntervalMs: ms(10_000, 'Time between two figures of bandwidth.', 'Shorter shows peaks.'),
    observers: count(
      2,
      100,
      'How many nodes must see a peer fail its work, before it counts as failing. In a cluster of two, one.',
      'More where the paths of single nodes often fail.',
    ),
    workRetryMs: ms(
      30_000,
      'How long a peer that fails its work gets none. Then it is tried again.',
      'As long as a repair takes at least.',
    ),
    routesIntervalMs: ms(
      60_000,
      'Time between two choices of relays. When a path goes down, its relay is chosen at once.',
      'This node reports its paths to the others as often.',
    ),
    relayGainRatio: ratio(
      0.15,
      'Share of the round trip that a relay must save.',
      'Lower it where every millisecond counts.',
    ),
    relayGainMs: z.number().min(0).max(10_000).default(2).meta({
      unit: 'ms',
      description: 'Time that a relay must save, too.',
      advice: 'Above what the work of a relay costs.',
    }),
    relayRounds: count(
      3,
      100,
      'How many choices in a row must find the relay better, or no longer better.',
      'Raise it where routes flap.',
    ),
    smoothing: z.number().gt(0).max(1).default(0.1).meta({
      description: 'Share of the newest probe in the smoothed figures.',
      advice: 'Raise it to react sooner.',
    }),
    pathsMax: count(
      1024,
      100_000,
      'Paths watched, and peer labels in metrics; more are refused and counted.',
      'Each costs its window.',
    ),
  })
  .refine((value) => value.timeoutMs < value.intervalMs * (1 - value.jitter), {
    path: ['timeoutMs'],
    message: 'must be below intervalMs × (1 − jitter), so that one probe has ended before the next',
  });

/** The settings of a health monitor, with every default filled in. */
export type HealthConfig = z.output<typeof healthConfigSchema>;

/** @throws ClusterError `HEALTH_CONFIG_INVALID` naming every wrong key. */
export const parseHealthConfig = (input: z.input<typeof healthConfigSchema> = {}): HealthConfig =>
  parseConfig(healthConfigSchema, input, 'HEALTH_CONFIG_INVALID');
