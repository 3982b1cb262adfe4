/** Generated from the schemas of the settings by `pnpm diagrams`. */
import type * as z from 'zod';
import type { balancerConfigSchema } from '../config.ts';

type BalancerConfigInputValues = z.input<typeof balancerConfigSchema>;

export type BalancerConfigInput = {
  /** Name of this balancer in traces. Set it if you merge the traces of several nodes. */
  nodeId?: BalancerConfigInputValues['nodeId'];
  /** Datacenter of this balancer. Without it, every endpoint counts as local. */
  datacenter?: BalancerConfigInputValues['datacenter'];
  /** Rack of this balancer. Set it if bandwidth between racks is limited. */
  rack?: BalancerConfigInputValues['rack'];
  /** Load balancing strategy. In our simulations, adaptive is within 25 % of the best alternative in every scenario. Default `"adaptive"`. */
  strategy?: BalancerConfigInputValues['strategy'];
  /** Number of balancers that share the endpoints. Each assumes that the others send as much traffic as it does. `endpoints` assumes one balancer per endpoint. If only clients route, give their number. Default `"endpoints"`. */
  routers?: BalancerConfigInputValues['routers'];
  /** Lets adaptive learn the cost of each statement, and route by it while an A/B test shows a gain. Default: true. Rarely needs tuning. */
  learning?: BalancerConfigInputValues['learning'];
  /** Weights of the factors in the adaptive score. */
  weights?: {
    /** Exponent of the queue estimate in the adaptive score. 0 disables this factor. Default `0.3`, 0 to 10. */
    connections?: NonNullable<BalancerConfigInputValues['weights']>['connections'];
    /** Exponent of the latency in the adaptive score. 0 disables this factor. Default `0.3`, 0 to 10. */
    latency?: NonNullable<BalancerConfigInputValues['weights']>['latency'];
    /** Exponent of the utilisation in the adaptive score. 0 disables this factor. Default `0.2`, 0 to 10. */
    utilization?: NonNullable<BalancerConfigInputValues['weights']>['utilization'];
    /** Exponent of the distance in the adaptive score. 0 disables this factor. Default `0.2`, 0 to 10. */
    distance?: NonNullable<BalancerConfigInputValues['weights']>['distance'];
  } | undefined;
  /** Penalises long queues superlinearly, as in C3. Rarely needs tuning. Default `3`, 1 to 10. */
  queueExponent?: BalancerConfigInputValues['queueExponent'];
  /** EWMA smoothing factor for reported queue depth and utilisation. The latest report also has a brief direct effect. Default `0.05`. */
  queueAlpha?: BalancerConfigInputValues['queueAlpha'];
  /** EWMA smoothing factor for latency. Raise it to react sooner when an endpoint slows down. Default `0.1`. */
  latencyAlpha?: BalancerConfigInputValues['latencyAlpha'];
  /** Decay time constant of reported queue depth and utilisation. At least a few report intervals. Default `1000` ms, 1 to 3600000. */
  loadDecayMs?: BalancerConfigInputValues['loadDecayMs'];
  /** Decay time constant of a latency estimate that gets no new samples. Raise it to retry slow nodes more rarely. Default `10000` ms, 1 to 3600000. */
  latencyDecayMs?: BalancerConfigInputValues['latencyDecayMs'];
  /** Latency penalty of an error, capped at five times the usual latency. Use several times the slowest successful response. Default `1000` ms, 0 to 3600000. */
  errorLatencyMs?: BalancerConfigInputValues['errorLatencyMs'];
  /** Subsetting: how many endpoints one balancer uses, near ones first and the rest at random. The subset grows under load. Lower it if connections are expensive. Set it to endpointsMax to disable subsetting. Default `50`, 1 to 10000. */
  subsetSize?: BalancerConfigInputValues['subsetSize'];
  /** adaptive: slow start. Each balancer starts using a new endpoint at a random point in this period. Match the cache warm-up time of an endpoint. Default `2000` ms, 0 to 3600000. */
  slowStartMs?: BalancerConfigInputValues['slowStartMs'];
  /** Cost multiplier for an endpoint in another rack, at the default distance weight. Use at least 2 if bandwidth between racks is limited. Default `1`, 1 to 1000. */
  otherRackCost?: BalancerConfigInputValues['otherRackCost'];
  /** Cost multiplier for an endpoint in another datacenter, at the default distance weight. Raise it to keep queries in the datacenter for longer. Default `3`, 1 to 1000. */
  otherDatacenterCost?: BalancerConfigInputValues['otherDatacenterCost'];
  /** locality-aware: above this utilisation, requests spill over to more distant endpoints. Lower it to keep more local headroom. Default `0.85`. */
  spillUtilization?: BalancerConfigInputValues['spillUtilization'];
  /** locality-aware: at this many requests in flight per unit of weight, requests spill over. It matters if endpoints do not report utilisation. Default `64`, 1 to 1000000. */
  spillInFlight?: BalancerConfigInputValues['spillInFlight'];
  /** Outlier detection and ejection (circuit breaking). */
  ejection?: {
    /** Consecutive errors that eject an endpoint. Raise it if connections break now and then. Default `5`, 1 to 1000. */
    consecutiveErrors?: NonNullable<BalancerConfigInputValues['ejection']>['consecutiveErrors'];
    /** Base ejection time. The n-th consecutive ejection lasts n times as long. Use 30 s if load is light and errors are costly. Default `5000` ms, 1 to 3600000. */
    baseMs?: NonNullable<BalancerConfigInputValues['ejection']>['baseMs'];
    /** Maximum ejection time. The longest that a recovered endpoint waits for traffic. Default `30000` ms, 1 to 3600000. */
    maxMs?: NonNullable<BalancerConfigInputValues['ejection']>['maxMs'];
    /** Each healthy period of this length decrements the ejection count. Raise it for nodes that flap slowly. Default `30000` ms, 1 to 86400000. */
    forgetMs?: NonNullable<BalancerConfigInputValues['ejection']>['forgetMs'];
    /** Maximum share of ejected endpoints. One can always be ejected, but never the last. Lower it in large pools. Default `0.5`, 0 to 1. */
    ejectedRatioMax?: NonNullable<BalancerConfigInputValues['ejection']>['ejectedRatioMax'];
    /** Interval of outlier detection. It needs three endpoints with at least 20 responses each per interval. Lower it at high request rates. Default `10000` ms, 100 to 3600000. */
    intervalMs?: NonNullable<BalancerConfigInputValues['ejection']>['intervalMs'];
    /** An endpoint is ejected if its error rate exceeds three times the median plus this value. 1 disables ejection by error rate. Default `0.1`, 0 to 1. */
    errorShare?: NonNullable<BalancerConfigInputValues['ejection']>['errorShare'];
    /** An endpoint is ejected if its mean latency exceeds this multiple of the median. Raise it if endpoints differ in speed by design. Default `5`, 1 to 1000000. */
    latencyTimes?: NonNullable<BalancerConfigInputValues['ejection']>['latencyTimes'];
    /** No endpoint is ejected if the utilisation of the others would exceed this. Above 0.9 queues grow without bound. Default `0.9`. */
    utilizationMax?: NonNullable<BalancerConfigInputValues['ejection']>['utilizationMax'];
  } | undefined;
  /** Sticky sessions. */
  affinity?: {
    /** Idle timeout of a sticky session. Match how long endpoints keep session state. Default `3600000` ms, 1000 to 604800000. */
    idleMs?: NonNullable<BalancerConfigInputValues['affinity']>['idleMs'];
    /** Keeps a session on its endpoint even while that is ejected. Use it only if no other endpoint can serve the session. Default `false`. */
    strict?: NonNullable<BalancerConfigInputValues['affinity']>['strict'];
    /** Maximum number of pinned sessions. Further sessions are hashed, and may move when the endpoints change. A million takes 29 MB. Default `1000000`, 1 to 10000000. */
    sessionsMax?: NonNullable<BalancerConfigInputValues['affinity']>['sessionsMax'];
  } | undefined;
  /** Detection and mitigation of hot spots and hot keys. */
  hotspots?: {
    /** Minimum request rate of a hot spot: from this balancer, or from all if endpoints report their demand. Use a rate that one endpoint serves easily. Default `1000`, 1 to 1000000000. */
    queriesPerSecond?: NonNullable<BalancerConfigInputValues['hotspots']>['queriesPerSecond'];
    /** Minimum request rate of a hot spot, as a multiple of the median. 1 reports every busy endpoint. Default `2`, 1 to 1000. */
    medianMultiplier?: NonNullable<BalancerConfigInputValues['hotspots']>['medianMultiplier'];
    /** Reads of a hot key may go to its spare replicas, too. Needs a replica map with `spareReplicasOf`. Default `true`. */
    spread?: NonNullable<BalancerConfigInputValues['hotspots']>['spread'];
    /** Coalesces identical concurrent reads of a hot key. Applies to reads passed to `coalesce`. The manager passes those that may be stale. Default `true`. */
    coalesce?: NonNullable<BalancerConfigInputValues['hotspots']>['coalesce'];
    /** Rate limit per hot key and balancer, in requests per second. null disables the limit. Default `null`. */
    keyQueriesMax?: NonNullable<BalancerConfigInputValues['hotspots']>['keyQueriesMax'];
  } | undefined;
  /** Hedged requests. */
  hedging?: {
    /** Maximum share of requests that are hedged. Raise it if endpoints often hang and there is spare capacity. Default `0.02`, 0 to 1. */
    ratio?: NonNullable<BalancerConfigInputValues['hedging']>['ratio'];
    /** Quantile of the latencies that `times` refers to. Rarely needs tuning. Default `0.95`, 0.5 to 0.99. */
    quantile?: NonNullable<BalancerConfigInputValues['hedging']>['quantile'];
    /** Hedging delay, as a multiple of the latency quantile. For an endpoint that often hangs, the multiple is 1. Use 1 if there is spare capacity and all requests cost about the same. Default `4`, 1 to 100. */
    times?: NonNullable<BalancerConfigInputValues['hedging']>['times'];
    /** Minimum hedging delay. Set it above typical GC pauses. Default `10` ms, 0 to 3600000. */
    delayMinMs?: NonNullable<BalancerConfigInputValues['hedging']>['delayMinMs'];
  } | undefined;
  /** A route without a reported outcome expires after this time. Set it above the slowest request. Default `30000` ms, 1 to 3600000. */
  routeTtlMs?: BalancerConfigInputValues['routeTtlMs'];
  /** Maximum number of open routes. Beyond it, the oldest is closed. Set it above the peak number of requests in flight. Default `65536`, 1 to 1000000. */
  routesMax?: BalancerConfigInputValues['routesMax'];
  /** Maximum number of endpoints. The cost of a pick grows with their number. Default `1024`, 1 to 10000. */
  endpointsMax?: BalancerConfigInputValues['endpointsMax'];
};
