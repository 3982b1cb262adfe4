/** An endpoint as its owner describes it, the load that it reports, and its status. */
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

/** The current state of an endpoint, as this balancer sees it. */
export interface EndpointStatus {
  readonly nodeId: string;
  readonly state: EndpointMode;
  readonly weight: number;
  /** Requests of this balancer that are in flight. */
  readonly inFlight: number;
  /** Moving averages; null if unknown. */
  readonly latencyMs: number | null;
  readonly queueDepth: number | null;
  readonly utilization: number | null;
  readonly errorStreak: number;
  readonly ejections: number;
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
