/** The IPC messages between the nemesis and the processes of a cluster of managers. */
import type { Address } from '@cluster/core';
import type { Credentials } from '../programs/protocol.ts';
import type { Branch, Contents } from './bank.ts';

export interface ManagerNodeConfig {
  readonly nodeId: string;
  readonly clusterName: string;
  readonly voters: readonly string[];
  readonly bind: Address;
  readonly transportBind: Address;
  /** Gossip addresses of nodes that are there already. */
  readonly seeds: readonly string[];
  readonly dataDir: string;
  readonly tls: Credentials;
  readonly gossipKeys: readonly string[];
  /** Whether nodes that cannot reach each other relay through another one. */
  readonly relay: boolean;
}

export interface ManagerConfig extends ManagerNodeConfig {
  readonly lifeTtlMs: number;
  /** The file to write evidence to, shared by all. */
  readonly evidence: string;
  /** The program of the threads of a SQL database; null: there is none. */
  readonly sqlWorker: string | null;
}

/** Sequential calls to another node. */
export interface Calls {
  /** Of the message that has asked for them. */
  readonly order: number;
  readonly answered: number;
}

export interface NodeStatus {
  /** Whether it leads the data's Raft group. */
  readonly leads: boolean;
}

/** The messages that every manager program sends. */
export type NodeMessage<Status> =
  | { readonly kind: 'ready'; readonly gossip: Address; readonly transport: Address }
  | { readonly kind: 'status'; readonly status: Status }
  | { readonly kind: 'failed'; readonly line: string };

export interface ManagerStatus extends NodeStatus {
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
  | { readonly kind: 'open' | 'close' | 'count' | 'stop' }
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

export interface SqlClientConfig extends Pick<SessionLoad, 'clusterName' | 'nodes' | 'tls'> {
  readonly habit: SqlClientHabit;
}

export type ToSqlClient =
  /** Starts or stops the greedy client. */
  { readonly kind: 'greed'; readonly isThere: boolean } | { readonly kind: 'finish' };

/** The ordinary client's p99 latency, without and with the greedy client. */
export interface GreedReport {
  readonly usualMs: number;
  readonly besideMs: number;
}

export type FromSqlClient =
  /** Null from the greedy client, which measures nothing. */
  | { readonly kind: 'finished'; readonly report: GreedReport | null }
  | { readonly kind: 'failed'; readonly line: string };

export interface SessionLoad {
  readonly clusterName: string;
  readonly nodes: readonly { readonly nodeId: string; readonly address: Address }[];
  readonly tls: Credentials;
  readonly history: string;
  readonly counters: string;
  readonly evidence: string;
  readonly seed: number;
  /** Clients that read and write sessions. */
  readonly clients: number;
  /** Clients that count up, each in a session of its own. */
  readonly countingClients: number;
}

export type ToSessionClients = { readonly kind: 'finish' };

export type FromSessionClients =
  | {
      readonly kind: 'progress';
      readonly answers: number;
      /** The node that answered last for a session that is always in use. */
      readonly owner: string | null;
    }
  | { readonly kind: 'finished' }
  | { readonly kind: 'failed'; readonly line: string };
