/**
 * Resolves a name conflict between two members, as Serf does: the pool votes by responding with the address that it has recorded for
 * the name. The member with fewer votes stops.
 *
 * Deviation: Serf starts a vote as soon as any member claims that the name is elsewhere, and a member that gets no response shuts
 * down. Here a process must first have responded under the name at the other address, and most of the members known to be alive must
 * have voted. So a member does not lose its name to an old record of its own former address, nor by being partitioned.
 */
import { effect } from '@cluster/core';
import { setup } from 'xstate';

export type ConflictEvent =
  | { readonly type: 'CONFLICT_DETECTED'; readonly resolve: boolean }
  /** The vote is over. `voters` could vote, `votes` of them did, and `ours` of these have the name at our address. */
  | { readonly type: 'VOTE_COUNTED'; readonly voters: number; readonly votes: number; readonly ours: number };

/** Two members with one name: the pool votes which of them stays. */
export const conflictMachine = setup({
  types: { events: {} as ConflictEvent },
  actions: { queryMembers: effect(), shutDown: effect() },
  guards: {
    isToBeResolved: ({ event }) => event.type === 'CONFLICT_DETECTED' && event.resolve,
    nameIsLost: ({ event }) =>
      event.type === 'VOTE_COUNTED' && 2 * event.votes > event.voters && 2 * event.ours <= event.votes,
  },
}).createMachine({
  id: 'swim.conflict',
  initial: 'undisputed',
  states: {
    undisputed: {
      description: 'No name conflict is known, or this member has won it.',
      on: { CONFLICT_DETECTED: { guard: 'isToBeResolved', target: 'voting' } },
    },
    voting: {
      description: 'The pool has been asked at which address it has our name on record.',
      entry: 'queryMembers',
      on: {
        VOTE_COUNTED: [
          { guard: 'nameIsLost', target: 'lost', actions: 'shutDown' },
          // Most members have the name at our address, or too few have voted. In the second case the rival will cause another vote.
          { target: 'undisputed' },
        ],
        // CONFLICT_DETECTED: a vote is already in progress.
      },
    },
    lost: {
      type: 'final',
      description: 'Most members have the name on record at another address, so this member stops.',
    },
  },
});
