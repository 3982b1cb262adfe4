/** Decides when a member sends messages about its maps: in every gossip round while there are updates, and rarely otherwise. */
import { effect } from '@cluster/core';
import { setup } from 'xstate';

export interface MetadataTimings {
  readonly periodMs: number;
  readonly gossipPeriodMs: number;
  /** Random delay of the first comparison, so that members that start together do not compare at the same time. */
  readonly firstMs: number;
}

export type MetadataEvent =
  /** A map has changed, by a local write or a received one. */
  | { readonly type: 'UPDATE_QUEUED' }
  /** All updates have been offered often enough. */
  | { readonly type: 'UPDATES_GOSSIPED' }
  /** The first member that exchanges metadata has joined. */
  | { readonly type: 'PEER_JOINED' };

/** Brings the metadata of all members up to date. */
export const metadataMachine = setup({
  types: {
    events: {} as MetadataEvent,
    context: {} as MetadataTimings,
    input: {} as MetadataTimings,
  },
  actions: {
    /** Sends one peer the hash over all versions, if this member holds any. */
    compare: effect(),
    /** The same, even if this member holds no maps: a newcomer gets the existing maps that way. */
    introduce: effect(),
    /** Offers the new versions to a few peers. */
    gossipUpdates: effect(),
  },
  delays: {
    firstComparison: ({ context }) => context.firstMs,
    comparisonPeriod: ({ context }) => context.periodMs,
    gossipPeriod: ({ context }) => context.gossipPeriodMs,
  },
}).createMachine({
  id: 'swim.metadata',
  context: ({ input }) => input,
  type: 'parallel',
  states: {
    antiEntropy: {
      description:
        'Anti-entropy with one peer per period repairs what gossip has missed (Demers et al. 1987, 1.3).',
      initial: 'starting',
      states: {
        starting: {
          description: 'The first anti-entropy round starts at a random point in the period.',
          after: { firstComparison: { target: 'comparing', actions: 'compare' } },
          on: { PEER_JOINED: { target: 'comparing', actions: 'introduce' } },
        },
        comparing: {
          description: 'One anti-entropy round per period.',
          after: { comparisonPeriod: { target: 'comparing', reenter: true, actions: 'compare' } },
          on: { PEER_JOINED: { target: 'comparing', reenter: true, actions: 'introduce' } },
        },
      },
    },
    rumour: {
      description:
        'Rumour mongering: updates are offered until every member should have them (Demers et al. 1987, 1.4).',
      initial: 'idle',
      states: {
        idle: {
          description: 'No update is pending.',
          on: { UPDATE_QUEUED: { target: 'spreading', actions: 'gossipUpdates' } },
        },
        spreading: {
          description: 'Updates are offered to a few members in each gossip period.',
          after: { gossipPeriod: { target: 'spreading', reenter: true, actions: 'gossipUpdates' } },
          on: {
            UPDATES_GOSSIPED: 'idle',
            // UPDATE_QUEUED: the next round carries it.
          },
        },
      },
    },
  },
});
