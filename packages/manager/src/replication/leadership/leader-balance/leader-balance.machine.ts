/**
 * Spreads the leaders of the shards evenly over the voters. Elections ignore load, and a rolling restart leaves all leaders on one node.
 *
 * There is no central planner. A node that leads too many shards surveys the voters, offers one shard to the voter that leads the fewest,
 * and transfers it if that voter accepts. A voter accepts one offer at a time, and only from a node that leads at least two shards more.
 * So every transfer narrows the spread, even with outdated surveys and concurrent offers, and balancing ends.
 *
 * Raft alone is responsible for safety. Nothing is stored, and a balanced node has no timer and sends nothing.
 */
import { effect } from '@cluster/core';
import { failures } from '@cluster/core/support';
import { setup } from 'xstate';

/** The leadership of one shard, and the voter that is to get it. */
export interface LeaderMove {
  readonly group: number;
  readonly to: string;
}

/** `busy`: the voter has accepted another offer, or no longer leads few enough shards. `refused`: it is unfit, or did not respond. */
export type OfferVerdict = 'accepted' | 'busy' | 'refused';

/** The inputs of {@link leaderBalanceMachine}. `isSuspended`: an operation that takes precedence is in progress. */
export type LeaderBalanceEvent =
  /** The leader or the members of a Raft group have changed. */
  | { readonly type: 'GROUPS_CHANGED' }
  /** According to its own replicas, this node leads at most one shard more than any other voter. */
  | { readonly type: 'NO_SURPLUS' }
  /** All voters have responded or timed out. `move` is what `leader-plan.ts` proposes. */
  | { readonly type: 'SURVEYED'; readonly isSuspended: boolean; readonly move: LeaderMove | null }
  | {
      readonly type: 'OFFER_RETURNED';
      readonly isSuspended: boolean;
      readonly move: LeaderMove;
      readonly verdict: OfferVerdict;
    }
  | { readonly type: 'TRANSFERRED' }
  | { readonly type: 'TRANSFER_FAILED' };

type Args = { readonly event: LeaderBalanceEvent };
const moveOf = ({ event }: Args): LeaderMove => (event as { readonly move: LeaderMove }).move;

/** Balances the leaders of the shards over the voters, one transfer at a time. */
export const leaderBalanceMachine = setup({
  types: { events: {} as LeaderBalanceEvent },
  guards: {
    isSuspended: ({ event }) => 'isSuspended' in event && event.isSuspended,
    hasMove: ({ event }) => event.type === 'SURVEYED' && event.move !== null,
    isAccepted: ({ event }) => event.type === 'OFFER_RETURNED' && event.verdict === 'accepted',
  },
  delays: { poll: 5000, pause: 500 },
  actions: {
    surveyVoters: effect(),
    offerShard: effect<LeaderMove>(),
    transferLeadership: effect<LeaderMove>(),
  },
}).createMachine({
  id: 'manager.leaderBalance',
  meta: failures({
    what: 'leader balancing failed',
    code: 'RAFT_TRANSFER_FAILED',
    on: { TRANSFER_FAILED: 'the voter did not take over the leadership' },
  }),
  initial: 'balanced',
  // GROUPS_CHANGED is ignored in every state but `balanced`: the next survey sees the change.
  states: {
    balanced: {
      description: 'This node leads at most one shard more than any other voter.',
      on: { GROUPS_CHANGED: 'waiting' },
    },
    waiting: {
      description:
        'Leaders have changed, no voter is fit to take a shard yet, or a backup, membership change or rolling restart takes precedence.',
      after: { poll: 'surveying' },
    },
    surveying: {
      description: 'Asking every voter how many shards it leads, and whether it is fit to lead more.',
      entry: 'surveyVoters',
      on: {
        NO_SURPLUS: 'balanced',
        SURVEYED: [
          { guard: 'isSuspended', target: 'waiting' },
          { guard: 'hasMove', target: 'offering', actions: { type: 'offerShard', params: moveOf } },
          { target: 'waiting' },
        ],
      },
    },
    offering: {
      description: 'The chosen voter proves with a read barrier that its replica of the shard has caught up.',
      on: {
        OFFER_RETURNED: [
          { guard: 'isSuspended', target: 'waiting' },
          {
            guard: 'isAccepted',
            target: 'transferring',
            actions: { type: 'transferLeadership', params: moveOf },
          },
          { target: 'pausing' },
        ],
      },
    },
    transferring: {
      description: 'Raft transfers the leadership (thesis 3.10). Writes to this shard wait meanwhile.',
      on: { TRANSFERRED: 'pausing', TRANSFER_FAILED: 'waiting' },
    },
    pausing: {
      description: 'Limits the rate of transfers.',
      after: { pause: 'surveying' },
    },
  },
});
