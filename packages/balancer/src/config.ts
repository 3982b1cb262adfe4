import * as z from 'zod';
import { parseConfig } from '@cluster/core';
import { refuseSetting } from '@cluster/core/support';

/** The strategies a balancer can route by; see `core/strategies` for one file on each. */
export const strategyNames = [
  'round-robin',
  'least-connections',
  'weighted-round-robin',
  'locality-aware',
  'adaptive',
] as const;
/** How a balancer chooses among the endpoints that may take a query. */
export type StrategyName = (typeof strategyNames)[number];

const exponent = (value: number, of: string) =>
  z
    .number()
    .min(0)
    .max(10)
    .default(value)
    .meta({
      description: `Exponent of ${of} in the adaptive score.`,
      advice: '0 disables this factor.',
    });

const weights = z.strictObject({
  connections: exponent(0.3, 'the queue estimate'),
  latency: exponent(0.3, 'the latency'),
  utilization: exponent(0.2, 'the utilisation'),
  distance: exponent(0.2, 'the distance'),
});

const ejection = z
  .strictObject({
    consecutiveErrors: z.int().min(1).max(1000).default(5).meta({
      description: 'Consecutive errors that eject an endpoint.',
      advice: 'Raise it if connections break now and then.',
    }),
    baseMs: z.number().min(1).max(3_600_000).default(5000).meta({
      unit: 'ms',
      description: 'Base ejection time. The n-th consecutive ejection lasts n times as long.',
      advice: 'Use 30 s if load is light and errors are costly.',
    }),
    maxMs: z.number().min(1).max(3_600_000).default(30_000).meta({
      unit: 'ms',
      description: 'Maximum ejection time.',
      advice: 'The longest that a recovered endpoint waits for traffic.',
    }),
    forgetMs: z.number().min(1).max(86_400_000).default(30_000).meta({
      unit: 'ms',
      description: 'Each healthy period of this length decrements the ejection count.',
      advice: 'Raise it for nodes that flap slowly.',
    }),
    ejectedRatioMax: z.number().min(0).max(1).default(0.5).meta({
      description: 'Maximum share of ejected endpoints. One can always be ejected, but never the last.',
      advice: 'Lower it in large pools.',
    }),
    intervalMs: z.number().min(100).max(3_600_000).default(10_000).meta({
      unit: 'ms',
      description:
        'Interval of outlier detection. It needs three endpoints with at least 20 responses each per interval.',
      advice: 'Lower it at high request rates.',
    }),
    errorShare: z.number().min(0).max(1).default(0.1).meta({
      description: 'An endpoint is ejected if its error rate exceeds three times the median plus this value.',
      advice: '1 disables ejection by error rate.',
    }),
    latencyTimes: z.number().min(1).max(1e6).default(5).meta({
      description: 'An endpoint is ejected if its mean latency exceeds this multiple of the median.',
      advice: 'Raise it if endpoints differ in speed by design.',
    }),
    utilizationMax: z.number().min(0).default(0.9).meta({
      description: 'No endpoint is ejected if the utilisation of the others would exceed this.',
      advice: 'Above 0.9 queues grow without bound.',
    }),
  })
  .superRefine(({ baseMs, maxMs }, context) => {
    if (maxMs < baseMs)
      refuseSetting(context, 'maxMs', 'must be at least baseMs', { maxMs: baseMs, baseMs: maxMs });
  });

const affinity = z.strictObject({
  idleMs: z.number().min(1000).max(604_800_000).default(3_600_000).meta({
    unit: 'ms',
    description: 'Idle timeout of a sticky session.',
    advice: 'Match how long endpoints keep session state.',
  }),
  strict: z.boolean().default(false).meta({
    description: 'Keeps a session on its endpoint even while that is ejected.',
    advice: 'Use it only if no other endpoint can serve the session.',
  }),
  sessionsMax: z.int().min(1).max(10_000_000).default(1_000_000).meta({
    description:
      'Maximum number of pinned sessions. Further sessions are hashed, and may move when the endpoints change.',
    advice: 'A million takes 29 MB.',
  }),
});

const hotspots = z.strictObject({
  queriesPerSecond: z.number().min(1).max(1e9).default(1000).meta({
    description:
      'Minimum request rate of a hot spot: from this balancer, or from all if endpoints report their demand.',
    advice: 'Use a rate that one endpoint serves easily.',
  }),
  medianMultiplier: z.number().min(1).max(1000).default(2).meta({
    description: 'Minimum request rate of a hot spot, as a multiple of the median.',
    advice: '1 reports every busy endpoint.',
  }),
  spread: z.boolean().default(true).meta({
    description: 'Reads of a hot key may go to its spare replicas, too.',
    advice: 'Needs a replica map with `spareReplicasOf`.',
  }),
  coalesce: z.boolean().default(true).meta({
    description: 'Coalesces identical concurrent reads of a hot key.',
    advice: 'Applies to reads passed to `coalesce`. The manager passes those that may be stale.',
  }),
  keyQueriesMax: z.number().min(1).max(1e9).nullable().default(null).meta({
    description: 'Rate limit per hot key and balancer, in requests per second.',
    advice: 'null disables the limit.',
  }),
});

const hedging = z.strictObject({
  ratio: z.number().min(0).max(1).default(0.02).meta({
    description: 'Maximum share of requests that are hedged.',
    advice: 'Raise it if endpoints often hang and there is spare capacity.',
  }),
  quantile: z.number().min(0.5).max(0.99).default(0.95).meta({
    description: 'Quantile of the latencies that `times` refers to.',
    advice: 'Rarely needs tuning.',
  }),
  times: z.number().min(1).max(100).default(4).meta({
    description:
      'Hedging delay, as a multiple of the latency quantile. For an endpoint that often hangs, the multiple is 1.',
    advice: 'Use 1 if there is spare capacity and all requests cost about the same.',
  }),
  delayMinMs: z.number().min(0).max(3_600_000).default(10).meta({
    unit: 'ms',
    description: 'Minimum hedging delay.',
    advice: 'Set it above typical GC pauses.',
  }),
});

/** The settings of a balancer, as a schema of zod. */
export const balancerConfigSchema = z.strictObject({
  nodeId: z.string().min(1).optional().meta({
    description: 'Name of this balancer in traces.',
    advice: 'Set it if you merge the traces of several nodes.',
  }),
  datacenter: z.string().optional().meta({
    description: 'Datacenter of this balancer.',
    advice: 'Without it, every endpoint counts as local.',
  }),
  rack: z.string().optional().meta({
    description: 'Rack of this balancer.',
    advice: 'Set it if bandwidth between racks is limited.',
  }),
  strategy: z.enum(strategyNames).default('adaptive').meta({
    description: 'Load balancing strategy.',
    advice: 'In our simulations, adaptive is within 25 % of the best alternative in every scenario.',
  }),
  routers: z
    .union([z.literal('endpoints'), z.int().min(1).max(10_000)])
    .default('endpoints')
    .meta({
      description:
        'Number of balancers that share the endpoints. Each assumes that the others send as much traffic as it does.',
      advice: '`endpoints` assumes one balancer per endpoint. If only clients route, give their number.',
    }),
  learning: z.boolean().optional().meta({
    description:
      'Lets adaptive learn the cost of each statement, and route by it while an A/B test shows a gain. Default: true.',
    advice: 'Rarely needs tuning.',
  }),
  weights: weights.prefault({}).describe('Weights of the factors in the adaptive score.'),
  queueExponent: z.number().min(1).max(10).default(3).meta({
    description: 'Penalises long queues superlinearly, as in C3.',
    advice: 'Rarely needs tuning.',
  }),
  queueAlpha: z.number().gt(0).max(1).default(0.05).meta({
    description: 'EWMA smoothing factor for reported queue depth and utilisation.',
    advice: 'The latest report also has a brief direct effect.',
  }),
  latencyAlpha: z.number().gt(0).max(1).default(0.1).meta({
    description: 'EWMA smoothing factor for latency.',
    advice: 'Raise it to react sooner when an endpoint slows down.',
  }),
  loadDecayMs: z.number().min(1).max(3_600_000).default(1000).meta({
    unit: 'ms',
    description: 'Decay time constant of reported queue depth and utilisation.',
    advice: 'At least a few report intervals.',
  }),
  latencyDecayMs: z.number().min(1).max(3_600_000).default(10_000).meta({
    unit: 'ms',
    description: 'Decay time constant of a latency estimate that gets no new samples.',
    advice: 'Raise it to retry slow nodes more rarely.',
  }),
  errorLatencyMs: z.number().min(0).max(3_600_000).default(1000).meta({
    unit: 'ms',
    description: 'Latency penalty of an error, capped at five times the usual latency.',
    advice: 'Use several times the slowest successful response.',
  }),
  subsetSize: z.int().min(1).max(10_000).default(50).meta({
    description:
      'Subsetting: how many endpoints one balancer uses, near ones first and the rest at random. The subset grows under load.',
    advice: 'Lower it if connections are expensive. Set it to endpointsMax to disable subsetting.',
  }),
  slowStartMs: z.number().min(0).max(3_600_000).default(2000).meta({
    unit: 'ms',
    description:
      'adaptive: slow start. Each balancer starts using a new endpoint at a random point in this period.',
    advice: 'Match the cache warm-up time of an endpoint.',
  }),
  otherRackCost: z.number().min(1).max(1000).default(1).meta({
    description: 'Cost multiplier for an endpoint in another rack, at the default distance weight.',
    advice: 'Use at least 2 if bandwidth between racks is limited.',
  }),
  otherDatacenterCost: z.number().min(1).max(1000).default(3).meta({
    description: 'Cost multiplier for an endpoint in another datacenter, at the default distance weight.',
    advice: 'Raise it to keep queries in the datacenter for longer.',
  }),
  spillUtilization: z.number().gt(0).max(1).default(0.85).meta({
    description: 'locality-aware: above this utilisation, requests spill over to more distant endpoints.',
    advice: 'Lower it to keep more local headroom.',
  }),
  spillInFlight: z.int().min(1).max(1_000_000).default(64).meta({
    description: 'locality-aware: at this many requests in flight per unit of weight, requests spill over.',
    advice: 'It matters if endpoints do not report utilisation.',
  }),
  ejection: ejection.prefault({}).describe('Outlier detection and ejection (circuit breaking).'),
  affinity: affinity.prefault({}).describe('Sticky sessions.'),
  hotspots: hotspots.prefault({}).describe('Detection and mitigation of hot spots and hot keys.'),
  hedging: hedging.prefault({}).describe('Hedged requests.'),
  routeTtlMs: z.number().min(1).max(3_600_000).default(30_000).meta({
    unit: 'ms',
    description: 'A route without a reported outcome expires after this time.',
    advice: 'Set it above the slowest request.',
  }),
  routesMax: z.int().min(1).max(1_000_000).default(65_536).meta({
    description: 'Maximum number of open routes. Beyond it, the oldest is closed.',
    advice: 'Set it above the peak number of requests in flight.',
  }),
  endpointsMax: z.int().min(1).max(10_000).default(1024).meta({
    description: 'Maximum number of endpoints.',
    advice: 'The cost of a pick grows with their number.',
  }),
});

/** The settings of a balancer, with every default filled in. */
export type BalancerConfig = z.output<typeof balancerConfigSchema>;

/** @throws ClusterError `BALANCER_CONFIG_INVALID` naming every wrong key. */
export const parseBalancerConfig = (input: z.input<typeof balancerConfigSchema> = {}): BalancerConfig =>
  parseConfig(balancerConfigSchema, input, 'BALANCER_CONFIG_INVALID');
