/**
 * How a host deletes its replica of a placed shard after it was removed from the shard.
 *
 * The host first stops the replica, and only then asks the shard's leader. A running replica could be added again, and acknowledge entries,
 * while the confirmation is on its way. Reports, settings, timeouts and `LeftOut` only start an attempt, and never justify a deletion.
 *
 * The leader must also prove that it descends from the replica. A replica for which no proof can exist is set aside instead.
 *
 * Nothing of an attempt is stored. After a crash the replica has a tombstone, or it opens as any other.
 */
import { effect } from '@cluster/core';
import { failures } from '@cluster/core/support';
import { assign, setup } from 'xstate';

export type DeletionEvent =
  /** There is a new sign that the shard's configuration omits this node. */
  | { readonly type: 'SUSPECTED'; readonly isEmpty: boolean }
  /** There is no such sign any more, or no replica. */
  | { readonly type: 'DISMISSED' }
  | { readonly type: 'DRY_RUN_PASSED' }
  | { readonly type: 'CLOSED' }
  | { readonly type: 'CONFIRMED' }
  /** The replica is a fork, or cannot be compared with the leader. */
  | { readonly type: 'UNPROVABLE' }
  | { readonly type: 'REFUSED'; readonly reason: string }
  | { readonly type: 'REOPENED' }
  | { readonly type: 'DELETED' }
  /** The disk or the database has failed. */
  | { readonly type: 'FAILED'; readonly reason: string; readonly hasTombstone: boolean };

/** A leader opens an empty replica before it adds that to the configuration. */
const delayMs = { first: 500, ofEmpty: 5000, last: 30_000 };

/** Deletes a replica once the shard's leader has confirmed that it is not needed. */
export const deletionMachine = setup({
  types: { context: {} as { readonly delayMs: number }, events: {} as DeletionEvent },
  guards: { hasTombstone: ({ event }) => event.type === 'FAILED' && event.hasTombstone },
  delays: { backoff: ({ context }) => context.delayMs },
  actions: {
    resetBackoff: assign({
      delayMs: ({ event }) => (event.type === 'SUSPECTED' && event.isEmpty ? delayMs.ofEmpty : delayMs.first),
    }),
    backOff: assign({ delayMs: ({ context }) => Math.min(2 * context.delayMs, delayMs.last) }),
    requestDryRun: effect(),
    closeReplica: effect(),
    requestPermit: effect(),
    deleteReplica: effect(),
    setReplicaAside: effect(),
    reopenReplica: effect(),
    unlockReplica: effect(),
    removeFiles: effect(),
  },
}).createMachine({
  id: 'manager.deletion',
  meta: failures({
    what: 'replica not deleted',
    code: 'RAFT_STORAGE_FAILED',
    on: { FAILED: 'its disk or its database has failed' },
  }),
  context: { delayMs: delayMs.first },
  initial: 'idle',
  // SUSPECTED is ignored during an attempt.
  states: {
    idle: {
      description: 'This node has no replica, or nothing suggests that it was removed from the shard.',
      on: { SUSPECTED: { target: 'waiting', actions: 'resetBackoff' } },
    },
    waiting: {
      description: 'The replica is kept. The next attempt follows with exponential backoff.',
      after: { backoff: { target: 'probing', actions: 'backOff' } },
      on: { SUSPECTED: { target: 'waiting', reenter: true, actions: 'resetBackoff' } },
    },
    probing: {
      description:
        'The replica still runs. A dry run at the leader avoids stopping one that is needed, but permits nothing.',
      entry: 'requestDryRun',
      on: { DRY_RUN_PASSED: 'closing', REFUSED: 'waiting', DISMISSED: 'idle' },
    },
    closing: {
      description: 'Stopping the replica. Nothing else can open it until this attempt has ended.',
      entry: 'closeReplica',
      on: {
        CLOSED: 'confirming',
        FAILED: 'reopening',
        DISMISSED: { target: 'idle', actions: 'unlockReplica' },
      },
    },
    confirming: {
      description:
        'The replica is stopped. The leader commits a barrier, and checks that enough healthy voters have applied it. Its history must contain all that the replica knows to be committed.',
      entry: 'requestPermit',
      on: { CONFIRMED: 'deleting', UNPROVABLE: 'settingAside', REFUSED: 'reopening' },
    },
    reopening: {
      description: 'The replica starts again, which voids the request.',
      entry: 'reopenReplica',
      exit: 'unlockReplica',
      on: { REOPENED: 'waiting', FAILED: 'waiting' },
    },
    deleting: {
      description: 'Writing the tombstone, and then removing the files.',
      entry: 'deleteReplica',
      on: {
        DELETED: { target: 'idle', actions: 'unlockReplica' },
        FAILED: [
          { guard: 'hasTombstone', target: 'unfinished', actions: 'unlockReplica' },
          { target: 'reopening' },
        ],
      },
    },
    settingAside: {
      description:
        'Copying the replica to where only an operator deletes it, and then ending it as in a deletion.',
      entry: 'setReplicaAside',
      on: {
        DELETED: { target: 'idle', actions: 'unlockReplica' },
        FAILED: [
          { guard: 'hasTombstone', target: 'unfinished', actions: 'unlockReplica' },
          { target: 'reopening' },
        ],
      },
    },
    unfinished: {
      description: 'The replica is deleted, but some of its files could not be removed.',
      after: { backoff: { target: 'cleaning', actions: 'backOff' } },
    },
    cleaning: {
      description: 'Removing those files, unless a new replica has replaced them.',
      entry: 'removeFiles',
      on: { DELETED: 'idle', FAILED: 'unfinished' },
    },
  },
});
