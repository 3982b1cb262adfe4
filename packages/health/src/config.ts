import { parseConfig } from '@cluster/core';
import { refuseSetting } from '@cluster/core/support';
import * as z from 'zod';

const ms = (value: number, description: string, advice: string, min = 1) =>
  z.number().min(min).max(86_400_000).default(value).meta({ unit: 'ms', description, advice });
const ratio = (value: number, description: string, advice: string) =>
  z.number().min(0).max(1).default(value).meta({ description, advice });
const count = (value: number, max: number, description: string, advice: string) =>
  z.int().min(1).max(max).default(value).meta({ description, advice });

/** The zod schema of a health monitor's settings. */
export const healthConfigSchema = z
  .strictObject({
    nodeId: z.string().min(1).optional().meta({
      description: 'Name of this node in traces.',
      advice: 'Set it if you merge the traces of several nodes.',
    }),
    intervalMs: ms(
      5000,
      'Probe interval per path.',
      'A shorter interval detects failures sooner, and costs more traffic.',
    ),
    jitter: z.number().min(0).max(0.5).default(0.1).meta({
      description:
        'Random variation of the interval, as a share of it, so that nodes do not probe in lockstep.',
      advice: 'Rarely needs tuning.',
    }),
    retryMs: ms(
      1000,
      'Delay of the next probe after a failed one, until the path is down.',
      'With timeoutMs and fall, it determines the detection time.',
    ),
    timeoutMs: ms(2000, 'Probe timeout.', 'Use several times the slowest normal round trip.'),
    windowSize: count(
      100,
      10_000,
      'Number of recent probes that the statistics cover.',
      '100 is enough to compare paths.',
    ),
    fall: count(3, 1000, 'Consecutive failed probes that mark a path down.', 'Raise it if paths flap.'),
    rise: count(2, 1000, 'Consecutive successful probes that end an outage.', 'Raise it if paths flap.'),
    degradedLatencyMs: ms(
      250,
      'A smoothed round trip above this degrades a path.',
      'Use the latency that your queries tolerate.',
    ),
    degradedLossRatio: ratio(
      0.15,
      'A smoothed loss above this degrades a path.',
      'One failed probe adds 0.1, which then decays.',
    ),
    recoverRatio: ratio(
      0.8,
      'Hysteresis: a degraded path recovers below this share of both thresholds.',
      'Lower it if paths flap around a threshold.',
    ),
    datagrams: count(
      6,
      1000,
      'Datagrams per probe, for a prober that counts them.',
      'More detect a low loss rate sooner.',
    ),
    lossyDatagrams: count(
      60,
      1000,
      'Datagrams per probe while the path loses packets.',
      'More measure the loss more precisely.',
    ),
    idleDatagrams: z.int().min(1).max(1000).optional().meta({
      description:
        'Datagrams per probe while the path carries less than 1 kB/s without loss. Default: as `datagrams`.',
      advice: 'Fewer cost less traffic, but detect loss later.',
    }),
    lossIntervalMs: ms(15_000, 'Interval at which packet loss is updated.', 'Use several probe intervals.'),
    bandwidthIntervalMs: ms(
      10_000,
      'Interval at which throughput is updated.',
      'A shorter interval shows peaks.',
    ),
    observers: count(
      2,
      100,
      'Number of nodes that must see calls to a peer fail before it is `failing`. Capped at the number of watched peers.',
      'Raise it if individual nodes often have bad paths.',
    ),
    passiveRetryMs: ms(
      30_000,
      'How long a peer stays `failing` before it is retried.',
      'Use the shortest time that a recovery takes.',
    ),
    routesIntervalMs: ms(
      60_000,
      'Interval of relay selection. A path that goes down gets a relay immediately.',
      'It is also the interval of path reports to other nodes.',
    ),
    relayGainRatio: ratio(
      0.15,
      'Share of the round trip that a relay must save.',
      'Lower it if every millisecond counts.',
    ),
    relayGainMs: z.number().min(0).max(10_000).default(2).meta({
      unit: 'ms',
      description: 'Time that a relay must save per round trip.',
      advice: 'Set it above the forwarding overhead of a relay.',
    }),
    relayRounds: count(
      3,
      100,
      'Consecutive evaluations needed to switch to or from a relay.',
      'Raise it if routes flap.',
    ),
    smoothing: z.number().gt(0).max(1).default(0.1).meta({
      description: 'EWMA smoothing factor for latency and loss.',
      advice: 'Raise it to react sooner.',
    }),
    pathsMax: count(
      1024,
      100_000,
      'Maximum number of watched paths, and of peer labels in metrics.',
      'Each path keeps `windowSize` samples in memory.',
    ),
  })
  .superRefine(({ intervalMs, jitter, timeoutMs }, context) => {
    if (timeoutMs >= intervalMs * (1 - jitter))
      refuseSetting(
        context,
        'timeoutMs',
        'must be below intervalMs × (1 − jitter), so that probes do not overlap',
        {
          timeoutMs: Math.ceil(0.4 * intervalMs),
          intervalMs: 2.5 * timeoutMs,
        },
      );
  });

/** The settings of a health monitor, with every default filled in. */
export type HealthConfig = z.output<typeof healthConfigSchema>;

/** @throws ClusterError `HEALTH_CONFIG_INVALID` naming every invalid key. */
export const parseHealthConfig = (input: z.input<typeof healthConfigSchema> = {}): HealthConfig =>
  parseConfig(healthConfigSchema, input, 'HEALTH_CONFIG_INVALID');
