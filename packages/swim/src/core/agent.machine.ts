/**
 * The lifecycle of this member in the pool: it starts, joins, refutes accusations, and leaves.
 *
 * Only a running member refutes (SWIM 4.2). Once it leaves, claims of its death are true and are not refuted, and late claims that
 * it is alive are not rebroadcast.
 */
import { type Address, effect } from '@cluster/core';
import { setup } from 'xstate';

export type AgentEvent =
  | { readonly type: 'START' }
  | { readonly type: 'JOIN' }
  /** One seed has responded or failed; `remaining` seeds have done neither yet. */
  | { readonly type: 'SEED_SETTLED'; readonly remaining: number }
  | { readonly type: 'JOIN_ABORTED' }
  /** Another member claims that this one is suspect or dead. */
  | { readonly type: 'ACCUSED'; readonly incarnation: number; readonly known: number }
  /** Another member claims that this one is alive. */
  | {
      readonly type: 'OWN_ALIVE_HEARD';
      readonly incarnation: number;
      readonly known: number;
      readonly sameRecord: boolean;
      readonly elsewhere: boolean;
      readonly address: Address;
    }
  | { readonly type: 'TAGS_SET' }
  | { readonly type: 'LEAVE'; readonly othersAlive: number; readonly timeoutMs: number }
  | { readonly type: 'LEAVE_GOSSIPED' }
  | { readonly type: 'STOP' };

/** The lifecycle of a member. */
export const agentMachine = setup({
  types: { events: {} as AgentEvent },
  actions: {
    announceArrival: effect(),
    startSchedule: effect(),
    stopSchedule: effect(),
    stopProbing: effect(),
    contactSeeds: effect(),
    closeJoin: effect(),
    refute: effect<{ above: number; accused: boolean }>(),
    reportConflict: effect<{ address: Address }>(),
    announceTags: effect(),
    announceLeave: effect(),
    closeLeave: effect(),
  },
  guards: {
    isLastSeed: ({ event }) => event.type === 'SEED_SETTLED' && event.remaining === 0,
    accusationIsCurrent: ({ event }) => event.type === 'ACCUSED' && event.incarnation >= event.known,
    nameIsUsedElsewhere: ({ event }) => event.type === 'OWN_ALIVE_HEARD' && event.elsewhere,
    // The same incarnation with another record comes from before our last restart, when we had other tags.
    aliveClaimConflicts: ({ event }) =>
      event.type === 'OWN_ALIVE_HEARD' &&
      (event.incarnation > event.known || (event.incarnation === event.known && !event.sameRecord)),
    hasNoPeers: ({ event }) => event.type === 'LEAVE' && event.othersAlive === 0,
  },
  delays: { leaveTimeout: ({ event }) => (event.type === 'LEAVE' ? event.timeoutMs : 0) },
}).createMachine({
  id: 'swim.agent',
  initial: 'stopped',
  states: {
    stopped: {
      description: 'Not a member: nothing is sent, and received messages have no effect.',
      on: { START: { target: 'running', actions: ['announceArrival', 'startSchedule'] } },
    },
    running: {
      description: 'A member: it probes, gossips, and refutes false claims about itself.',
      initial: 'settled',
      on: {
        ACCUSED: {
          guard: 'accusationIsCurrent',
          actions: { type: 'refute', params: ({ event }) => ({ above: event.incarnation, accused: true }) },
        },
        OWN_ALIVE_HEARD: [
          {
            guard: 'nameIsUsedElsewhere',
            actions: { type: 'reportConflict', params: ({ event }) => ({ address: event.address }) },
          },
          {
            guard: 'aliveClaimConflicts',
            actions: {
              type: 'refute',
              params: ({ event }) => ({ above: event.incarnation, accused: false }),
            },
          },
        ],
        TAGS_SET: { actions: 'announceTags' },
        LEAVE: [
          { guard: 'hasNoPeers', target: 'left', actions: 'stopProbing' },
          { target: 'leaving', actions: ['stopProbing', 'announceLeave'] },
        ],
        STOP: { target: 'stopped', actions: ['stopProbing', 'stopSchedule'] },
      },
      states: {
        settled: {
          description: 'No join is in progress.',
          on: { JOIN: 'joining' },
        },
        joining: {
          description: 'Seeds are being contacted. The join ends when each has answered or failed.',
          entry: 'contactSeeds',
          exit: 'closeJoin',
          on: {
            SEED_SETTLED: { guard: 'isLastSeed', target: 'settled' },
            JOIN_ABORTED: 'settled',
          },
        },
      },
    },
    leaving: {
      description:
        'The leave is being gossiped. This member still answers pings, but no longer probes or refutes.',
      after: { leaveTimeout: 'left' },
      on: {
        LEAVE_GOSSIPED: 'left',
        STOP: { target: 'stopped', actions: 'stopSchedule' },
        // ACCUSED, OWN_ALIVE_HEARD: a claim that we are dead is about to be true, and a claim that we are alive is outdated.
      },
    },
    left: {
      description: 'No longer a member. The leave has been gossiped.',
      entry: ['stopSchedule', 'closeLeave'],
    },
  },
});
