/** An endpoint as its owner describes it, the load that it reports, and a copy of its statistics. */
import type { BalancerConfig } from '../config.ts';

/** An endpoint to route requests to. */
export interface EndpointInput {
  readonly nodeId: string;
  /**
   * Relative capacity; default 1. Used by weighted-round-robin, least-connections, locality-aware and session hashing; not by adaptive or
   * round-robin.
   */
  readonly weight?: number | undefined;
  readonly datacenter?: string | undefined;
  readonly rack?: string | undefined;
}

/** The load that an endpoint reports, with each response (preferred) or by gossip. */
export interface LoadReport {
  /** Operations waiting. */
  readonly queueDepth?: number | undefined;
  /** Operations in flight; used if `queueDepth` is absent. */
  readonly inFlight?: number | undefined;
  /** 0 idle … 1 fully busy. */
  readonly utilization?: number | undefined;
  /** A latency measured elsewhere, e.g. by a health probe; used only until the router has a sample of its own. */
  readonly latencyMs?: number | undefined;
}

/** Whether an endpoint is in service, ejected, being probed after an ejection, or draining. */
export type EndpointMode = 'healthy' | 'ejected' | 'probing' | 'draining';

/** 0 the same rack (or not known), 1 the same datacenter, 2 another datacenter. */
export type Tier = 0 | 1 | 2;

/** A moving average; `atMs` is when it was last updated. NaN = unknown. */
export interface Estimate {
  value: number;
  atMs: number;
}

/** A copy of the statistics of one endpoint. */
export interface Endpoint {
  readonly nodeId: string;
  weight: number;
  tier: Tier;
  mode: EndpointMode;
  /** This router's open routes. */
  inFlight: number;
  readonly queue: Estimate;
  readonly utilization: Estimate;
  /** Its value is the natural logarithm of the averaged milliseconds. */
  readonly logLatency: Estimate;
  errorStreak: number;
  /** Consecutive ejections, and since when it has been healthy. */
  ejections: number;
  healthySinceMs: number;
  /** The slot of the probe's route, counted from 1; 0 = no probe is in flight. */
  probe: number;
  /** When it was last chosen by round-robin, counted in choices. */
  turn: number;
  /** Its balance in weighted round-robin. */
  credit: number;
  /** The pick that last considered it. */
  seenBy: number;
}

/** An unknown location counts as near: a cluster without location names is in one place. */
export function tierOf(
  { datacenter, rack }: Pick<EndpointInput, 'datacenter' | 'rack'>,
  own: Pick<BalancerConfig, 'datacenter' | 'rack'>,
): Tier {
  const differ = (a: string | undefined, b: string | undefined): boolean =>
    a !== undefined && b !== undefined && a !== b;
  if (differ(datacenter, own.datacenter)) return 2;
  return differ(rack, own.rack) ? 1 : 0;
}
