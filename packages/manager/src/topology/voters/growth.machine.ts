/**
 * Grows a new cluster without the setting `voters` from one voter to three. It runs only at the node that has bootstrapped the cluster,
 * which is the leader as long as it is the only voter. That node's `GrowthMarker` tells such a cluster from one whose configuration was
 * chosen, or stored by an earlier release, and carries the intent across restarts.
 *
 * Two voters need each other for every write, so the cluster never has two. Other nodes first become learners, which gives a cluster of two
 * nodes a second replica. Once two learners have caught up, one joint consensus (thesis 4.3) promotes both. The first committed change of
 * the voters, also an operator's, ends the growth for good: nothing is replaced or removed later, as it is with `voters.expect`.
 */
import { effect } from '@cluster/core';
import { failures } from '@cluster/core/support';
import { setup } from 'xstate';

/** A node that gossip shows as one of the two best future voters. */
export interface Candidate {
  readonly nodeId: string;
  readonly state: 'outside' | 'copying' | 'caughtUp';
}

/** What the node with the marker sees. */
export interface GrowthObservation {
  /** The committed configuration has another voter. */
  readonly hasOtherVoters: boolean;
  /** The cluster has served a write, lock or session. */
  readonly isUsed: boolean;
  /** At most two. None unless this node leads as the only voter, and no change is in progress. */
  readonly candidates: readonly Candidate[];
}

export type GrowthEvent =
  | ({ readonly type: 'OBSERVED' } & GrowthObservation)
  /** Each candidate has responded or timed out. The observation is a new one, and has only those that are eligible. */
  | ({ readonly type: 'VERIFIED' } & GrowthObservation)
  | { readonly type: 'SUCCEEDED' }
  | { readonly type: 'FAILED' };

type Args = { readonly event: GrowthEvent };
const candidatesOf = ({ event }: Args): readonly Candidate[] =>
  'candidates' in event ? event.candidates : [];
const named = (state?: Candidate['state']) => (args: Args) => ({
  nodeIds: candidatesOf(args).flatMap((one) => (one.state === (state ?? one.state) ? one.nodeId : [])),
});

/** Grows a new cluster to three voters. */
export const growthMachine = setup({
  types: { events: {} as GrowthEvent },
  guards: {
    hasOtherVoters: ({ event }) => 'hasOtherVoters' in event && event.hasOtherVoters,
    // A log with a learner can no longer be discarded. Two nodes without data must stay free to join another cluster.
    learnerIsDue: ({ event }) =>
      'candidates' in event &&
      event.candidates.some(({ state }) => state === 'outside') &&
      (event.isUsed || event.candidates.length === 2),
    twoHaveCaughtUp: (args) => named('caughtUp')(args).nodeIds.length === 2,
  },
  delays: { backoff: 1000 },
  actions: {
    verify: effect<{ readonly nodeIds: readonly string[] }>(),
    addLearners: effect<{ readonly nodeIds: readonly string[] }>(),
    promote: effect<{ readonly nodeIds: readonly string[] }>(),
    removeMarker: effect(),
  },
}).createMachine({
  id: 'manager.growth',
  meta: failures({
    what: 'cluster growth failed',
    code: 'MANAGER_CHANGE_UNFINISHED',
    on: { FAILED: 'the change was refused or timed out' },
  }),
  initial: 'watching',
  // Only `watching` takes OBSERVED: one step at a time.
  states: {
    watching: {
      description: 'Waits for nodes to join or to catch up. Without the marker, it gets no events.',
      on: {
        OBSERVED: [
          { guard: 'hasOtherVoters', target: 'ending' },
          { guard: 'twoHaveCaughtUp', target: 'verifying', actions: { type: 'verify', params: named() } },
          { guard: 'learnerIsDue', target: 'verifying', actions: { type: 'verify', params: named() } },
        ],
      },
    },
    verifying: {
      description: 'Asks each candidate whether it has a data directory and the same kind of state machine.',
      on: {
        VERIFIED: [
          {
            guard: 'twoHaveCaughtUp',
            target: 'promoting',
            actions: { type: 'promote', params: named('caughtUp') },
          },
          {
            guard: 'learnerIsDue',
            target: 'adding',
            actions: { type: 'addLearners', params: named('outside') },
          },
          { target: 'watching' },
        ],
      },
    },
    adding: {
      description: 'Adds the candidates as learners, which do not count towards the quorum.',
      on: { SUCCEEDED: 'watching', FAILED: 'backingOff' },
    },
    promoting: {
      description: 'Makes two learners voters in one change. Raft completes it, also under another leader.',
      on: { SUCCEEDED: 'watching', FAILED: 'backingOff' },
    },
    ending: {
      description: 'Removes the marker, so that a cluster that an operator shrinks later stays as it is.',
      entry: 'removeMarker',
      on: { SUCCEEDED: 'watching', FAILED: 'backingOff' },
    },
    backingOff: {
      description: 'The last step was refused or timed out.',
      after: { backoff: 'watching' },
    },
  },
});
