import type { AnyLogger, Clock, Done, Metrics, Recording, Tracer } from '@cluster/core';
import type { ReportedLink } from './core/link.ts';

/** The result of a probe. */
export interface ProbeAnswer {
  readonly roundTripMs: number;
  /** How many datagrams were sent and acknowledged, for packet loss. Absent if the prober does not count datagrams. */
  readonly datagrams?: { readonly sent: number; readonly answered: number };
}

/** Sends a probe to a peer and waits for the response. If it throws or rejects, the error is logged and the probe counts as lost. */
export interface Prober {
  /**
   * @param done the round trip in milliseconds, or the error. A late or second call is ignored.
   * @param datagrams how many to send, for a prober that counts datagrams.
   * @param timeoutMs the monitor's `timeoutMs`, after which it counts the probe as lost.
   */
  probe(peer: string, done: Done<number | ProbeAnswer>, datagrams?: number, timeoutMs?: number): void;
}

/** What a node shares with the others: its paths, and the peers whose calls it sees failing. */
export interface HealthReport {
  readonly links: readonly ReportedLink[];
  readonly doubted: readonly string[];
}

/** The ports of a health monitor. */
export interface HealthPorts {
  readonly clock: Clock;
  readonly prober: Prober;
  /** Seeds the jitter. The same seed and responses give the same schedule. */
  readonly seed: number;
  /** The total bytes that a peer has acknowledged, or null if unknown. Required for `bandwidthMbps`. */
  readonly acknowledgedBytes?: ((peer: string) => number | null) | undefined;
  /** Sends a number of bytes, and completes when the peer has received them. For {@link HealthMonitor.measureBandwidth}. */
  readonly sendTrain?: ((peer: string, bytes: number, done: Done<void>) => void) | undefined;
  /**
   * Sends the report to the other nodes. Each passes it to {@link HealthMonitor.receiveReport} and responds with its own
   * {@link HealthMonitor.report}, which you pass to this monitor. Required for relays, and for confirming gray failures.
   */
  readonly tell?: ((report: HealthReport) => void) | undefined;
  readonly metrics?: Metrics | undefined;
  readonly logger?: AnyLogger | undefined;
  readonly tracer?: Tracer | undefined;
  /** Backs `dumpTrace()` and `inspectUrl`. Set by `startHealth`. */
  readonly recording?: Recording | undefined;
}
