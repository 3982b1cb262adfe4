/**
 * How this node reacts to a partition: from the first unresponsive member to the decision, and back.
 *
 * Whether the node holds quorum is not a state of this machine, because quorum expires by the clock alone. The machine decides what
 * follows: when the loss of members counts as a partition, which side stays active, which one stands down, and when members may be
 * taken over.
 */
import { effect } from '@cluster/core';
import { failures } from '@cluster/core/support';
import { assign, setup } from 'xstate';
import type { PartitionTimings } from './config.ts';

export type PartitionEvent =
  /** This node is on the roster, which is new or has changed. The timings depend on its size. */
  | { readonly type: 'ROSTERED'; readonly timings: PartitionTimings }
  | { readonly type: 'UNROSTERED' }
  | { readonly type: 'QUORUM_REGAINED'; readonly missing: number }
  /** The set of reachable members has changed. */
  | {
      readonly type: 'REACHABILITY_CHANGED';
      readonly missing: number;
      readonly lost: number;
      readonly returned: number;
    }
  /** keep-majority: the first of the missing members' own timers expires after this time, which replaces the stability window. Null: no timer runs. */
  | { readonly type: 'DECISION_SCHEDULED'; readonly dueInMs: number | null }
  | {
      readonly type: 'DECIDED';
      /** Only some members reach this node, so it stands down first, whatever the strategy says of the others. */
      readonly expendable: boolean;
      readonly quorate: boolean;
      readonly needsLease: boolean;
      readonly majority: boolean;
    }
  /** This node still holds the lease, and misses more members than when it asked. Their leases have to expire too. */
  | { readonly type: 'LEASE_REQUEST_GREW' }
  /** Only our side holds the lease now. */
  | { readonly type: 'LEASE_WON' }
  /** The other side continues without this node. */
  | { readonly type: 'FENCED' }
  | { readonly type: 'REJOIN'; readonly rostered: boolean };

/** The reason why a node has stood down. */
export type StandDownReason = 'minority' | 'unstable' | 'fenced' | 'expendable' | 'no_lease' | 'unrostered';

const downSelf = (reason: StandDownReason) => ({ type: 'downSelf', params: { reason } }) as const;

/** How this node reacts to a partition. */
export const partitionMachine = setup({
  types: {
    events: {} as PartitionEvent,
    context: {} as PartitionTimings & { readonly dueInMs?: number | null },
  },
  actions: {
    noteTimings: assign(({ context, event }) => (event.type === 'ROSTERED' ? event.timings : context)),
    noteSchedule: assign(({ event }) =>
      event.type === 'DECISION_SCHEDULED' ? { dueInMs: event.dueInMs } : {},
    ),
    reportPartition: effect(),
    reportHealed: effect(),
    /** Computes the verdict and sends it back as DECIDED. */
    runStrategy: effect(),
    acquireLease: effect(),
    /** Refuses grants to the missing members' process instances from now on, so that they can be taken over later. */
    fenceMissing: effect(),
    proposeShrink: effect(),
    downSelf: effect<{ reason: StandDownReason }>(),
  },
  guards: {
    allAreReachable: ({ event }) =>
      (event.type === 'REACHABILITY_CHANGED' || event.type === 'QUORUM_REGAINED') && event.missing === 0,
    someAreUnreachable: ({ event }) => event.type === 'REACHABILITY_CHANGED' && event.missing > 0,
    moreAreLost: ({ event }) => event.type === 'REACHABILITY_CHANGED' && event.lost > 0,
    noneRecovered: ({ event }) => event.type === 'REACHABILITY_CHANGED' && event.returned === 0,
    isExpendable: ({ event }) => event.type === 'DECIDED' && event.expendable,
    isQuorate: ({ event }) => event.type === 'DECIDED' && event.quorate,
    majorityNeedsLease: ({ event }) => event.type === 'DECIDED' && event.needsLease && event.majority,
    minorityNeedsLease: ({ event }) => event.type === 'DECIDED' && event.needsLease,
    isRostered: ({ event }) => event.type === 'REJOIN' && event.rostered,
  },
  delays: {
    stabilityWindow: ({ context }) => context.dueInMs ?? context.stableMs,
    // A scheduled decision always comes first: flapping cannot postpone it, so it is no reason to stand down.
    unstableDeadline: ({ context }) => (context.dueInMs ?? 0) + context.unstableMs,
    minorityDelay: ({ context }) => context.minorityDelayMs,
    leaseTimeout: ({ context }) => context.leaseTimeoutMs,
    shrinkWindow: ({ context }) => context.shrinkAfterMs,
  },
}).createMachine({
  id: 'swim.partition',
  meta: failures({
    what: 'quorum lost',
    code: 'SWIM_NO_QUORUM',
    to: 'downed',
    on: {
      FENCED: 'the active side has fenced this node',
      DECIDED: 'this node is on the losing side of a partition',
      'after unstableDeadline': 'reachability kept changing',
      'after leaseTimeout': 'this side did not get the quorum lease in time',
    },
  }),
  context: { stableMs: 0, unstableMs: 0, minorityDelayMs: 0, leaseTimeoutMs: 0, shrinkAfterMs: 0 },
  initial: 'joining',
  states: {
    joining: {
      description:
        'Not on the roster. This node may be a member of the pool, but it does not count, and cannot hold quorum.',
      on: { ROSTERED: { target: 'rostered', actions: 'noteTimings' } },
    },
    rostered: {
      description: 'On the roster.',
      initial: 'entering',
      on: {
        ROSTERED: { actions: 'noteTimings' },
        UNROSTERED: { target: 'joining', actions: downSelf('unrostered') },
        FENCED: { target: 'downed', actions: downSelf('fenced') },
      },
      states: {
        entering: {
          description: 'A new boot ID, which owns nothing yet. It waits for grants from a quorum.',
          on: {
            QUORUM_REGAINED: [
              { guard: 'allAreReachable', target: 'allReachable', actions: 'reportHealed' },
              { target: 'suspected', actions: 'reportPartition' },
            ],
            // REACHABILITY_CHANGED: this process instance owns nothing yet, so it need not stand down.
          },
        },
        allReachable: {
          id: 'partitionAllReachable',
          description: 'All members of the roster are reachable.',
          on: {
            REACHABILITY_CHANGED: {
              guard: 'someAreUnreachable',
              target: 'suspected',
              actions: 'reportPartition',
            },
          },
        },
        suspected: {
          id: 'partitionSuspected',
          description:
            'Members are missing. Nothing is decided or taken over until reachability has not changed for the stability window, or until a scheduled decision is due.',
          initial: 'stabilizing',
          after: {
            unstableDeadline: { target: '#partitionDowned', actions: downSelf('unstable') },
          },
          on: { DECISION_SCHEDULED: { target: 'suspected', reenter: true, actions: 'noteSchedule' } },
          states: {
            stabilizing: {
              description:
                'Members have only been lost. Each loss restarts the window and the deadline, because gossip detects the failures one after another. In a large pool that takes longer than the window.',
              after: { stabilityWindow: '#partitionDeciding' },
              on: {
                REACHABILITY_CHANGED: [
                  { guard: 'allAreReachable', target: '#partitionAllReachable', actions: 'reportHealed' },
                  { guard: 'noneRecovered', target: '#partitionSuspected', reenter: true },
                  { target: 'flapping' },
                ],
              },
            },
            flapping: {
              description:
                'Some members came back while others were missing. Each change restarts the window, but not the deadline.',
              after: { stabilityWindow: '#partitionDeciding' },
              on: {
                REACHABILITY_CHANGED: [
                  { guard: 'allAreReachable', target: '#partitionAllReachable', actions: 'reportHealed' },
                  { target: 'flapping', reenter: true },
                ],
              },
            },
          },
        },
        deciding: {
          id: 'partitionDeciding',
          description: 'The partition is certain. The strategy decides which side stays active.',
          entry: 'runStrategy',
          on: {
            DECIDED: [
              { guard: 'isExpendable', target: '#partitionDowned', actions: downSelf('expendable') },
              { guard: 'majorityNeedsLease', target: 'acquiringLease' },
              { guard: 'minorityNeedsLease', target: 'deferring' },
              { guard: 'isQuorate', target: 'surviving' },
              { target: '#partitionDowned', actions: downSelf('minority') },
            ],
          },
        },
        deferring: {
          description: 'A side without a majority lets the other side ask for the lease first.',
          after: { minorityDelay: 'acquiringLease' },
          on: {
            REACHABILITY_CHANGED: {
              guard: 'allAreReachable',
              target: 'allReachable',
              actions: 'reportHealed',
            },
          },
        },
        acquiringLease: {
          description:
            'This side asks for the lease without the missing members. It gets the lease when theirs has expired. While this node holds the lease, the timeout restarts when more members are missing than at its start.',
          entry: 'acquireLease',
          after: {
            leaseTimeout: { target: '#partitionDowned', actions: downSelf('no_lease') },
          },
          on: {
            LEASE_WON: 'surviving',
            LEASE_REQUEST_GREW: { target: 'acquiringLease', reenter: true },
            REACHABILITY_CHANGED: {
              guard: 'allAreReachable',
              target: 'allReachable',
              actions: 'reportHealed',
            },
          },
        },
        surviving: {
          description:
            'This side stays active. The missing members get no grants, and are taken over once their old grants have expired.',
          entry: 'fenceMissing',
          after: { shrinkWindow: { target: 'surviving', reenter: true, actions: 'proposeShrink' } },
          on: {
            REACHABILITY_CHANGED: [
              { guard: 'allAreReachable', target: 'allReachable', actions: 'reportHealed' },
              { guard: 'moreAreLost', target: 'suspected' },
              // Some members are back, and others are still missing: no reason to decide again.
            ],
            DECISION_SCHEDULED: { target: 'suspected', actions: 'noteSchedule' },
          },
        },
      },
    },
    downed: {
      id: 'partitionDowned',
      description:
        'This node has stood down: it refuses writes and releases its ownership. It can rejoin only with a new boot ID.',
      on: { REJOIN: [{ guard: 'isRostered', target: 'rostered' }, { target: 'joining' }] },
    },
  },
});
