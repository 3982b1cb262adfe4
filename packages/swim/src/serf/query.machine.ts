/** A query from this member to the pool. Responses count until it times out. */
import { effect } from '@cluster/core';
import { setup } from 'xstate';

export type QueryEvent =
  | { readonly type: 'ASKED'; readonly timeoutMs: number }
  | { readonly type: 'ANSWERED'; readonly isNew: boolean }
  | { readonly type: 'CANCELLED' };

/** A query from its first packet to its last response. */
export const queryMachine = setup({
  types: { events: {} as QueryEvent },
  actions: {
    deliverAnswer: effect(),
    finish: effect(),
  },
  guards: {
    answerIsNew: ({ event }) => event.type === 'ANSWERED' && event.isNew,
  },
  delays: { queryTimeout: ({ event }) => (event.type === 'ASKED' ? event.timeoutMs : 0) },
}).createMachine({
  id: 'swim.query',
  initial: 'new',
  states: {
    new: {
      description: 'The query has not been sent yet.',
      on: { ASKED: 'open' },
    },
    open: {
      description: 'The query has been sent. Each member may send one ack and one response.',
      after: { queryTimeout: { target: 'closed', actions: 'finish' } },
      on: {
        ANSWERED: { guard: 'answerIsNew', actions: 'deliverAnswer' },
        CANCELLED: { target: 'closed', actions: 'finish' },
      },
    },
    closed: { type: 'final', description: 'Over: later answers are ignored.' },
  },
});
