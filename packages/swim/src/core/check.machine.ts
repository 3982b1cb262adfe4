/**
 * Checks whether a member responds at an address: the address is pinged a few times before this member relies on it.
 *
 * memberlist admits every member that reaches it over TCP, and finds out later that the joiner's UDP address is blocked, wrong or
 * another member's. The joiner then flaps between alive and dead in every member table of the pool (memberlist #45).
 */
import { effect } from '@cluster/core';
import { setup } from 'xstate';

export type CheckEvent =
  | { readonly type: 'ACK_RECEIVED' }
  | { readonly type: 'PING_TIMEOUT'; readonly attemptsLeft: number };

/** Checks whether one member responds at an address. */
export const checkMachine = setup({
  types: { events: {} as CheckEvent },
  actions: {
    sendPing: effect(),
    confirm: effect(),
    reportUnreachable: effect(),
  },
  guards: {
    mayRetry: ({ event }) => event.type === 'PING_TIMEOUT' && event.attemptsLeft > 0,
  },
}).createMachine({
  id: 'swim.check',
  initial: 'pinging',
  states: {
    pinging: {
      description: 'A ping for the member has been sent to its claimed address.',
      entry: 'sendPing',
      on: {
        ACK_RECEIVED: { target: 'reachable', actions: 'confirm' },
        PING_TIMEOUT: [
          { guard: 'mayRetry', target: 'pinging', reenter: true },
          { target: 'unreachable', actions: 'reportUnreachable' },
        ],
      },
    },
    reachable: { type: 'final', description: 'The member has answered, so packets pass in both directions.' },
    unreachable: { type: 'final', description: 'No ping was answered.' },
  },
});
