/**
 * One transaction, as its coordinator sees it: two-phase commit with presumed abort.
 *
 * The decision is a record in the replicated control store, so no participant depends on this node. If this node is unresponsive, a
 * participant that waits for the outcome writes "aborted" to the control store. A late commit is then refused there.
 */
import { effect } from '@cluster/core';
import { failures } from '@cluster/core/support';
import { setup } from 'xstate';

export type CoordinatorEvent =
  /** The caller wants to commit. */
  | { readonly type: 'PREPARE' }
  /** The caller aborts. */
  | { readonly type: 'ABORT' }
  | { readonly type: 'ALL_YES' }
  /** A participant voted no, or its response was lost. */
  | { readonly type: 'REFUSED' }
  /** The transaction has timed out. */
  | { readonly type: 'DEADLINE' }
  /** The commit decision is in the control store. */
  | { readonly type: 'DECIDED' }
  /** The control store has an abort that another node has written. */
  | { readonly type: 'OVERRULED' }
  /** This node has lost its lease, and may decide nothing any more. */
  | { readonly type: 'LEASE_LOST' }
  | { readonly type: 'ALL_ACKNOWLEDGED' };

/** One transaction at its coordinator. */
export const coordinatorMachine = setup({
  types: { events: {} as CoordinatorEvent },
  actions: {
    sendPrepare: effect(),
    writeDecision: effect(),
    notifyParticipants: effect<{ outcome: 'committed' | 'aborted' }>(),
    notifyCaller: effect<{ outcome: 'committed' | 'aborted' | 'unknown' }>(),
    forget: effect(),
  },
}).createMachine({
  id: 'transactions.coordinator',
  meta: failures(
    {
      what: 'transaction aborted',
      code: 'MANAGER_TRANSACTION_REFUSED',
      to: 'aborting',
      on: {
        REFUSED: 'a participant voted no',
        DEADLINE: 'it timed out',
        LEASE_LOST: 'the coordinator lost its node lease',
        OVERRULED: 'a participant timed out waiting for the decision',
      },
    },
    {
      what: 'transaction outcome unknown',
      code: 'MANAGER_TRANSACTION_UNKNOWN',
      to: 'unknown',
      on: {
        LEASE_LOST: 'the coordinator lost its node lease while the decision was in flight',
      },
    },
  ),
  initial: 'working',
  states: {
    working: {
      description:
        'Statements run at the participants. Their effects are neither durable nor visible to other transactions.',
      on: { PREPARE: 'preparing', ABORT: 'aborting', DEADLINE: 'aborting', LEASE_LOST: 'aborting' },
    },
    preparing: {
      description:
        'Phase one: each participant is asked for its vote. If this node crashes now, the transaction aborts.',
      entry: 'sendPrepare',
      on: {
        ALL_YES: 'deciding',
        REFUSED: 'aborting',
        ABORT: 'aborting',
        DEADLINE: 'aborting',
        LEASE_LOST: 'aborting',
      },
    },
    deciding: {
      description:
        'The commit decision is being written to the control store. It may already be durable, so neither a timeout nor the caller can abort.',
      entry: 'writeDecision',
      on: { DECIDED: 'committing', OVERRULED: 'aborting', LEASE_LOST: 'unknown' },
    },
    committing: {
      description:
        'Phase two: the transaction is committed. The outcome is resent until every participant acknowledges it.',
      entry: [
        { type: 'notifyCaller', params: { outcome: 'committed' } },
        { type: 'notifyParticipants', params: { outcome: 'committed' } },
      ],
      // Without its lease this node cannot remove the record; the lease controller resends the commit and does that.
      on: { ALL_ACKNOWLEDGED: 'ended', LEASE_LOST: 'ended' },
    },
    aborting: {
      description:
        'The transaction is aborted. No record is written (presumed abort). Notifying the participants releases their locks sooner.',
      entry: [
        { type: 'notifyCaller', params: { outcome: 'aborted' } },
        { type: 'notifyParticipants', params: { outcome: 'aborted' } },
      ],
      // A participant that cannot be reached finds out the outcome by itself.
      on: { ALL_ACKNOWLEDGED: 'ended', LEASE_LOST: 'ended', DEADLINE: 'ended' },
    },
    unknown: {
      description:
        'The node lease expired while the commit decision was in flight. The participants read the outcome from the control store.',
      entry: [{ type: 'notifyCaller', params: { outcome: 'unknown' } }, 'forget'],
    },
    ended: {
      description: 'The coordinator has finished with the transaction.',
      entry: 'forget',
    },
  },
});
