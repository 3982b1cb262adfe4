/** What a process of managers is asked. */
import type { Address } from '@cluster/core';
import type { IssuedIdentity } from '@cluster/manager/certificates';

export interface ManagerOrder {
  readonly nodeId: string;
  readonly tls: IssuedIdentity;
  readonly bind: Address;
  readonly seeds: readonly string[];
}

export interface StartOrder {
  readonly clusterName: string;
  readonly gossipKey: string;
  readonly voters: readonly string[];
  readonly managers: readonly ManagerOrder[];
}

export type FirstCallsOrder = Omit<StartOrder, 'voters'>;

export interface ManagersView {
  /** By manager, how many it holds for alive, itself included. */
  readonly alive: Readonly<Record<string, number>>;
  readonly joinsFailed: readonly string[];
  /** Suspicions and deaths that were told, of whomever. */
  readonly suspicions: number;
  readonly deaths: number;
}

export interface BroadcastOrder {
  readonly from: string;
  readonly bytes: number;
}

export interface BroadcastFigures {
  readonly tookMs: number;
  readonly delivered: number;
  readonly failed: number;
  /** The longest time for which the sender's event loop stood still. */
  readonly stoodMs: number;
}
