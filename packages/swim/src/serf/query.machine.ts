/** A query from this member to the pool. Responses count until it times out. */
import { effect } from '@cluster/core';
import { setup } from 'xstate';

export type QueryEvent =
  | { readonly type: 'SENT'; readonly timeoutMs: number }
  | { readonly type: 'RESPONSE_RECEIVED'; readonly isNew: boolean }
  | { readonly type: 'CANCELLED' };

/** A query from its first packet to its last response. */
export const queryMachine = setup({
  types: { events: {} as QueryEvent },
  actions: {
    deliverResponse: effect(),
    finish: effect(),
  },
  guards: {
    responseIsNew: ({ event }) => event.type === 'RESPONSE_RECEIVED' && event.isNew,
  },
  delays: { queryTimeout: ({ event }) => (event.type === 'SENT' ? event.timeoutMs : 0) },
}).createMachine({
  id: 'swim.query',
  initial: 'new',
  states: {
    new: {
      description: 'The query has not been sent yet.',
      on: { SENT: 'open' },
    },
    open: {
      description: 'The query has been sent. Each member may send one ack and one response.',
      after: { queryTimeout: { target: 'closed', actions: 'finish' } },
      on: {
        RESPONSE_RECEIVED: { guard: 'responseIsNew', actions: 'deliverResponse' },
        CANCELLED: { target: 'closed', actions: 'finish' },
      },
    },
    closed: { type: 'final', description: 'Over: later answers are ignored.' },
  },
});
