/**
 * The quiescence handshake, on the leader and on its followers. Quiescence is not part of the Raft thesis: it suspends
 * the heartbeats of thesis 3.4 while the group is idle.
 *
 * The machine has no timers of its own. It runs on the leader's heartbeat timer, so that an idle leader has only one.
 */
import { effect } from '@cluster/core';
import { assign, setup } from 'xstate';

export interface QuiescenceInput {
  /** The length of one quiescent period. */
  readonly periodMs: number;
}

export interface QuiescenceContext extends QuiescenceInput {
  /** The minimum time between two attempts to quiesce. It doubles after each attempt that a member ignores. */
  readonly backoffMs: number;
}

export type QuiescenceEvent =
  /** This node has become the leader. */
  | { readonly type: 'ELECTED' }
  /** This node is no longer the leader. */
  | { readonly type: 'STEPPED_DOWN' }
  /** The leader has had no work for a period, all followers have caught up, and the backoff has passed. */
  | { readonly type: 'IDLE' }
  /**
   * The heartbeat timer fired. `missing` members have not acknowledged the latest request. `isLate`: the timer fired
   * more than an election timeout too late, because the process was suspended.
   */
  | { readonly type: 'HEARTBEAT_DUE'; readonly missing: number; readonly isLate: boolean }
  /** The last member acknowledged a renewal before the heartbeat timer fired. */
  | { readonly type: 'ALL_ACKNOWLEDGED' }
  /** The leader has handled an input other than a timer or an acknowledgement. */
  | { readonly type: 'ACTIVITY' }
  /** The leader asks this follower to expect no heartbeat for `forMs`. */
  | {
      readonly type: 'REQUESTED';
      readonly leaderId: string;
      readonly round: number;
      readonly forMs: number;
      /** This node allows quiescence, knows the leader's commit index, and finds `forMs` plausible. */
      readonly isAcceptable: boolean;
    }
  /** A peer has sent any other message. */
  | { readonly type: 'PEER_ACTIVE' }
  /** A proposal or a read waits at this follower, or the follower must stay active from now on. */
  | { readonly type: 'LEADER_NEEDED' }
  /** The connection to the leader is lost. */
  | { readonly type: 'LEADER_LOST' };

/** The backoff grows to at most this many periods. */
const backoffPeriodsMax = 64;

const acknowledge = {
  type: 'acknowledge',
  params: ({ event }: { readonly event: Extract<QuiescenceEvent, { type: 'REQUESTED' }> }) => event,
} as const;

const endOfRequest = [
  { guard: 'allAcknowledged', target: 'quiescent', actions: ['resetBackoff', 'suspendHeartbeats'] },
  { target: 'active', actions: 'increaseBackoff' },
] as const;

/** Whether a Raft group exchanges heartbeats, or has quiesced because it is idle. */
export const quiescenceMachine = setup({
  types: { context: {} as QuiescenceContext, events: {} as QuiescenceEvent, input: {} as QuiescenceInput },
  actions: {
    resetBackoff: assign(({ context }) => ({ backoffMs: context.periodMs })),
    increaseBackoff: assign(({ context }) => ({
      backoffMs: Math.min(context.backoffMs * 2, context.periodMs * backoffPeriodsMax),
    })),
    sendRequest: effect(),
    suspendHeartbeats: effect(),
    awaitRenewal: effect(),
    extendPeriod: effect(),
    resumeHeartbeats: effect(),
    acknowledge: effect<{ readonly leaderId: string; readonly round: number; readonly forMs: number }>(),
    expectHeartbeats: effect(),
    wakePeers: effect(),
  },
  guards: {
    allAcknowledged: ({ event }) => event.type === 'HEARTBEAT_DUE' && event.missing === 0,
    // The followers may have elected another leader meanwhile, so their silence is no longer expected.
    wasSuspended: ({ event }) => event.type === 'HEARTBEAT_DUE' && event.isLate,
    isAcceptable: ({ event }) => event.type === 'REQUESTED' && event.isAcceptable,
  },
}).createMachine({
  id: 'raft.quiescence',
  context: ({ input }) => ({ ...input, backoffMs: input.periodMs }),
  initial: 'active',
  states: {
    active: {
      description: 'The leader sends heartbeats, and its followers expect them (thesis 3.4).',
      on: {
        ELECTED: { actions: 'resetBackoff' },
        IDLE: { target: 'requesting', actions: 'sendRequest' },
        REQUESTED: { guard: 'isAcceptable', target: 'following', actions: acknowledge },
      },
    },
    requesting: {
      description:
        'The idle leader has asked all members to quiesce. Unless all acknowledge within one heartbeat interval, its heartbeats continue (thesis 3.4).',
      on: { HEARTBEAT_DUE: [...endOfRequest], ACTIVITY: 'active', STEPPED_DOWN: 'active' },
    },
    quiescent: {
      description:
        'All members have acknowledged. The leader sends no heartbeats for one period, and skips its quorum check (thesis 6.2).',
      on: {
        HEARTBEAT_DUE: [
          { guard: 'wasSuspended', target: 'active' },
          { target: 'renewing', actions: ['sendRequest', 'awaitRenewal'] },
        ],
        ACTIVITY: { target: 'active', actions: 'resumeHeartbeats' },
        STEPPED_DOWN: 'active',
      },
    },
    renewing: {
      description:
        'The period has ended, and the leader has requested another. The acknowledgements replace its quorum check (thesis 6.2).',
      on: {
        ALL_ACKNOWLEDGED: { target: 'quiescent', actions: 'extendPeriod' },
        HEARTBEAT_DUE: [{ guard: 'wasSuspended', target: 'active' }, ...endOfRequest],
        ACTIVITY: { target: 'active', actions: 'resumeHeartbeats' },
        STEPPED_DOWN: 'active',
      },
    },
    following: {
      description:
        'This follower has acknowledged a request. Its election timeout (thesis 3.4) starts only when the period ends.',
      on: {
        REQUESTED: { guard: 'isAcceptable', actions: acknowledge },
        PEER_ACTIVE: { target: 'active', actions: 'expectHeartbeats' },
        LEADER_NEEDED: { target: 'active', actions: ['expectHeartbeats', 'wakePeers'] },
        LEADER_LOST: 'active',
      },
    },
  },
});
