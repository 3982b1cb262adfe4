/**
 * Identifies a diverged replica by majority vote.
 *
 * Each replica of a database checksums every block of the Raft log that it applies. Two different checksums of a block show that one
 * replica is wrong, but not which, and the leader is no more likely to be right than a follower. So a replica that sees a mismatch asks
 * all members for their checksum. Its request carries its own, which starts the same comparison at a member that has another.
 *
 * A replica marks only itself corrupt, and only when a majority of the members share one checksum that is not its own. Raft then repairs
 * it from a snapshot. Without such a majority nothing is discarded, and the comparison continues. A replica that no majority can confirm is
 * not ready.
 */
import { effect } from '@cluster/core';
import { failures } from '@cluster/core/support';
import { assign, setup } from 'xstate';

/** A member's checksum of a block. Null: it has none, because it lags, has restarted or was repaired. */
type Vote = readonly [nodeId: string, checksum: number | null];

export interface Dispute {
  readonly block: number;
  /** The latest response of each member. */
  readonly votes: readonly Vote[];
  /** At least half of the members differ from this replica, so no majority can confirm it. */
  readonly isUnconfirmed?: boolean;
}

interface DivergenceContext {
  readonly pollMs: number;
  readonly disputes: readonly Dispute[];
}

interface ChecksumReported {
  readonly type: 'CHECKSUM_REPORTED';
  readonly block: number;
  readonly nodeId: string;
  readonly checksum: number | null;
  /** This replica's checksum of the block now. */
  readonly own: number | null;
  /** The committed voters and learners now. */
  readonly members: readonly string[];
}

export type DivergenceEvent =
  /** Another replica has a different checksum of this block. */
  { readonly type: 'MISMATCH'; readonly block: number } | ChecksumReported;

interface Step {
  readonly context: DivergenceContext;
  readonly event: DivergenceEvent;
}

/** Further mismatches are ignored until a dispute ends. They most likely have the same cause. */
const disputesMax = 8;

/** The votes of the current members on the reported block, including the new one. */
function votesOf(
  { disputes }: DivergenceContext,
  { block, nodeId, checksum, members }: ChecksumReported,
): readonly Vote[] {
  const earlier = disputes.find((dispute) => dispute.block === block)?.votes ?? [];
  return [...new Map([...earlier, [nodeId, checksum]])].filter(([id]) => members.includes(id));
}

/** The members that agree on a checksum other than this replica's, if they are a majority. */
function opposingMajority({ context, event }: Step): readonly string[] {
  if (event.type !== 'CHECKSUM_REPORTED' || event.own === null) return [];
  if (event.checksum === null || event.checksum === event.own) return [];
  const same = votesOf(context, event).filter(([, checksum]) => checksum === event.checksum);
  return 2 * same.length > event.members.length ? same.map(([id]) => id) : [];
}

/** A dispute lasts while a member has another checksum or has not responded, so that an unreachable member still learns of it. */
function disputesAfter({ context, event }: Step): readonly Dispute[] {
  const { disputes } = context;
  const { block } = event;
  if (event.type === 'MISMATCH') return [...disputes, { block, votes: [] }];
  const votes = votesOf(context, event);
  const agreeing = votes.filter(([, checksum]) => checksum === null || checksum === event.own);
  const isUnconfirmed = 2 * (votes.length - agreeing.length) >= event.members.length;
  return event.own === null || agreeing.length === event.members.length
    ? disputes.filter((dispute) => dispute.block !== block)
    : disputes.map((dispute) => (dispute.block === block ? { block, votes, isUnconfirmed } : dispute));
}

const requestReportedBlock = {
  type: 'requestChecksums',
  params: ({ event }: Step) => ({ blocks: [event.block] }),
} as const;

const startComparing = { target: 'comparing', actions: ['updateDisputes', requestReportedBlock] } as const;

/** Compares the checksums of one database's replicas after a mismatch, and marks this replica corrupt if a majority outvotes it. */
export const divergenceMachine = setup({
  types: {
    context: {} as DivergenceContext,
    events: {} as DivergenceEvent,
    input: {} as { readonly pollMs: number },
  },
  guards: {
    opensDispute: ({ context: { disputes }, event }) =>
      disputes.length < disputesMax && disputes.every(({ block }) => block !== event.block),
    isOutvoted: (step) => opposingMajority(step).length > 0,
    endsLastDispute: (step) => disputesAfter(step).length === 0,
  },
  actions: {
    updateDisputes: assign({ disputes: disputesAfter }),
    clearDisputes: assign({ disputes: [] }),
    requestChecksums: effect<{ blocks: readonly number[] }>(),
    markCorrupt: effect<{ block: number; majority: readonly string[] }>(),
  },
  delays: { poll: ({ context }) => context.pollMs },
}).createMachine({
  id: 'manager.divergence',
  meta: failures({
    what: 'replica diverged',
    code: 'MANAGER_REPLICA_CORRUPT',
    to: 'outvoted',
    on: {
      CHECKSUM_REPORTED: 'a majority has a different checksum',
    },
  }),
  context: ({ input }) => ({ pollMs: input.pollMs, disputes: [] }),
  initial: 'consistent',
  states: {
    consistent: {
      description: 'No member is known to have a checksum that differs from this replica’s.',
      // CHECKSUM_REPORTED is ignored: its dispute has ended.
      on: { MISMATCH: startComparing },
    },
    comparing: {
      description:
        'Polling all members for their checksums of the disputed blocks, until they agree or a majority outvotes this replica.',
      after: {
        poll: {
          target: 'comparing',
          reenter: true,
          actions: {
            type: 'requestChecksums',
            params: ({ context }) => ({ blocks: context.disputes.map(({ block }) => block) }),
          },
        },
      },
      on: {
        MISMATCH: { guard: 'opensDispute', actions: ['updateDisputes', requestReportedBlock] },
        CHECKSUM_REPORTED: [
          {
            guard: 'isOutvoted',
            target: 'outvoted',
            actions: {
              type: 'markCorrupt',
              params: (step) => ({ block: step.event.block, majority: opposingMajority(step) }),
            },
          },
          { guard: 'endsLastDispute', target: 'consistent', actions: 'clearDisputes' },
          { actions: 'updateDisputes' },
        ],
      },
    },
    outvoted: {
      description:
        'A majority had another checksum, so this replica was marked corrupt. It has no checksums until Raft has repaired it.',
      entry: 'clearDisputes',
      on: { MISMATCH: startComparing },
    },
  },
});
