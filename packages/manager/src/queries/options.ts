/** Options and results of the public methods, where they need a type of their own. */
import type { CallOptions } from '@cluster/core';
import type { SessionMark, SqlParams } from '@cluster/transactions';
import type { Priority } from '../types.ts';

/** The query for which `routeQuery()` chooses a node. */
export interface RouteOptions {
  /** Does not affect the choice of node. Pass the same priority to `sendMessage`. */
  readonly priority?: Priority;
  /** Routes to the owner of this session if it has one, and otherwise makes the routing sticky. */
  readonly sessionId?: string;
  /** The key that the query accesses. The query is routed to one of its `replicas`. */
  readonly key?: string;
  /**
   * The Raft group: 0 for `database` (default), or that of a shard. A read is routed to a replica, a write to the
   * leader.
   */
  readonly group?: number;
  /**
   * If false, routes to the leader. Default: the database's classification of the statement, or true without a database.
   */
  readonly readOnly?: boolean;
  readonly signal?: AbortSignal;
}

/** Options of a proposal. */
export interface ProposeOptions extends CallOptions {
  /** The Raft group: 0 for `database` (default), or that of a shard. */
  readonly group?: number;
  /** Default: the manager's own client session. */
  readonly session?: SessionMark;
}

/** The log index of a command, and its result. */
export interface ProposeResult {
  readonly index: number;
  readonly term: number;
  /** The result of the state machine. */
  readonly result: Uint8Array;
}

/** Options of a read from the local replica. */
export interface ReadOptions extends CallOptions {
  /** The Raft group: 0 for `database` (default), or that of a shard. */
  readonly group?: number;
  /**
   * `linearizable` (default), `stale`, or `lease`, which is linearizable by the leader lease if `raft.leaseReads` is on.
   */
  readonly consistency?: 'linearizable' | 'lease' | 'stale';
  readonly params?: SqlParams;
  /** A `stale` read also sees the write whose result had this `index`. */
  readonly minIndex?: number;
  /** The transport priority, if another node serves the read. Default `Normal`. */
  readonly priority?: Priority;
  /** Fails with `MANAGER_NOT_VOTER` instead of reading at another node. Use it before you read this node's database directly. */
  readonly local?: boolean;
}
