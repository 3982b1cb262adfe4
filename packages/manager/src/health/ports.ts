/** The path monitoring port, which `paths.ts` implements with `@cluster/health`. */
import type { CallOptions, ClusterError } from '@cluster/core';
import type { BeginCall } from '../messaging/ports.ts';
import type { MeasuredPath } from '../types.ts';

/** A measured path from this node. */
export interface PathView {
  readonly peer: string;
  readonly state: 'unknown' | 'up' | 'degraded' | 'down';
  readonly samples: number;
  /** Null while nothing was measured. */
  readonly averageMs: number | null;
  readonly p99Ms: number | null;
  readonly lossRatio: number | null;
  readonly score: number | null;
  /** Datagrams lost in one direction, 0 … 1; null where it cannot be known. */
  readonly packetLoss?: number | null;
  /** What the peer acknowledged in the last 10 s. */
  readonly bandwidthMbps?: number | null;
  /** `failing`: several nodes see the peer fail its work, though it answers. */
  readonly work?: 'working' | 'doubted' | 'failing';
  /** The relay that reaches the peer better than the direct path; null: there is none. */
  readonly relay?: string | null;
}

/** The measurement of paths, as the manager uses it. */
export interface PathsComponent {
  watch(peer: string): void;
  unwatch(peer: string): void;
  paths(): readonly PathView[];
  readonly beginCall?: BeginCall | undefined;
  /** The measurements of another node. */
  ask?(nodeId: string, options: CallOptions): Promise<readonly MeasuredPath[]>;
  /** The measurements of this node. */
  measured?(): readonly MeasuredPath[];
  /** Measures the capacity of the path by filling it for a moment. @returns Mbit/s. */
  measureBandwidth?(nodeId: string): Promise<number>;
  /** Why it has stopped by itself; null while it works. */
  failure?(): ClusterError | null;
  stop(): void;
  metrics(): Readonly<Record<string, number>>;
}
