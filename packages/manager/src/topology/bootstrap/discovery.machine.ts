/**
 * How a node finds its cluster, and finds it again. Two searches run concurrently, each with its own exponential backoff.
 *
 * `seeds` retries the `join` addresses after the start. The other nodes may start later, and their names may not be in DNS yet. A node that
 * has contacted this one first is no substitute for the seeds: it may be as new, and the two would form a cluster of their own.
 *
 * `voters` searches while the node has lost the voters. Gossip never contacts a member that has left, and a node that has left forgets its
 * peers, so nodes that were stopped gracefully would otherwise stay apart after their restart. It does not wait for `seeds`, because
 * the `join` addresses of a restarted node may be gone for good.
 */
import { effect } from '@cluster/core';
import { backoffMs, failures } from '@cluster/core/support';
import { assign, setup } from 'xstate';

/** What gossip shows of the voters and the other nodes. */
export interface VoterObservation {
  /** The number of known voters. */
  readonly voters: number;
  /** How many of them are alive, this node included. */
  readonly votersAlive: number;
  readonly hasLivePeer: boolean;
  /** This node has `join` addresses, and has known another node. Until then, only `seeds` contacts them. */
  readonly mayUseSeeds: boolean;
}

/** Why the seeds have not led to another node: no attempt has ended yet, only this node has responded, or the last attempt has failed. */
export type SeedProblem = 'pending' | 'alone' | 'failed';

export type DiscoveryEvent =
  /** The node has started, and has `join` addresses. */
  | { readonly type: 'STARTED' }
  /** The node leaves, stops or has failed. */
  | { readonly type: 'CLOSING' }
  | { readonly type: 'MEMBERS_CHECKED'; readonly knowsOthers: boolean; readonly knowsVoters: boolean }
  | { readonly type: 'SEEDS_RESPONDED'; readonly knowsOthers: boolean }
  | { readonly type: 'SEEDS_FAILED' }
  /** Another attempt would fail in the same way. */
  | { readonly type: 'SEEDS_REFUSED' }
  /** No seed was contacted, because a `joinCluster()` of the application is in flight. */
  | { readonly type: 'JOIN_REJECTED' }
  | ({ readonly type: 'VOTERS_OBSERVED' | 'CONTACT_ENDED' | 'CONTACT_FAILED' } & VoterObservation);

interface DiscoveryContext {
  readonly seedBackoffMs: number;
  readonly voterBackoffMs: number;
  readonly hasAttempted: boolean;
}

const backoff = { firstMs: 250, lastMs: 5000 };
const doubled = (delayMs: number): number => backoffMs(delayMs, 1, backoff.lastMs);

const knowsCluster = (event: DiscoveryEvent): boolean =>
  event.type === 'MEMBERS_CHECKED' && event.knowsOthers && event.knowsVoters;

const lacksMajority = ({ voters, votersAlive }: VoterObservation): boolean =>
  voters > 0 && 2 * votersAlive <= voters;

const clearProblem = { type: 'setSeedProblem', params: { problem: null } } as const;
const reportFailure = { type: 'setSeedProblem', params: { problem: 'failed' } } as const;
const reportAttempt = { type: 'reportAttempt', params: { isAlone: false } } as const;

/** Searches for the seeds after a start, and for the voters whenever the node has lost them. */
export const discoveryMachine = setup({
  types: { context: {} as DiscoveryContext, events: {} as DiscoveryEvent },
  guards: {
    knowsOthers: ({ event }) => 'knowsOthers' in event && event.knowsOthers,
    knowsCluster: ({ event }) => knowsCluster(event),
    knowsClusterOnRetry: ({ context, event }) => knowsCluster(event) && context.hasAttempted,
    hasLostVoters: ({ event }) =>
      'voters' in event && (lacksMajority(event) || (event.mayUseSeeds && !event.hasLivePeer)),
  },
  delays: {
    seedBackoff: ({ context }) => context.seedBackoffMs,
    voterBackoff: ({ context }) => context.voterBackoffMs,
  },
  actions: {
    markAttempted: assign({ hasAttempted: true }),
    doubleSeedBackoff: assign({ seedBackoffMs: ({ context }) => doubled(context.seedBackoffMs) }),
    doubleVoterBackoff: assign({ voterBackoffMs: ({ context }) => doubled(context.voterBackoffMs) }),
    resetVoterBackoff: assign({ voterBackoffMs: backoff.firstMs }),
    checkMembers: effect(),
    joinCluster: effect(),
    contactSeeds: effect(),
    /** Bootstrap waits for the first attempt. `isAlone`: the only address that responded is that of this node. */
    reportAttempt: effect<{ readonly isAlone: boolean }>(),
    setSeedProblem: effect<{ readonly problem: SeedProblem | null }>(),
    logRefusal: effect(),
    observeVoters: effect(),
    contactVoters: effect(),
    clearVoterProblem: effect(),
  },
}).createMachine({
  id: 'manager.discovery',
  meta: failures(
    {
      what: 'seeds refused',
      code: 'MANAGER_JOIN_FAILED',
      on: {
        SEEDS_REFUSED: 'a retry would fail in the same way',
      },
    },
    {
      what: 'voters unreachable',
      code: 'MANAGER_JOIN_FAILED',
      on: { CONTACT_FAILED: 'no stored address or seed has responded' },
    },
  ),
  context: { seedBackoffMs: backoff.firstMs, voterBackoffMs: backoff.firstMs, hasAttempted: false },
  type: 'parallel',
  states: {
    seeds: {
      description: 'The search at the `join` addresses. It runs once in the life of a node.',
      initial: 'idle',
      states: {
        idle: {
          description: 'The node has not started, or has no `join` addresses.',
          on: {
            STARTED: {
              target: 'searching',
              actions: { type: 'setSeedProblem', params: { problem: 'pending' } },
            },
            CLOSING: 'stopped',
          },
        },
        searching: {
          description: 'No seed has led to another node yet.',
          initial: 'checking',
          on: {
            SEEDS_RESPONDED: [
              { guard: 'knowsOthers', target: 'settled', actions: [clearProblem, reportAttempt] },
              {
                target: '.backingOff',
                actions: [
                  { type: 'setSeedProblem', params: { problem: 'alone' } },
                  { type: 'reportAttempt', params: { isAlone: true } },
                ],
              },
            ],
            SEEDS_FAILED: { target: '.rechecking', actions: reportAttempt },
            SEEDS_REFUSED: { target: 'refused', actions: reportAttempt },
            CLOSING: 'stopped',
          },
          states: {
            checking: {
              description: 'The next attempt depends on whom this node knows by now.',
              entry: 'checkMembers',
              exit: 'markAttempted',
              on: {
                MEMBERS_CHECKED: [
                  {
                    guard: 'knowsClusterOnRetry',
                    target: '#seedsSettled',
                    actions: [clearProblem, reportAttempt],
                  },
                  { guard: 'knowsCluster', target: 'confirming', actions: clearProblem },
                  { guard: 'knowsOthers', target: 'contacting', actions: clearProblem },
                  { target: 'joining' },
                ],
              },
            },
            joining: {
              description: 'This node is alone, and joins through the seeds as `joinCluster()` does.',
              entry: 'joinCluster',
              on: { JOIN_REJECTED: { target: 'rechecking', actions: reportAttempt } },
            },
            contacting: {
              description:
                'This node knows others, but no voters. It sends the seeds one round of gossip, without lifecycle events.',
              entry: 'contactSeeds',
            },
            confirming: {
              description:
                'This node is in a cluster already. It contacts the seeds once, and a refusal is harmless: they may be gone for good.',
              entry: 'contactSeeds',
              on: { SEEDS_REFUSED: { target: 'rechecking', actions: reportAttempt } },
            },
            rechecking: {
              description: 'An attempt has failed, but the cluster may have found this node meanwhile.',
              entry: 'checkMembers',
              on: {
                MEMBERS_CHECKED: [
                  { guard: 'knowsCluster', target: '#seedsSettled', actions: clearProblem },
                  { guard: 'knowsOthers', target: 'backingOff', actions: clearProblem },
                  { target: 'backingOff', actions: reportFailure },
                ],
              },
            },
            backingOff: {
              description: 'The next attempt follows after 250 ms to 5 s.',
              after: { seedBackoff: { target: 'checking', actions: 'doubleSeedBackoff' } },
            },
          },
        },
        settled: {
          id: 'seedsSettled',
          description:
            'A seed has responded and another node is known, or this node is in a cluster without one.',
        },
        refused: {
          description:
            'A retry cannot succeed, as with a different cluster name or CA. The health check says why.',
          entry: [reportFailure, 'logRefusal'],
        },
        stopped: { description: 'The node is closing. The result of an attempt in flight is ignored.' },
      },
    },
    voters: {
      description: 'The search at the stored addresses of the voters, and at the seeds.',
      initial: 'settled',
      states: {
        settled: {
          id: 'votersSettled',
          description: 'This node has not lost the voters, and no timer is set.',
          on: { VOTERS_OBSERVED: { guard: 'hasLostVoters', target: 'lost', actions: 'resetVoterBackoff' } },
        },
        lost: {
          description:
            'No majority of the voters is alive, or no other node is although this one has seeds and has known one.',
          initial: 'backingOff',
          exit: 'clearVoterProblem',
          // Only `checking` takes VOTERS_OBSERVED, so that a flapping voter does not reset the backoff.
          states: {
            backingOff: {
              description: 'The next attempt follows after 250 ms to 5 s.',
              after: { voterBackoff: { target: 'checking', actions: 'doubleVoterBackoff' } },
            },
            checking: {
              description: 'The voters may have returned during the pause.',
              entry: 'observeVoters',
              on: {
                VOTERS_OBSERVED: [
                  { guard: 'hasLostVoters', target: 'contacting' },
                  { target: '#votersSettled' },
                ],
              },
            },
            contacting: {
              description: 'One round of gossip to the voters that are not alive, and to the seeds.',
              entry: 'contactVoters',
              on: {
                CONTACT_ENDED: [
                  { guard: 'hasLostVoters', target: 'backingOff' },
                  { target: '#votersSettled' },
                ],
                CONTACT_FAILED: [
                  { guard: 'hasLostVoters', target: 'backingOff' },
                  { target: '#votersSettled' },
                ],
              },
            },
          },
        },
      },
    },
  },
});
