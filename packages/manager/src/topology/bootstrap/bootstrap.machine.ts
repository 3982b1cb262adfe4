/**
 * Decides which Raft log a node uses, so that nodes that have met never form two clusters.
 *
 * A new cluster is bootstrapped by one proposer, after every live peer has promised. A peer promises only if it has no log and the proposal
 * includes every node that it knows to be alive or remembers as a possible holder; it then remembers the proposer, durably. Two successful
 * proposals with a common participant would each have needed a promise from the other proposer, who refuses while proposing and ever after.
 *
 * Clusters that were bootstrapped apart cannot be merged. When they meet, the one that loses by `precedence.ts` discards its log if that is
 * empty, and fences itself otherwise. Gossip only says whom to ask: fences and promises rest on authenticated requests.
 *
 * A cluster without data directories that has lost its quorum and was never used starts over: see `start-over.ts`.
 */
import { effect } from '@cluster/core';
import { failures } from '@cluster/core/support';
import { assign, setup } from 'xstate';
import type { MemberUsage } from '../../network/messaging/control-schemas.ts';
import { isOutranked, type LogReport, wasRemoved, yieldsTo } from './precedence.ts';
import { type Census, hasNothingToLose, isLostAndUnused } from './start-over.ts';
import type { Survey } from './survey.ts';

export type BootstrapEvent =
  | ({ readonly type: 'SURVEYED' } & Survey)
  | {
      readonly type: 'PEER_REPORTED';
      readonly ours: LogReport;
      readonly theirs: LogReport;
      /** The peer, or a node that it waits for, may hold the cluster's log and is unreachable or has lost it. */
      readonly isHolderDown: boolean;
      /** The local log can be deleted without losing a write, a vote or an acknowledgement. */
      readonly mayDiscard: boolean;
      /** The ID of the local log, which the claim of a learner omits. */
      readonly logId?: string | null;
    }
  /** `omitted`: nodes that this one knows or remembers, and that the proposer has not asked. */
  | { readonly type: 'PROMISE_REQUESTED'; readonly from: string; readonly omitted: readonly string[] }
  | { readonly type: 'PROMISES_GRANTED' }
  | { readonly type: 'PROMISE_REFUSED'; readonly by: string }
  | ({ readonly type: 'MEMBERS_POLLED' } & Census)
  | { readonly type: 'START_OVER_ANNOUNCED'; readonly own: MemberUsage }
  | { readonly type: 'LOG_REPLACED' };

export interface BootstrapTimings {
  /** How long the proposer waits for more nodes before it proposes. */
  readonly settleMs: number;
  /** How long a node with a list of voters, or a restored sole voter, waits for its `join` addresses. */
  readonly discoveryMs: number;
  /** Interval at which peers with another log are asked again. */
  readonly pollMs: number;
}

/** A proposal connects to every node, and fails if it omits one. So in a large cluster it waits until nodes have stopped joining. */
const smallClusterPeersMax = 12;
const settleMsPerParticipant = 20;

type Args = { readonly event: BootstrapEvent };
const surveyed =
  (holds: (survey: Survey) => boolean) =>
  ({ event }: Args): boolean =>
    event.type === 'SURVEYED' && holds(event);
const reported =
  (holds: (report: Extract<BootstrapEvent, { type: 'PEER_REPORTED' }>) => boolean) =>
  ({ event }: Args): boolean =>
    event.type === 'PEER_REPORTED' && holds(event);

/** Which Raft log a node uses: bootstrap, discovery of an existing cluster, and fencing after a split brain. */
export const bootstrapMachine = setup({
  types: {
    context: {} as BootstrapTimings & { readonly rivals: readonly string[]; readonly participants: number },
    input: {} as BootstrapTimings,
    events: {} as BootstrapEvent,
  },
  guards: {
    hasNoLog: surveyed(({ log }) => log === 'none'),
    hasLog: surveyed(({ log }) => log !== 'none'),
    isUnconfirmed: surveyed(({ log }) => log === 'unconfirmed'),
    isProvisional: surveyed(({ log }) => log === 'provisional'),
    isKept: surveyed(({ log }) => log === 'kept'),
    isRestoredSoleVoter: surveyed(({ log, knowsClusters }) => log === 'kept' && knowsClusters !== undefined),
    isOnlyCluster: surveyed(({ knowsClusters, rivals }) => knowsClusters === true && rivals.length === 0),
    isFenced: surveyed(({ log, isFenced }) => log !== 'none' && isFenced),
    fenceIsLifted: surveyed(({ isFenced }) => !isFenced),
    noClusterResponded: surveyed(({ hasAskedSeeds, rivals }) => hasAskedSeeds && rivals.length === 0),
    noClusterIsKnown: ({ context }) => context.rivals.length === 0,
    knowsHolder: surveyed(({ holders }) => holders.length > 0),
    knowsNoHolder: surveyed(({ holders }) => holders.length === 0),
    mayPropose: surveyed(({ participants }) => participants !== null),
    mustNotPropose: surveyed(({ participants }) => participants === null),
    largeClusterHasGrown: ({ context, event }) =>
      event.type === 'SURVEYED' &&
      (event.participants?.length ?? 0) > Math.max(context.participants, smallClusterPeersMax),
    hasRivals: surveyed(({ rivals }) => rivals.length > 0),
    mustCompareNow: surveyed(({ rivals, isUrgent }) => rivals.length > 0 && isUrgent),
    hasNoRivals: surveyed(({ rivals }) => rivals.length === 0),
    hasEnoughVoters: surveyed(({ isUndersized }) => !isUndersized),
    // Raft's storage identity makes a voter with a wiped disk catch up first. A peer that has not responded gets the benefit
    // of the doubt.
    peerListsUs: reported(
      ({ ours, theirs }) =>
        ours.voters.length > 1 &&
        theirs.claim.type === 'kept' &&
        theirs.claim.log !== null &&
        (theirs.voters.length === 0 || theirs.voters.includes(ours.nodeId)),
    ),
    peerHasCluster: reported(
      ({ ours, theirs: { claim }, mayDiscard }) =>
        mayDiscard && claim.type === 'kept' && (claim.log !== null || ours.voters.length === 1),
    ),
    wasRemoved: reported(({ ours, theirs, logId }) => wasRemoved(ours, theirs, logId)),
    peerTakesPrecedence: reported(({ ours, theirs, isHolderDown }) => isHolderDown || yieldsTo(ours, theirs)),
    isOutrankedAndEmpty: reported(({ ours, theirs, mayDiscard }) => mayDiscard && isOutranked(ours, theirs)),
    isOutranked: reported(({ ours, theirs }) => isOutranked(ours, theirs)),
    clusterIsLostAndUnused: ({ event }) => event.type === 'MEMBERS_POLLED' && isLostAndUnused(event),
    hasNothingToLose: ({ event }) => event.type === 'START_OVER_ANNOUNCED' && hasNothingToLose(event.own),
    proposalIsComplete: ({ event }) => event.type === 'PROMISE_REQUESTED' && event.omitted.length === 0,
  },
  delays: {
    settleTime: ({ context }) => Math.max(context.settleMs, settleMsPerParticipant * context.participants),
    discoveryTimeout: ({ context }) => context.discoveryMs,
    gracePeriod: ({ context }) => 3 * context.pollMs,
    announcementTime: ({ context }) => 2 * context.pollMs,
    pollInterval: ({ context }) => context.pollMs,
  },
  actions: {
    noteRivals: assign({
      rivals: ({ context, event }) => (event.type === 'SURVEYED' ? event.rivals : context.rivals),
    }),
    countParticipants: assign({
      participants: ({ event }) => (event.type === 'SURVEYED' ? (event.participants?.length ?? 0) : 0),
    }),
    pollRivals: effect(),
    rememberHolders: effect(),
    requestPromises: effect(),
    abandonProposal: effect(),
    promise: effect(),
    createLog: effect(),
    discardLog: effect(),
    announceStartOver: effect(),
    resetLog: effect(),
    becomeNonMember: effect(),
    fence: effect(),
    reviewFence: effect(),
  },
}).createMachine({
  id: 'manager.bootstrap',
  meta: failures(
    {
      what: 'node fenced',
      code: 'MANAGER_SPLIT_BRAIN',
      to: 'fenced',
      on: {
        PEER_REPORTED: 'a different cluster takes precedence',
        SURVEYED: 'it lost a split brain before it restarted',
      },
    },
    {
      what: 'cluster starting over',
      code: 'MANAGER_NO_LEADER',
      to: 'startingOver',
      on: {
        MEMBERS_POLLED: 'most voters have lost their data, and the cluster was never used',
        START_OVER_ANNOUNCED: 'another member found that most voters have lost their data',
      },
    },
  ),
  context: ({ input }) => ({ ...input, rivals: [], participants: 0 }),
  initial: 'opening',
  // A request for a promise that no state handles is refused.
  states: {
    opening: {
      description: 'A stored log is being replayed; whether it has data is not known yet. Writes wait.',
      on: {
        SURVEYED: [
          { guard: 'hasNoLog', target: 'waiting' },
          { guard: 'isFenced', target: 'fenced' },
          { guard: 'isUnconfirmed', target: 'discovering' },
          { guard: 'isProvisional', target: 'provisional' },
          { guard: 'isRestoredSoleVoter', target: 'verifying' },
          { guard: 'isKept', target: 'member' },
        ],
      },
    },
    verifying: {
      description:
        'A restored sole voter needs no other node to serve, so it first checks that no running cluster takes precedence. Calls wait, for a bounded time.',
      initial: 'polling',
      after: { discoveryTimeout: 'member' },
      on: {
        SURVEYED: [{ guard: 'isOnlyCluster', target: 'member' }, { actions: 'pollRivals' }],
        PEER_REPORTED: [
          { guard: 'isOutrankedAndEmpty', target: 'discarding' },
          { guard: 'isOutranked', target: 'fenced', actions: 'fence' },
        ],
      },
      states: {
        polling: {
          description:
            'Joins its seeds, and exchanges reports with the voters of a different cluster. It asks again, because those may be electing a leader.',
          entry: 'pollRivals',
          after: { pollInterval: { target: 'polling', reenter: true } },
        },
      },
    },
    discovering: {
      description:
        'An initial voter with an empty data directory asks its join addresses and peers for an existing cluster, and waits while one of them remembers a lost voter. Raft is muted.',
      after: {
        discoveryTimeout: [
          { guard: 'noClusterIsKnown', target: 'member' },
          { target: 'discovering', reenter: true },
        ],
      },
      entry: 'pollRivals',
      on: {
        SURVEYED: [
          { guard: 'hasNoLog', target: 'waiting' },
          { guard: 'noClusterResponded', target: 'member' },
          { actions: ['noteRivals', 'pollRivals'] },
        ],
        PEER_REPORTED: [
          { guard: 'peerListsUs', target: 'member' },
          { guard: 'peerHasCluster', target: 'discarding' },
        ],
      },
    },
    waiting: {
      description: 'Not a member of any Raft group.',
      initial: 'searching',
      on: {
        SURVEYED: { guard: 'hasLog', target: 'member' },
        START_OVER_ANNOUNCED: { guard: 'hasNothingToLose', target: 'startingOver' },
      },
      states: {
        searching: {
          description: 'Knows no cluster, and too few nodes have met or another node is the proposer.',
          on: {
            SURVEYED: [
              { guard: 'knowsHolder', target: 'following' },
              { guard: 'mayPropose', target: 'settling' },
            ],
            PROMISE_REQUESTED: { guard: 'proposalIsComplete', actions: 'promise' },
          },
        },
        settling: {
          description: 'Has the smallest ID of enough nodes without a log, and waits for more to appear.',
          entry: 'countParticipants',
          after: { settleTime: 'proposing' },
          on: {
            SURVEYED: [
              { guard: 'mustNotPropose', target: 'searching' },
              { guard: 'largeClusterHasGrown', target: 'settling', reenter: true },
            ],
            PROMISE_REQUESTED: { guard: 'proposalIsComplete', actions: 'promise' },
          },
        },
        proposing: {
          description: 'Asks every live peer for its promise, and refuses to give one.',
          entry: 'requestPromises',
          exit: 'abandonProposal',
          on: {
            SURVEYED: { guard: 'mustNotPropose', target: 'searching' },
            PROMISE_REFUSED: 'searching',
            PROMISES_GRANTED: '#bootstrapping',
          },
        },
        following: {
          description:
            'A cluster exists, or may exist on nodes that are down or have lost their disks. This node is a gateway or a spare.',
          on: {
            SURVEYED: [
              { guard: 'hasLog', target: '#member' },
              { guard: 'knowsNoHolder', target: 'searching' },
              { actions: 'rememberHolders' },
            ],
          },
        },
      },
    },
    bootstrapping: {
      id: 'bootstrapping',
      description:
        'Creating a new log with this node as its only voter, above every term that a participant has seen.',
      entry: 'createLog',
      on: { LOG_REPLACED: 'opening' },
    },
    provisional: {
      description:
        'The only voter of an empty log, which it discards if it meets a log that takes precedence.',
      initial: 'contested',
      on: {
        SURVEYED: [
          { guard: 'hasNoLog', target: 'waiting' },
          { guard: 'isKept', target: 'member' },
        ],
        PEER_REPORTED: { guard: 'peerTakesPrecedence', target: 'discarding' },
      },
      states: {
        contested: {
          description: 'A peer has a log too, or may have one. The first write waits.',
          entry: 'pollRivals',
          after: { pollInterval: { target: 'contested', reenter: true } },
          on: { SURVEYED: { guard: 'hasNoRivals', target: 'uncontested' } },
        },
        uncontested: {
          description: 'No known peer has a log. The first write is accepted, and makes the log permanent.',
          on: { SURVEYED: { guard: 'hasRivals', target: 'contested' } },
        },
      },
    },
    discarding: {
      description: 'Deleting its empty log, to join the cluster of a peer.',
      entry: 'discardLog',
      on: { LOG_REPLACED: 'opening' },
    },
    startingOver: {
      description: 'The quorum is lost for good, and no member has seen the cluster used. Raft is muted.',
      initial: 'muting',
      states: {
        muting: {
          description:
            'Waits until the other members are muted too, so that no old replica talks to a new one.',
          after: { announcementTime: 'resetting' },
        },
        resetting: {
          description: 'Replacing its logs with those that a restart would give it.',
          entry: 'resetLog',
        },
      },
      on: { LOG_REPLACED: 'opening' },
    },
    member: {
      id: 'member',
      description: 'A voter or learner of a log that it keeps.',
      initial: 'growing',
      on: {
        SURVEYED: { guard: 'hasNoLog', target: 'waiting' },
        PEER_REPORTED: [
          { guard: 'isOutrankedAndEmpty', target: 'discarding' },
          { guard: 'isOutranked', target: 'fenced', actions: 'fence' },
          { guard: 'wasRemoved', target: 'waiting', actions: 'becomeNonMember' },
        ],
        MEMBERS_POLLED: {
          guard: 'clusterIsLostAndUnused',
          target: 'startingOver',
          actions: 'announceStartOver',
        },
        START_OVER_ANNOUNCED: { guard: 'hasNothingToLose', target: 'startingOver' },
      },
      states: {
        growing: {
          description: 'The first write waits until every Raft group has `voters.expect` voters.',
          entry: 'pollRivals',
          after: { pollInterval: { target: 'growing', reenter: true } },
          on: { SURVEYED: { guard: 'hasEnoughVoters', target: 'serving' } },
        },
        serving: {
          description: 'Accepts writes. No peer belongs to a different cluster.',
          on: { SURVEYED: { guard: 'hasRivals', target: 'suspecting' } },
        },
        suspecting: {
          description:
            'Gossip shows a rival. A node that is joining, or whose cluster has served nothing, compares the logs immediately; any other one after a grace period.',
          after: { gracePeriod: 'disputing' },
          on: {
            SURVEYED: [
              { guard: 'hasNoRivals', target: 'serving' },
              { guard: 'mustCompareNow', target: 'disputing' },
            ],
          },
        },
        disputing: {
          description:
            'Accepts writes, and exchanges reports with the voters of a different cluster or of a later configuration.',
          entry: 'pollRivals',
          after: { pollInterval: { target: 'disputing', reenter: true } },
          on: { SURVEYED: { guard: 'hasNoRivals', target: 'serving' } },
        },
      },
    },
    fenced: {
      description:
        'Lost a split brain. Keeps its data, but refuses writes and locks and reports no leader, also after a restart, until the other cluster is gone.',
      entry: 'pollRivals',
      after: { pollInterval: { target: 'fenced', reenter: true } },
      on: {
        SURVEYED: { guard: 'fenceIsLifted', target: 'opening' },
        PEER_REPORTED: { actions: 'reviewFence' },
        MEMBERS_POLLED: {
          guard: 'clusterIsLostAndUnused',
          target: 'startingOver',
          actions: 'announceStartOver',
        },
        START_OVER_ANNOUNCED: { guard: 'hasNothingToLose', target: 'startingOver' },
      },
    },
  },
});
