/** The IPC requests to a process of managers. */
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
  /** By manager, how many members it sees as alive, including itself. */
  readonly alive: Readonly<Record<string, number>>;
  readonly joinsFailed: readonly string[];
  /** Suspicions and deaths reported for any member. */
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
  /** The longest stall of the sender's event loop. */
  readonly stoodMs: number;
}
