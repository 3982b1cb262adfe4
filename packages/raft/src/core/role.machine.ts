/**
 * The role of this node in its group: follower, pre-candidate, candidate or leader (Raft thesis 3.3, 3.4, 6.2, 9.6).
 *
 * Only events that can change the role reach the machine. A heartbeat does not: the core only notes when it came. When
 * the election timer fires, the machine asks for that time, and then waits for the rest of the timeout.
 */
import { effect, Prng, type PrngState } from '@cluster/core';
import { assign, setup } from 'xstate';

export interface RoleTimeouts {
  readonly electionTimeoutMinMs: number;
  readonly electionTimeoutMaxMs: number;
  /** The delay between two voters in the candidate order, after a leader has fallen silent. */
  readonly staggerMs: number;
}

export interface RoleInput extends RoleTimeouts {
  readonly preVote: boolean;
  readonly checkQuorum: boolean;
  readonly prng: PrngState;
}

export interface RoleContext extends RoleInput {
  /** Drawn at random for every election (thesis 3.4). */
  readonly electionTimeoutMs: number;
  /** The delay of the present state's timer: the whole timeout, or the rest of it. */
  readonly waitMs: number;
}

export type RoleEvent =
  /**
   * The election timer fired. A leader was last heard from, or a vote granted, `silentMs` ago. `rank` is as in
   * LEADER_LOST; null if no leader was known.
   */
  | { readonly type: 'ELECTION_DUE'; readonly silentMs: number; readonly rank: number | null }
  /** The connection to the leader broke, or no other node can lead. `rank` voters campaign before this one. */
  | { readonly type: 'LEADER_LOST'; readonly rank: number }
  | { readonly type: 'PRE_VOTE_WON' }
  /** A majority has rejected the pre-vote, or this node yields to a better pre-candidate. */
  | { readonly type: 'PRE_VOTE_LOST' }
  | { readonly type: 'VOTE_WON' }
  | { readonly type: 'VOTE_LOST' }
  /** A message carried a higher term, which this node has adopted. */
  | { readonly type: 'HIGHER_TERM' }
  /** The leader of this term has sent a message. */
  | { readonly type: 'LEADER_HEARD' }
  /** This node has to transfer its leadership. */
  | { readonly type: 'TRANSFER_LEADER' }
  /** The leader asks this node to campaign immediately. */
  | { readonly type: 'TIMEOUT_NOW' }
  /** Whether a majority of the voters was heard from within an election timeout. */
  | { readonly type: 'QUORUM_COUNTED'; readonly isInContact: boolean }
  /** The members have agreed to expect no heartbeats. */
  | { readonly type: 'QUIESCED' }
  /** There is work, or a member has not acknowledged the renewal. */
  | { readonly type: 'UNQUIESCED' }
  /** The membership changed, and this node is a voter now. */
  | { readonly type: 'BECAME_VOTER' }
  /**
   * This node is no longer a voter, because the membership changed or other nodes report that it has. For a leader the change is
   * committed.
   */
  | { readonly type: 'BECAME_LEARNER' }
  /** The round-trip time between the voters has changed. A running timer keeps its delay. */
  | { readonly type: 'TIMEOUTS_CHANGED'; readonly timeouts: RoleTimeouts }
  /** The disk or the state machine failed. */
  | { readonly type: 'FAILED' };

const draw = (limits: RoleInput): Pick<RoleContext, 'prng' | 'electionTimeoutMs' | 'waitMs'> => {
  const prng = Prng.fromState(limits.prng);
  const electionTimeoutMs = prng.between(limits.electionTimeoutMinMs, limits.electionTimeoutMaxMs);
  return { prng: prng.state, electionTimeoutMs, waitMs: electionTimeoutMs };
};

/** The fraction of `staggerMs` that the first voter waits, so that the other voters notice the loss as well. */
const headStart = 0.1;
/** The fraction of `staggerMs` that is random. */
const jitter = 0.4;

/**
 * How long a leader may be silent before this voter campaigns.
 *
 * Two voters that campaign concurrently split the vote, which costs another timeout. So voters that lose the same leader campaign
 * one after another, by rank. If there was no leader, or after a failed election, only the random timeout keeps them apart (thesis
 * 3.4). Deviation: the thesis draws from the whole range each time. Nothing relies on the order: any voter may campaign at any time.
 */
const campaignDelayMs = (context: RoleContext, rank: number | null): number => {
  const { electionTimeoutMs, electionTimeoutMinMs: min, electionTimeoutMaxMs: max, staggerMs } = context;
  if (rank === null) return electionTimeoutMs;
  const chance = max === min ? 0 : (electionTimeoutMs - min) / (max - min);
  return Math.min(max, min + staggerMs * (rank + headStart + jitter * chance));
};

const backToFollower = { target: 'follower', actions: 'randomizeElectionTimeout' } as const;

/** The role of a replica: follower, learner, pre-candidate, candidate or leader. */
export const roleMachine = setup({
  types: { context: {} as RoleContext, events: {} as RoleEvent, input: {} as RoleInput },
  actions: {
    randomizeElectionTimeout: assign(({ context }) => draw(context)),
    adoptTimeouts: assign(({ context, event }) =>
      event.type === 'TIMEOUTS_CHANGED'
        ? { ...event.timeouts, ...draw({ ...context, ...event.timeouts }) }
        : {},
    ),
    awaitRemainingTimeout: assign(({ context, event }) =>
      event.type === 'ELECTION_DUE'
        ? { waitMs: Math.ceil(campaignDelayMs(context, event.rank) - event.silentMs) }
        : {},
    ),
    staggerElection: assign(({ context, event }) =>
      event.type === 'LEADER_LOST'
        ? { waitMs: Math.round(context.staggerMs * (event.rank + headStart)) }
        : {},
    ),
    becomeFollower: effect(),
    becomeLearner: effect(),
    /** Answered by ELECTION_DUE. */
    measureSilence: effect(),
    requestPreVotes: effect(),
    startElection: effect(),
    becomeLeader: effect(),
    /** Answered by QUORUM_COUNTED. */
    checkQuorum: effect(),
    holdProposals: effect(),
    releaseProposals: effect(),
    abortTransfer: effect(),
    stepDown: effect(),
    stopServing: effect(),
  },
  guards: {
    heardFromLeaderRecently: ({ context, event }) =>
      event.type === 'ELECTION_DUE' && event.silentMs < campaignDelayMs(context, event.rank),
    preVoteEnabled: ({ context }) => context.preVote,
    quorumIsActive: ({ context, event }) =>
      !context.checkQuorum || (event.type === 'QUORUM_COUNTED' && event.isInContact),
  },
  delays: {
    electionTimeout: ({ context }) => context.waitMs,
    transferTimeout: ({ context }) => context.electionTimeoutMinMs,
    quorumCheck: ({ context }) => context.electionTimeoutMinMs,
  },
}).createMachine({
  id: 'raft.role',
  context: ({ input }) => ({ ...input, ...draw(input) }),
  initial: 'follower',
  on: { FAILED: '.failed', TIMEOUTS_CHANGED: { actions: 'adoptTimeouts' } },
  states: {
    follower: {
      description:
        'Responds to leaders and candidates, and waits for its election timeout (thesis 3.3). It adopts a higher term without a state change, so HIGHER_TERM and LEADER_HEARD are ignored.',
      entry: 'becomeFollower',
      after: { electionTimeout: { actions: 'measureSilence' } },
      on: {
        ELECTION_DUE: [
          {
            guard: 'heardFromLeaderRecently',
            target: 'follower',
            reenter: true,
            actions: 'awaitRemainingTimeout',
          },
          { guard: 'preVoteEnabled', target: 'preCandidate' },
          { target: 'candidate' },
        ],
        // A false alarm is harmless only if the node asks for pre-votes first.
        LEADER_LOST: {
          guard: 'preVoteEnabled',
          target: 'follower',
          reenter: true,
          actions: 'staggerElection',
        },
        // The node asks for no pre-votes: the leader has chosen it (thesis 3.10).
        TIMEOUT_NOW: 'candidate',
        BECAME_LEARNER: 'learner',
      },
    },
    learner: {
      description:
        'A non-voting replica, a node that waits to be added, or a removed node. It never campaigns. It still responds to vote requests, because the candidate may have a newer configuration (thesis 4.2.1).',
      entry: 'becomeLearner',
      on: { BECAME_VOTER: backToFollower },
    },
    preCandidate: {
      description:
        'Runs a pre-vote without incrementing its term, so that a partitioned node cannot depose a healthy leader (thesis 9.6).',
      entry: ['randomizeElectionTimeout', 'requestPreVotes'],
      after: { electionTimeout: { target: 'preCandidate', reenter: true } },
      on: {
        PRE_VOTE_WON: 'candidate',
        PRE_VOTE_LOST: backToFollower,
        LEADER_HEARD: backToFollower,
        HIGHER_TERM: backToFollower,
        BECAME_LEARNER: 'learner',
      },
    },
    candidate: {
      description:
        'Campaigns in a new term. It requests votes once its own vote is durable (thesis 3.4, 3.8).',
      entry: ['randomizeElectionTimeout', 'startElection'],
      after: {
        electionTimeout: [
          { guard: 'preVoteEnabled', target: 'preCandidate' },
          { target: 'candidate', reenter: true },
        ],
      },
      on: {
        VOTE_WON: 'leader',
        VOTE_LOST: backToFollower,
        LEADER_HEARD: backToFollower,
        HIGHER_TERM: backToFollower,
        BECAME_LEARNER: 'learner',
      },
    },
    leader: {
      description:
        'The only leader of its term. It appends a no-op first, and replicates its log (thesis 3.5, 3.6, 6.4).',
      entry: 'becomeLeader',
      exit: 'stepDown',
      initial: 'steady',
      // The state `steady` handles QUORUM_COUNTED if a majority is in contact. A leader that has lost its vote leads
      // until that change is committed, and does not count itself in majorities (thesis 4.2.2).
      on: { HIGHER_TERM: backToFollower, QUORUM_COUNTED: backToFollower, BECAME_LEARNER: 'learner' },
      states: {
        steady: {
          description:
            'Accepts proposals, and steps down when it has not heard from a majority for an election timeout (thesis 6.2).',
          after: { quorumCheck: { actions: 'checkQuorum' } },
          on: {
            QUORUM_COUNTED: { guard: 'quorumIsActive', target: 'steady', reenter: true },
            TRANSFER_LEADER: 'transferring',
            QUIESCED: 'quiescent',
          },
        },
        quiescent: {
          description:
            'The group has quiesced (see raft.quiescence). The quorum check (thesis 6.2) is skipped, because quiescence lasts only while a majority acknowledges it.',
          on: { UNQUIESCED: 'steady', TRANSFER_LEADER: 'transferring' },
        },
        transferring: {
          description:
            'Transfers leadership: replicates its log to the target, sends it TimeoutNow, and holds proposals back. After an election timeout it resumes as leader (thesis 3.10).',
          entry: 'holdProposals',
          exit: 'releaseProposals',
          after: { transferTimeout: { target: 'steady', actions: 'abortTransfer' } },
        },
      },
    },
    failed: {
      description:
        'The disk or the state machine failed. The node sends nothing more, because it could not honour its messages after a restart (thesis 3.8).',
      entry: 'stopServing',
    },
  },
});
