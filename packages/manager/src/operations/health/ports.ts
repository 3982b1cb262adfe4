/** The path monitoring port, which `paths.ts` implements with `@cluster/health`. */
import type { CallOptions, ClusterError } from '@cluster/core';
import type { BeginCall } from '../../network/messaging/ports.ts';
import type { MeasuredPath } from '../../base/types.ts';

/** A measured path from this node. */
export interface PathView {
  readonly peer: string;
  readonly state: 'unknown' | 'up' | 'degraded' | 'down';
  readonly samples: number;
  /** Null until the first measurement. */
  readonly averageMs: number | null;
  /** The smoothed round trip, on which `state` is based. */
  readonly smoothedMs?: number | null;
  readonly p99Ms: number | null;
  readonly lossRatio: number | null;
  readonly score: number | null;
  /** One-way packet loss, from 0 to 1. Null if unknown. */
  readonly packetLoss?: number | null;
  /** What the peer acknowledged in the last 10 s. */
  readonly bandwidthMbps?: number | null;
  /** `failing`: the peer responds, but several nodes see its requests fail. */
  readonly work?: 'working' | 'doubted' | 'failing';
  /** The relay that reaches the peer better than the direct path; null: there is none. */
  readonly relay?: string | null;
}

/** The path monitoring port. */
export interface PathsPort {
  watch(peer: string): void;
  unwatch(peer: string): void;
  paths(): readonly PathView[];
  readonly beginCall: BeginCall;
  /** The measurements of another node. */
  ask(nodeId: string, options: CallOptions): Promise<readonly MeasuredPath[]>;
  /** The measurements of this node. */
  measured(): readonly MeasuredPath[];
  /** Measures the bandwidth of the path by briefly saturating it. @returns Mbit/s. */
  measureBandwidth(nodeId: string): Promise<number>;
  /** The error that stopped the monitor. Null while it is running. */
  failure(): ClusterError | null;
  stop(): void;
  metrics(): Readonly<Record<string, number>>;
}
