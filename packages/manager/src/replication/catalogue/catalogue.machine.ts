/**
 * How a node learns the catalogue, and how the members of the main group keep it current.
 *
 * A member whose settings equal the catalogue in the main log sends nothing. Any other member polls the voters for their settings, and
 * derives the next catalogue from them. The leader records it, and a follower tells the leader to poll. A list of shards is valid once it
 * is derived. A count decides where keys go, so it is valid only once it is committed.
 * So is a number of replicas, for which the leader polls every member until all have it.
 */
import { effect } from '@cluster/core';
import { assign, setup } from 'xstate';

export type CatalogueEvent =
  /** The settings differ from the catalogue, or a caller or a follower waits for it. */
  | { readonly type: 'UNSETTLED' }
  | { readonly type: 'SETTLED' }
  /** All voters have responded or timed out. `isAgreed`: their settings determine a catalogue. */
  | { readonly type: 'SURVEYED'; readonly isAgreed: boolean }
  /** A node outside the main group has requested the catalogue from a voter. */
  | { readonly type: 'FETCHED'; readonly isFound: boolean }
  /** The read barrier has ended. `isCurrent`: it succeeded, and the voters and the catalogue are still those of the survey. */
  | { readonly type: 'CONFIRMED'; readonly isCurrent: boolean };

const retryMs = { first: 20, last: 5000 };

/** Agrees on the cluster's shards through the main log. */
export const catalogueMachine = setup({
  types: { context: {} as { readonly attempts: number }, events: {} as CatalogueEvent },
  guards: {
    isAgreed: ({ event }) => event.type === 'SURVEYED' && event.isAgreed,
    isFound: ({ event }) => event.type === 'FETCHED' && event.isFound,
    isCurrent: ({ event }) => event.type === 'CONFIRMED' && event.isCurrent,
  },
  delays: { retry: ({ context }) => Math.min(retryMs.first * 2 ** context.attempts, retryMs.last) },
  actions: {
    resetBackoff: assign({ attempts: 0 }),
    backOff: assign({ attempts: ({ context }) => Math.min(context.attempts + 1, 8) }),
    pollVoters: effect(),
    awaitBarrier: effect(),
    adoptFetched: effect(),
    recordCatalogue: effect(),
  },
}).createMachine({
  id: 'manager.catalogue',
  context: { attempts: 0 },
  initial: 'settled',
  on: { SETTLED: '.settled', UNSETTLED: { actions: 'resetBackoff' } },
  states: {
    settled: {
      description: 'This node has no reason to expect another catalogue, and sends nothing.',
      entry: 'resetBackoff',
      on: { UNSETTLED: 'polling' },
    },
    polling: {
      description:
        'A member requests the settings of every voter. Any other node requests the catalogue from one voter.',
      entry: 'pollVoters',
      on: {
        SURVEYED: [{ guard: 'isAgreed', target: 'confirming' }, { target: 'waiting' }],
        FETCHED: [{ guard: 'isFound', target: 'waiting', actions: 'adoptFetched' }, { target: 'waiting' }],
      },
    },
    confirming: {
      description:
        'Waiting for a read barrier of the main group. A survey from before a count was committed must not replace that count.',
      entry: 'awaitBarrier',
      on: {
        CONFIRMED: [
          { guard: 'isCurrent', target: 'waiting', actions: 'recordCatalogue' },
          { target: 'waiting' },
        ],
      },
    },
    waiting: {
      description:
        'The leader has to commit the catalogue, or a voter has to respond. The poll is retried with exponential backoff.',
      after: { retry: { target: 'polling', actions: 'backOff' } },
      on: { UNSETTLED: { target: 'polling', actions: 'resetBackoff' } },
    },
  },
});
