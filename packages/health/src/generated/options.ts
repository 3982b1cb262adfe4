/** Generated from the schemas of the settings by `pnpm diagrams`. */
import type * as z from 'zod';
import type { healthConfigSchema } from '../config.ts';

type HealthConfigInputValues = z.input<typeof healthConfigSchema>;

export type HealthConfigInput = {
  /** Name of this node in traces. Set it where traces of several nodes meet. */
  nodeId?: HealthConfigInputValues['nodeId'];
  /** Time between two probes of a path. Shorter notices sooner and costs one message per path each time. Default `5000` ms, 1 to 86400000. */
  intervalMs?: HealthConfigInputValues['intervalMs'];
  /** Each interval is longer or shorter by up to this share, so that nodes do not probe in step. Leave it. Default `0.1`, 0 to 0.5. */
  jitter?: HealthConfigInputValues['jitter'];
  /** After a lost probe, the next one comes after this time, until the path is down. With timeoutMs and fall, the time to notice that a path is down. Default `1000` ms, 1 to 86400000. */
  retryMs?: HealthConfigInputValues['retryMs'];
  /** A probe not answered by then is lost. Several times the slowest good round trip. Default `2000` ms, 1 to 86400000. */
  timeoutMs?: HealthConfigInputValues['timeoutMs'];
  /** The figures are those of so many probes. 100 are good for comparing paths. Default `100`, 1 to 10000. */
  windowSize?: HealthConfigInputValues['windowSize'];
  /** Probes lost in a row that take a path down. With intervalMs, the time to notice. Default `3`, 1 to 1000. */
  fall?: HealthConfigInputValues['fall'];
  /** Probes answered in a row that bring a path back. Raise it where paths flap. Default `2`, 1 to 1000. */
  rise?: HealthConfigInputValues['rise'];
  /** A smoothed round trip above this degrades a path. What your queries can bear. Default `250` ms, 1 to 86400000. */
  degradedLatencyMs?: HealthConfigInputValues['degradedLatencyMs'];
  /** A smoothed loss above this degrades a path. One lost probe counts 0.1, and fades. Default `0.15`, 0 to 1. */
  degradedLossRatio?: HealthConfigInputValues['degradedLossRatio'];
  /** A degraded path is good again below this share of both thresholds. Lower it where paths waver at a threshold. Default `0.8`, 0 to 1. */
  recoverRatio?: HealthConfigInputValues['recoverRatio'];
  /** Datagrams in a probe, for a prober that numbers them. More find a small loss sooner. Default `6`, 1 to 1000. */
  datagrams?: HealthConfigInputValues['datagrams'];
  /** Datagrams in a probe while some are lost, to measure the loss better. More tell the loss more exactly. Default `60`, 1 to 1000. */
  lossyDatagrams?: HealthConfigInputValues['lossyDatagrams'];
  /** Datagrams in a probe while the path carries less than 1 kB/s and loses nothing. Default: as `datagrams`. Fewer cost less, and notice later that loss begins. 1 to 1000. */
  idleDatagrams?: HealthConfigInputValues['idleDatagrams'];
  /** Time between two figures of packet loss. Several probes long. Default `15000` ms, 1 to 86400000. */
  lossIntervalMs?: HealthConfigInputValues['lossIntervalMs'];
  /** Time between two figures of bandwidth. Shorter shows peaks. Default `10000` ms, 1 to 86400000. */
  bandwidthIntervalMs?: HealthConfigInputValues['bandwidthIntervalMs'];
  /** How many nodes must see a peer fail its work, before it counts as failing. In a cluster of two, one. More where the paths of single nodes often fail. Default `2`, 1 to 100. */
  observers?: HealthConfigInputValues['observers'];
  /** How long a peer that fails its work gets none. Then it is tried again. As long as a repair takes at least. Default `30000` ms, 1 to 86400000. */
  workRetryMs?: HealthConfigInputValues['workRetryMs'];
  /** Time between two choices of relays. When a path goes down, its relay is chosen at once. This node reports its paths to the others as often. Default `60000` ms, 1 to 86400000. */
  routesIntervalMs?: HealthConfigInputValues['routesIntervalMs'];
  /** Share of the round trip that a relay must save. Lower it where every millisecond counts. Default `0.15`, 0 to 1. */
  relayGainRatio?: HealthConfigInputValues['relayGainRatio'];
  /** Time that a relay must save, too. Above what the work of a relay costs. Default `2` ms, 0 to 10000. */
  relayGainMs?: HealthConfigInputValues['relayGainMs'];
  /** How many choices in a row must find the relay better, or no longer better. Raise it where routes flap. Default `3`, 1 to 100. */
  relayRounds?: HealthConfigInputValues['relayRounds'];
  /** Share of the newest probe in the smoothed figures. Raise it to react sooner. Default `0.1`. */
  smoothing?: HealthConfigInputValues['smoothing'];
  /** Paths watched, and peer labels in metrics; more are refused and counted. Each costs its window. Default `1024`, 1 to 100000. */
  pathsMax?: HealthConfigInputValues['pathsMax'];
};
