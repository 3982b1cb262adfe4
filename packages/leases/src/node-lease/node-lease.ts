/**
 * A node's lease as its users see it: sessions and transactions, whose ownership depends on it. `lease-keeper.ts` implements this
 * interface.
 */
import type { Done } from '@cluster/core';
import type { Cancellable, Commit } from '../store/control-store.ts';
import type { OwnedCommit, OwnedCommitOptions } from '../store/own-record.ts';

/** What a node lease is used for. It is listed in `life/<node>`, so that the lease controller knows what each node may own. */
export interface LeaseNeed {
  /** This node may own slots. */
  readonly sessions?: boolean | undefined;
  /** Databases that take part in transactions here. */
  readonly participants?: readonly string[] | undefined;
}

/** A change of this node's lease. */
export type NodeLeaseChange =
  /** The lease is valid: newly acquired, or renewed after it had lapsed. */
  | { readonly type: 'held'; readonly id: string }
  /** No heartbeat was acknowledged in time, or the clock jumped. The lease must not be used until it is held again. */
  | { readonly type: 'lapsed'; readonly id: string }
  /** The lease has ended permanently, and other nodes take over its work. The node acquires a new lease if it needs one. */
  | { readonly type: 'ended'; readonly id: string };

/** A node lease: the node owns its slots, locks and transactions until the lease ends. */
export interface NodeLease {
  /** Why the lease last lapsed or ended. Null: this node released it. */
  readonly lossReason?: string | null | undefined;
  /** `<node>.<random>`. Null: this node has no lease. */
  readonly id: string | null;
  /** Whether the lease is valid now. It can lapse at any time, so check before each action that depends on it. */
  isHeld(): boolean;
  /**
   * Acquires a lease if there is none. Cancelling a need keeps the lease but removes the need from `life/<node>`, and
   * the lease controller reassigns the affected work. This is how a node drains before it stops.
   */
  need(need: LeaseNeed): Cancellable;
  /**
   * Commits only if this lease has not ended, and retries if there is no response. The result is `lost` also when
   * there is no lease.
   */
  commit(commit: Commit, done: Done<OwnedCommit>, options?: OwnedCommitOptions): void;
  onChange(listener: (change: NodeLeaseChange) => void): Cancellable;
}
