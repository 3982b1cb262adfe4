/**
 * Checks whether a member responds at an address: the address is pinged a few times before this member relies on it.
 *
 * memberlist admits every member that reaches it over TCP, and finds out later that the joiner's UDP address is blocked, wrong or
 * another member's. The joiner then flaps between alive and dead in every member table of the pool (memberlist #45).
 */
import { effect } from '@cluster/core';
import { setup } from 'xstate';

export type CheckEvent =
  | { readonly type: 'ANSWERED' }
  | { readonly type: 'UNANSWERED'; readonly attemptsLeft: number };

/** Checks whether one member responds at an address. */
export const checkMachine = setup({
  types: { events: {} as CheckEvent },
  actions: {
    ask: effect(),
    confirm: effect(),
    giveUp: effect(),
  },
  guards: {
    mayAskAgain: ({ event }) => event.type === 'UNANSWERED' && event.attemptsLeft > 0,
  },
}).createMachine({
  id: 'swim.check',
  initial: 'asking',
  states: {
    asking: {
      description: 'A ping for the member has been sent to its claimed address.',
      entry: 'ask',
      on: {
        ANSWERED: { target: 'there', actions: 'confirm' },
        UNANSWERED: [
          { guard: 'mayAskAgain', target: 'asking', reenter: true },
          { target: 'silent', actions: 'giveUp' },
        ],
      },
    },
    there: { type: 'final', description: 'The member has answered, so packets pass in both directions.' },
    silent: { type: 'final', description: 'No ping was answered.' },
  },
});
