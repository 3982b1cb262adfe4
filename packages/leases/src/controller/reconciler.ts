/**
 * Reconcilers are the lease controller's work besides expiring leases. Sessions and transactions each provide their
 * own.
 *
 * A reconciler compares the control store with the desired state and makes the changes that are possible now. Its
 * progress is stored only in the control store, so the next controller resumes where this one stopped.
 */
import type { Done } from '@cluster/core';
import { type Commit, recordLimits } from '../store/control-store.ts';
import type { FailoverStep } from '../store/keys.ts';
import type { OwnedCommit, OwnedCommitOptions } from '../store/own-record.ts';
import type { RecordsView } from '../store/records-view.ts';

/**
 * Maximum number of records that a reconciler may change in one commit. Each change may also rewrite a failover
 * record, and the controller's own record adds one condition; the total must stay within the store's limits.
 */
export const passChangesMax = Math.floor((recordLimits.conditionsMax - 1) / 2);

/** Failover work done by a commit. It is added atomically to `failover/<lease>`, so it is counted exactly once. */
export interface FailoverWork {
  readonly lease: string;
  readonly sessions?: number;
  readonly lost?: number;
  readonly transactions?: number;
}

/** What a reconciler may use while this node is the lease controller. */
export interface ControllerContext {
  readonly records: RecordsView;
  /** Commits only if this node is still the lease controller. */
  commit(
    commit: Commit,
    done: Done<OwnedCommit>,
    options?: OwnedCommitOptions & { readonly work?: readonly FailoverWork[] },
  ): void;
}

/** The result of a reconciliation pass. */
export interface PassReport {
  /**
   * Ended leases with work remaining; the failovers of all others advance. In the `load` step, any entry means that
   * the slots are still unbalanced.
   */
  readonly left: ReadonlySet<string>;
  /** Requests another pass after this delay, even if no record changes. */
  readonly againMs?: number;
}

/** Work that the lease controller does for leases that have ended. */
export interface Reconciler {
  /** The step of a failover that this reconciler completes. */
  readonly step: Exclude<FailoverStep, 'done'>;
  /**
   * Called when this node becomes the lease controller, after each control store change, and after `againMs`. Calls
   * never overlap; a change during a pass triggers another pass. An error is logged, and the pass is retried after a
   * second. A failed assertion stops the lease controller instead.
   */
  reconcile(context: ControllerContext, done: Done<PassReport>): void;
}
