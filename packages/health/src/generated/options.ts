/** Generated from the schemas of the settings by `pnpm diagrams`. */
import type * as z from 'zod';
import type { healthConfigSchema } from '../config.ts';

type HealthConfigInputValues = z.input<typeof healthConfigSchema>;

export type HealthConfigInput = {
  /** Name of this node in traces. Set it if you merge the traces of several nodes. */
  nodeId?: HealthConfigInputValues['nodeId'];
  /** Probe interval per path. A shorter interval detects failures sooner, and costs more traffic. Default `5000` ms, 1 to 86400000. */
  intervalMs?: HealthConfigInputValues['intervalMs'];
  /** Random variation of the interval, as a share of it, so that nodes do not probe in lockstep. Rarely needs tuning. Default `0.1`, 0 to 0.5. */
  jitter?: HealthConfigInputValues['jitter'];
  /** Delay of the next probe after a failed one, until the path is down. With timeoutMs and fall, it determines the detection time. Default `1000` ms, 1 to 86400000. */
  retryMs?: HealthConfigInputValues['retryMs'];
  /** Probe timeout. Use several times the slowest normal round trip. Default `2000` ms, 1 to 86400000. */
  timeoutMs?: HealthConfigInputValues['timeoutMs'];
  /** Number of recent probes that the statistics cover. 100 is enough to compare paths. Default `100`, 1 to 10000. */
  windowSize?: HealthConfigInputValues['windowSize'];
  /** Consecutive failed probes that mark a path down. Raise it if paths flap. Default `3`, 1 to 1000. */
  fall?: HealthConfigInputValues['fall'];
  /** Consecutive successful probes that end an outage. Raise it if paths flap. Default `2`, 1 to 1000. */
  rise?: HealthConfigInputValues['rise'];
  /** A smoothed round trip above this degrades a path. Use the latency that your queries tolerate. Default `250` ms, 1 to 86400000. */
  degradedLatencyMs?: HealthConfigInputValues['degradedLatencyMs'];
  /** A smoothed loss above this degrades a path. One failed probe adds 0.1, which then decays. Default `0.15`, 0 to 1. */
  degradedLossRatio?: HealthConfigInputValues['degradedLossRatio'];
  /** Hysteresis: a degraded path recovers below this share of both thresholds. Lower it if paths flap around a threshold. Default `0.8`, 0 to 1. */
  recoverRatio?: HealthConfigInputValues['recoverRatio'];
  /** Datagrams per probe, for a prober that counts them. More detect a low loss rate sooner. Default `6`, 1 to 1000. */
  datagrams?: HealthConfigInputValues['datagrams'];
  /** Datagrams per probe while the path loses packets. More measure the loss more precisely. Default `60`, 1 to 1000. */
  lossyDatagrams?: HealthConfigInputValues['lossyDatagrams'];
  /** Datagrams per probe while the path carries less than 1 kB/s without loss. Default: as `datagrams`. Fewer cost less traffic, but detect loss later. 1 to 1000. */
  idleDatagrams?: HealthConfigInputValues['idleDatagrams'];
  /** Interval at which packet loss is updated. Use several probe intervals. Default `15000` ms, 1 to 86400000. */
  lossIntervalMs?: HealthConfigInputValues['lossIntervalMs'];
  /** Interval at which throughput is updated. A shorter interval shows peaks. Default `10000` ms, 1 to 86400000. */
  bandwidthIntervalMs?: HealthConfigInputValues['bandwidthIntervalMs'];
  /** Number of nodes that must see calls to a peer fail before it is `failing`. Capped at the number of watched peers. Raise it if individual nodes often have bad paths. Default `2`, 1 to 100. */
  observers?: HealthConfigInputValues['observers'];
  /** How long a peer stays `failing` before it is retried. Use the shortest time that a recovery takes. Default `30000` ms, 1 to 86400000. */
  passiveRetryMs?: HealthConfigInputValues['passiveRetryMs'];
  /** Interval of relay selection. A path that goes down gets a relay immediately. It is also the interval of path reports to other nodes. Default `60000` ms, 1 to 86400000. */
  routesIntervalMs?: HealthConfigInputValues['routesIntervalMs'];
  /** Share of the round trip that a relay must save. Lower it if every millisecond counts. Default `0.15`, 0 to 1. */
  relayGainRatio?: HealthConfigInputValues['relayGainRatio'];
  /** Time that a relay must save per round trip. Set it above the forwarding overhead of a relay. Default `2` ms, 0 to 10000. */
  relayGainMs?: HealthConfigInputValues['relayGainMs'];
  /** Consecutive evaluations needed to switch to or from a relay. Raise it if routes flap. Default `3`, 1 to 100. */
  relayRounds?: HealthConfigInputValues['relayRounds'];
  /** EWMA smoothing factor for latency and loss. Raise it to react sooner. Default `0.1`. */
  smoothing?: HealthConfigInputValues['smoothing'];
  /** Maximum number of watched paths, and of peer labels in metrics. Each path keeps `windowSize` samples in memory. Default `1024`, 1 to 100000. */
  pathsMax?: HealthConfigInputValues['pathsMax'];
};
