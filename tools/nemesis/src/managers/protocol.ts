/** The IPC messages between the nemesis and the processes of a cluster of managers. */
import type { NodeMessage } from '@cluster/programs/child';
import type { ClientAccess } from '@cluster/programs/cluster';
import type { LeaderStatus } from '../faulty-cluster.ts';
import type { Branch, Contents } from './bank.ts';

export interface ManagerSettings {
  /** Whether nodes that cannot reach each other relay through another one. */
  readonly relay: boolean;
  readonly leaseTtlMs: number;
  /** The file to write evidence to, shared by all. */
  readonly evidence: string;
  readonly hasSql: boolean;
}

/** Sequential calls to another node. */
export interface Calls {
  /** Of the message that has asked for them. */
  readonly order: number;
  readonly answered: number;
}

export interface ManagerStatus extends LeaderStatus {
  readonly isController: boolean;
  readonly holdsLease: boolean;
  /** Transfers that its teller knows to be committed. */
  readonly transfers: number;
  readonly calls: Calls | null;
  /** Connections that are relayed through another node. */
  readonly relayed: number;
}

export interface BankCount {
  readonly branches: Readonly<Record<Branch, Contents>>;
  readonly inDoubt: readonly string[];
}

export type ToManager =
  | { readonly kind: 'open' | 'close' | 'count' }
  /** Die when the next transaction that this node coordinates has its last yes vote, and is not decided yet. */
  | { readonly kind: 'dieDeciding' }
  /** Call this node again and again, until the next order. */
  | { readonly kind: 'call'; readonly nodeId: string; readonly order: number };

export type FromManager =
  | NodeMessage<ManagerStatus>
  | { readonly kind: 'failoverStarted'; readonly nodeId: string }
  | { readonly kind: 'closed' }
  | { readonly kind: 'counted'; readonly count: BankCount };

/** `ordinary`: sequential queries. `greedy`: endless queries, huge ones, and many concurrent ones. */
export type SqlClientHabit = 'ordinary' | 'greedy';

export interface SqlClientConfig extends ClientAccess {
  readonly habit: SqlClientHabit;
}

/** Starts or stops the greedy client. */
export type ToSqlClient = { readonly kind: 'greed'; readonly isThere: boolean };

/** The ordinary client's p99 latency, without and with the greedy client. */
export interface GreedReport {
  readonly usualMs: number;
  readonly besideMs: number;
}

/** The report of the greedy client is null, because it measures nothing. */
export type FromSqlClient = { readonly kind: 'finished'; readonly report: GreedReport | null };

export interface SessionLoad extends ClientAccess {
  readonly history: string;
  readonly counters: string;
  readonly evidence: string;
  readonly seed: number;
  /** Clients that read and write sessions. */
  readonly clients: number;
  /** Clients that count up, each in a session of its own. */
  readonly countingClients: number;
}

export interface FromSessionClients {
  readonly kind: 'progress';
  readonly answers: number;
  /** The node that answered last for a session that is always in use. */
  readonly owner: string | null;
}
