/** The IPC messages between the demo's processes (never sent over the cluster's network). */
import type { RestartProgress, ShardStatus } from '@cluster/manager';
import type { Evidence } from '@cluster/nemesis/bank';
import type { NodeMessage } from '@cluster/programs/child';
import type { ClientAccess } from '@cluster/programs/cluster';
import type { SessionLoadReport } from './rolling/session-load.ts';

export interface NodeSettings {
  /** Default: all nodes are voters. */
  readonly voters?: { readonly expect: number; readonly replaceAfterMs: number };
  readonly rack: string;
  /** The etcd that serves as the control store; null: a Raft group does. */
  readonly etcdEndpoints: readonly string[] | null;
  /** Has the databases of the bank instead of the ledger. */
  readonly bank?: boolean;
  /** Has these shards instead of a main database. */
  readonly shards?: { readonly count: number; readonly replicas: 3 };
  /** Serves counter sessions. */
  readonly sessions?: boolean;
}

export interface ClientConfig extends ClientAccess {
  readonly writesPerSecond: number;
  readonly readsPerSecond: number;
  /** Calls to sessions besides; null: none. */
  readonly sessions: { readonly count: number; readonly callsPerSecond: number } | null;
}

export interface NodeStatus {
  readonly nodeId: string;
  readonly role: string;
  readonly term: number;
  readonly leaderId: string | null;
  /** Empty on a spare. */
  readonly voters: readonly string[];
  /** How many more voters may fail, over all Raft groups. */
  readonly faultTolerance: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  /** Queries this node has executed or led since it started. */
  readonly queriesServed: number;
  /** The state of every member as this node sees it. */
  readonly members: Readonly<Record<string, string>>;
}

/** `atMs` is the machine's wall clock with sub-millisecond digits: all processes share it. */
export type FromNode =
  | NodeMessage<NodeStatus>
  | { readonly kind: 'leased' }
  | {
      readonly kind: 'event';
      readonly atMs: number;
      readonly event: string;
      readonly subject: string;
      readonly text: string;
    }
  /** It has carried out this request. */
  | { readonly kind: 'bank'; readonly act: BankAct }
  | { readonly kind: 'evidence'; readonly evidence: Evidence }
  | { readonly kind: 'counted'; readonly cents: number; readonly inDoubt: readonly string[] }
  | { readonly kind: 'written'; readonly write: AcknowledgedWrite }
  | { readonly kind: 'writeFailed'; readonly error: string }
  | { readonly kind: 'shards'; readonly shards: readonly ShardStatus[] }
  | { readonly kind: 'stored'; readonly ids: readonly number[] }
  /** Its rolling restart wants this node restarted, and waits for `restarted`. */
  | { readonly kind: 'restart'; readonly nodeId: string }
  | { readonly kind: 'restartProgress'; readonly progress: RestartProgress }
  /** `error` is null when all nodes have been restarted. */
  | { readonly kind: 'restartEnded'; readonly error: string | null };

export type ToNode =
  /** Answered with `leased` once the node holds its node lease. */
  | { readonly kind: 'awaitLease' }
  | { readonly kind: 'rollingRestart'; readonly soakMs: number }
  | { readonly kind: 'restarted'; readonly nodeId: string }
  | { readonly kind: 'bank'; readonly act: BankAct }
  | { readonly kind: 'grow'; readonly act: GrowAct };

/** `write`: fills the shards, and keeps writing. `count`: stops that, and responds with `stored`. */
export type GrowAct = 'write' | 'count';

/** `found`: creates the accounts. `open` and `close`: start and stop its teller. `count`: adds up the local balances. */
export type BankAct = 'found' | 'open' | 'close' | 'count';

/** A write the cluster has acknowledged. */
export interface AcknowledgedWrite {
  readonly id: number;
  readonly startedMs: number;
  readonly acknowledgedMs: number;
}

export interface FromClient {
  readonly kind: 'progress';
  /** Since the last message. */
  readonly writes: readonly AcknowledgedWrite[];
  readonly reads: number;
  readonly failed: number;
  readonly lastError: string | null;
  /** The highest latency of a successful query. */
  readonly longestMs: number;
  readonly sessions: SessionLoadReport | null;
}

export const wallNowMs = (): number => performance.timeOrigin + performance.now();
