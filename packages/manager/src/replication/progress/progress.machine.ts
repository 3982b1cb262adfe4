/**
 * A read index that does not include an entry which every replica is still applying.
 *
 * Raft's read index is the commit index (thesis 6.4), so reads wait for a committed index build. But a linearizable read needs only the
 * writes that were acknowledged or read before it began, and such a write is visible at some replica. So the reader polls *all* voters and
 * learners, and uses the highest index that is visible at any. A quorum is not enough: the replica that is missing may have finished the
 * entry.
 *
 * The members must also account for processes that are not polled: their own predecessors before a restart, removed nodes, and a node that
 * a deposed leader was about to add. So a replica reports a bound only after it has passed an ordinary read barrier since its start, since
 * the Raft configuration (the *epoch*) was committed, and since its own last attempt to change it. All bounds of a poll must be of one
 * epoch. A replica may report an earlier epoch with the same members, but the leader that has committed the latest one cannot.
 * No clock is involved, and a leader election changes nothing.
 */
import { effect } from '@cluster/core';
import { failures } from '@cluster/core/support';
import { assign, setup } from 'xstate';
import type { ReadBound } from '../../network/messaging/control-schemas.ts';

export type ProgressEvent =
  /** This replica has a leader and a committed configuration, and needs a barrier. */
  | { readonly type: 'EPOCH_BEGAN'; readonly epoch: string }
  | { readonly type: 'BARRIER_PASSED'; readonly epoch: string }
  | { readonly type: 'BARRIER_FAILED'; readonly epoch: string }
  /** A snapshot has replaced the data, whose index may be lower than the one that this replica has reported. */
  | { readonly type: 'DATA_REPLACED' }
  /** `members` includes this node. */
  | { readonly type: 'POLL_DUE'; readonly members: readonly string[] }
  /** `bound` is null for a member that did not respond. */
  | { readonly type: 'REPORTED'; readonly nodeId: string; readonly bound: ReadBound | null };

interface ProgressContext {
  readonly epoch: string;
  /** The members whose response is outstanding. */
  readonly awaited: readonly string[];
  readonly bounds: readonly (ReadBound | null)[];
}

const boundsWith = ({ bounds }: ProgressContext, event: ProgressEvent): ProgressContext['bounds'] =>
  event.type === 'REPORTED' ? [...bounds, event.bound] : bounds;
const awaitedAfter = ({ awaited }: ProgressContext, event: ProgressEvent): readonly string[] =>
  awaited.filter((id) => event.type !== 'REPORTED' || id !== event.nodeId);

/** Lets linearizable reads continue while all replicas apply a long entry. */
export const replicaProgressMachine = setup({
  types: { context: {} as ProgressContext, events: {} as ProgressEvent },
  guards: {
    isOfThisEpoch: ({ context, event }) => 'epoch' in event && event.epoch === context.epoch,
    awaitsMoreReports: ({ context, event }) => awaitedAfter(context, event).length > 0,
    allBoundsAreOfThisEpoch: ({ context, event }) =>
      boundsWith(context, event).every((bound) => bound?.epoch === context.epoch),
  },
  actions: {
    enterEpoch: assign(({ event }) => ('epoch' in event ? { epoch: event.epoch } : {})),
    startPoll: assign(({ event }) => ('members' in event ? { awaited: event.members, bounds: [] } : {})),
    recordReport: assign(({ context, event }) => ({
      awaited: awaitedAfter(context, event),
      bounds: boundsWith(context, event),
    })),
    requestBarrier: effect<{ epoch: string }>(),
    /** `epoch`: the one for which this replica may report a bound; null: none. */
    publishBound: effect<{ epoch: string | null }>(),
    queryMembers: effect<{ members: readonly string[] }>(),
    /** `readIndex`: for the reads that began before the poll; null: they need Raft's. */
    endPoll: effect<{ readIndex: number | null }>(),
  },
}).createMachine({
  id: 'manager.replicaProgress',
  meta: failures({
    what: 'read barrier failed',
    code: 'MANAGER_NO_LEADER',
    on: {
      BARRIER_FAILED: 'the replica could not confirm that it has caught up',
    },
  }),
  context: { epoch: '', awaited: [], bounds: [] },
  type: 'parallel',
  states: {
    replica: {
      description: 'Whether the visible index of this replica covers all that earlier epochs have exposed.',
      initial: 'unsynced',
      on: {
        EPOCH_BEGAN: { target: '.syncing', reenter: true, actions: 'enterEpoch' },
        DATA_REPLACED: '.unsynced',
      },
      states: {
        unsynced: {
          description: 'It has just started, or its barrier has failed. It reports no bound.',
          entry: { type: 'publishBound', params: { epoch: null } },
        },
        syncing: {
          description: 'It waits for a read barrier that began in this epoch. It reports no bound.',
          entry: [
            { type: 'publishBound', params: { epoch: null } },
            { type: 'requestBarrier', params: ({ context }) => ({ epoch: context.epoch }) },
          ],
          on: {
            BARRIER_PASSED: { guard: 'isOfThisEpoch', target: 'synced' },
            BARRIER_FAILED: { guard: 'isOfThisEpoch', target: 'unsynced' },
          },
        },
        synced: {
          description: 'It has applied everything that was committed before this epoch, and reports a bound.',
          entry: { type: 'publishBound', params: ({ context }) => ({ epoch: context.epoch }) },
        },
      },
    },
    poll: {
      description: 'One poll at a time, which all waiting reads share.',
      initial: 'idle',
      states: {
        idle: {
          description: 'No poll is in flight.',
          on: { POLL_DUE: { target: 'polling', actions: 'startPoll' } },
        },
        polling: {
          description: 'Asking every voter and learner for its bound.',
          entry: { type: 'queryMembers', params: ({ context }) => ({ members: context.awaited }) },
          on: {
            REPORTED: [
              { guard: 'awaitsMoreReports', actions: 'recordReport' },
              {
                guard: 'allBoundsAreOfThisEpoch',
                target: 'idle',
                actions: {
                  type: 'endPoll',
                  params: ({ context, event }) => ({
                    readIndex: Math.max(...boundsWith(context, event).map((bound) => bound?.index ?? 0)),
                  }),
                },
              },
              { target: 'idle', actions: { type: 'endPoll', params: { readIndex: null } } },
            ],
          },
        },
      },
    },
  },
});
