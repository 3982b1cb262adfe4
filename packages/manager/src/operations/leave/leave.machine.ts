/**
 * Graceful leave, on the node that leaves.
 *
 * An orchestrator may stop one voter while another is down. A voter therefore first asks the Raft
 * leader for a permit (`leave-permits.machine.ts`). A permit is valid only briefly, and a drain can take a minute, so a
 * node whose permit expired during the drain asks again immediately before it stops.
 *
 * The wait is bounded, because the orchestrator kills the process in the end. It may do so early, so the sessions do not wait.
 */
import { effect } from '@cluster/core';
import { failures } from '@cluster/core/support';
import { assign, setup } from 'xstate';

/** Timings of the leave protocol. */
export interface LeaveTimings {
  /** Delay between two permit requests, and the timeout of each. */
  readonly retryMs: number;
  /** A node stops waiting after this long without a leader: there is no quorum left to protect. */
  readonly leaderlessMs: number;
  /** How long a permit is valid. */
  readonly permitMs: number;
  /** A node with a valid permit has stopped within this time. Well above `permitMs`. */
  readonly stopMs: number;
  /** A follower that the leader has not heard from for longer does not count towards the quorum. */
  readonly silentMs: number;
}

/** The timings of a real node. */
export const leaveTimings: LeaveTimings = {
  retryMs: 500,
  leaderlessMs: 3000,
  permitMs: 1000,
  stopMs: 5000,
  silentMs: 500,
};

export type LeaveEvent =
  /** `leave()` was called on a node that may have to wait. `waitMs`: how long it may wait for a permit. */
  | { readonly type: 'LEAVE_REQUESTED'; readonly waitMs: number }
  | { readonly type: 'PERMITTED' }
  | { readonly type: 'DENIED'; readonly reason: string }
  | { readonly type: 'LEADER_MISSING' }
  /** Waiting is pointless (not a voter, fewer than three voters, no stand-in for a lost voter), or was cancelled. */
  | { readonly type: 'WAIVED' }
  /** The manager has entered its `leaving` state. */
  | { readonly type: 'DRAIN_REQUESTED' }
  | { readonly type: 'SESSIONS_DRAINED' }
  | { readonly type: 'LEADERSHIP_TRANSFERRED' }
  /** `waitMs`: how long the node may still wait for another permit. */
  | { readonly type: 'CALLS_FINISHED'; readonly waitMs: number }
  | { readonly type: 'LEASE_RELEASED' }
  | { readonly type: 'ANNOUNCED' }
  | { readonly type: 'STEP_FAILED' };

interface LeaveContext {
  readonly timings: LeaveTimings;
  readonly permit: 'none' | 'valid' | 'expired';
  readonly isDrained: boolean;
  /** Consecutive requests that found no leader. */
  readonly leaderlessCount: number;
  /** Why the last request failed. */
  readonly reason: string;
}

const proceed = (action: 'holdPermit' | 'waivePermit') =>
  [
    { guard: 'isDrained', target: 'releasingLease', actions: action },
    { target: 'cleared', actions: action },
  ] as const;

/** Graceful leave: obtains the leader's permit, drains the node, and announces the leave. */
export const leaveMachine = setup({
  types: { context: {} as LeaveContext, input: {} as LeaveTimings, events: {} as LeaveEvent },
  guards: {
    isDrained: ({ context }) => context.isDrained,
    permitExpired: ({ context }) => context.permit === 'expired',
    holdsPermit: ({ context }) => context.permit === 'valid',
    mayElectLeader: ({ context: { leaderlessCount, timings } }) =>
      leaderlessCount * timings.retryMs < timings.leaderlessMs,
  },
  delays: {
    permitWait: ({ event }) => ('waitMs' in event ? event.waitMs : 0),
    retry: ({ context }) => context.timings.retryMs,
    permitTtl: ({ context }) => context.timings.permitMs,
  },
  actions: {
    holdPermit: assign({ permit: 'valid', leaderlessCount: 0 }),
    waivePermit: assign({ permit: 'none' }),
    expirePermit: assign({ permit: 'expired' }),
    markDrained: assign({ isDrained: true }),
    noteDenial: assign(({ event }) => ({
      reason: 'reason' in event ? event.reason : '',
      leaderlessCount: 0,
    })),
    noteLeaderMissing: assign(({ context }) => ({
      reason: 'there is no leader',
      leaderlessCount: context.leaderlessCount + 1,
    })),
    beginLeave: effect(),
    requestPermit: effect(),
    reportCleared: effect(),
    drainSessions: effect(),
    transferLeadership: effect(),
    finishCalls: effect(),
    releaseLease: effect(),
    announce: effect(),
    reportLeft: effect(),
  },
}).createMachine({
  id: 'manager.leave',
  meta: failures(
    {
      what: 'leave failed',
      code: 'MANAGER_LEAVE_CUT_SHORT',
      on: {
        STEP_FAILED: 'a step failed',
      },
    },
    {
      what: 'leaving without a permit',
      code: 'MANAGER_LEAVE_CUT_SHORT',
      on: {
        'after permitWait': 'the leader granted no permit in time',
      },
    },
  ),
  context: ({ input }) => ({
    timings: input,
    permit: 'none',
    isDrained: false,
    leaderlessCount: 0,
    reason: 'waiting for the leader to permit it',
  }),
  initial: 'serving',
  states: {
    serving: {
      description: 'The node has not been asked to leave.',
      on: {
        LEAVE_REQUESTED: { target: 'awaitingPermit', actions: 'beginLeave' },
        DRAIN_REQUESTED: 'draining',
      },
    },
    awaitingPermit: {
      description:
        'The node hands over its sessions, and keeps voting until the leader confirms that the other voters form a quorum.',
      initial: 'requesting',
      after: { permitWait: proceed('waivePermit') },
      on: {
        PERMITTED: proceed('holdPermit'),
        WAIVED: proceed('waivePermit'),
        LEADER_MISSING: [
          { guard: 'mayElectLeader', target: '.backingOff', actions: 'noteLeaderMissing' },
          ...proceed('waivePermit'),
        ],
      },
      states: {
        requesting: {
          description: 'A permit request is in flight.',
          entry: 'requestPermit',
          on: { DENIED: { target: 'backingOff', actions: 'noteDenial' } },
        },
        backingOff: {
          description: 'No permit was granted. Waiting to retry.',
          after: { retry: 'requesting' },
        },
      },
    },
    cleared: {
      description: 'The wait is over. The manager is about to enter its `leaving` state.',
      entry: 'reportCleared',
      on: { DRAIN_REQUESTED: 'draining' },
    },
    draining: {
      description: 'The node hands over its work, and still votes.',
      initial: 'sessions',
      after: { permitTtl: { guard: 'holdsPermit', actions: 'expirePermit' } },
      on: {
        CALLS_FINISHED: [
          { guard: 'permitExpired', target: 'awaitingPermit', actions: 'markDrained' },
          { target: 'releasingLease' },
        ],
        WAIVED: { actions: 'waivePermit' },
        STEP_FAILED: 'left',
      },
      states: {
        sessions: {
          description: 'Migrating sessions and backup replicas to other nodes.',
          entry: 'drainSessions',
          on: { SESSIONS_DRAINED: 'leadership' },
        },
        leadership: {
          description: 'Transferring Raft leadership, so that writes need not wait for an election.',
          entry: 'transferLeadership',
          on: { LEADERSHIP_TRANSFERRED: 'calls' },
        },
        calls: {
          description: 'Finishing the calls and transactions in flight, and rejecting new ones.',
          entry: 'finishCalls',
        },
      },
    },
    releasingLease: {
      description: 'Releasing the node lease, so that other nodes take over without waiting for its TTL.',
      entry: 'releaseLease',
      on: { LEASE_RELEASED: 'announcing', STEP_FAILED: 'left' },
    },
    announcing: {
      description: 'Announcing the leave by gossip.',
      entry: 'announce',
      on: { ANNOUNCED: 'left', STEP_FAILED: 'left' },
    },
    left: {
      description: 'The node has left, and may stop.',
      type: 'final',
      entry: 'reportLeft',
    },
  },
});
