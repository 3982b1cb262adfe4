/**
 * When a host checks the history of its replica of one placed shard, and what follows from a check: it reports a superseded replica,
 * retries failed history requests, compares histories while there is no leader, and records the floor.
 *
 * Safety does not wait for a check: `ReplicaLineage.isSuperseded` compares the histories on each call. The region `history` only tracks
 * what was last reported.
 */
import { effect } from '@cluster/core';
import { assign, setup } from 'xstate';
import type { Floor } from '../../network/messaging/lineage-schemas.ts';

export interface Findings {
  readonly isSuperseded: boolean;
  /** The replica has entries, and no leader. */
  readonly isLeaderless: boolean;
  /** The main log lacks a finished move, or has the floor of a fork. */
  readonly isFloorDue: boolean;
  /** The floor that is due, once its configuration is committed. */
  readonly floor: Floor | null;
}

export type LineageEvent =
  | { readonly type: 'OPENED' | 'CLOSED' }
  /** The closed replica was deleted or set aside. */
  | { readonly type: 'ENDED' }
  /** The replica, the floor or a witness has changed, or a history request has failed. */
  | { readonly type: 'CHANGED' }
  | ({ readonly type: 'CHECKED' } & Findings)
  /** The replica has no leader, and the one that has contacted it has pruned every epoch that could prove its descent. */
  | { readonly type: 'STRANDED' }
  /** The request has ended. Only the main log shows whether it succeeded. */
  | { readonly type: 'FLOOR_SENT' };

interface LineageContext {
  readonly delayMs: number;
}

const recheckMs = { first: 100, last: 5000 };
/** Longer than an ordinary election, after which the leader and its followers compare their histories anyway. */
const electionMs = 5000;

/** Checks a host's replica of a placed shard against the floor and the histories of other replicas. */
export const lineageMachine = setup({
  types: { context: {} as LineageContext, events: {} as LineageEvent },
  guards: {
    isSuperseded: ({ event }) => event.type === 'CHECKED' && event.isSuperseded,
    isUnsettled: ({ event }) => event.type === 'CHECKED' && (event.isSuperseded || event.isFloorDue),
    isLeaderless: ({ event }) => event.type === 'CHECKED' && event.isLeaderless,
    hasLeader: ({ event }) => event.type === 'CHECKED' && !event.isLeaderless,
    floorIsCommitted: ({ event }) => event.type === 'CHECKED' && event.floor !== null,
  },
  delays: { recheck: ({ context }) => context.delayMs, election: electionMs },
  actions: {
    resetDelay: assign({ delayMs: recheckMs.first }),
    doubleDelay: assign({ delayMs: ({ context }) => Math.min(2 * context.delayMs, recheckMs.last) }),
    checkReplica: effect(),
    reportChange: effect(),
    retryRequests: effect(),
    compareWithVoters: effect(),
    recordFloor: effect<{ readonly floor: Floor | null }>(),
  },
}).createMachine({
  id: 'manager.lineage',
  context: { delayMs: recheckMs.first },
  type: 'parallel',
  states: {
    history: {
      description: 'The result of the last check. It outlives the replica, which may open again.',
      initial: 'current',
      states: {
        current: {
          description: 'Neither the floor nor a witness contradicted the replica.',
          on: { CHECKED: { guard: 'isSuperseded', target: 'superseded', actions: 'reportChange' } },
        },
        superseded: {
          description:
            'The replica lacked committed entries. Each check reports it, because it may have become a fork.',
          on: {
            CHECKED: [
              { guard: 'isSuperseded', actions: 'reportChange' },
              { target: 'current', actions: 'reportChange' },
            ],
          },
        },
      },
    },
    replica: {
      description: 'Only an open replica is checked.',
      initial: 'closed',
      states: {
        closed: {
          description: 'No replica runs, and no timer is set.',
          on: { OPENED: { target: 'open.changed', actions: 'resetDelay' } },
        },
        open: {
          description: 'The replica runs.',
          initial: 'idle',
          on: {
            CLOSED: 'closed',
            OPENED: { target: '.changed', actions: 'resetDelay' },
            CHANGED: { target: '.changed', actions: 'resetDelay' },
          },
          states: {
            idle: {
              description: 'Nothing has changed since a check that left nothing to do. No timer is set.',
            },
            changed: {
              description: 'A check is due.',
              after: { recheck: 'checking' },
              // That check sees the later changes too.
              on: { CHANGED: {} },
            },
            checking: {
              description: 'Comparing the replica with the floor and the witnesses.',
              entry: 'checkReplica',
              on: {
                CHECKED: [
                  { guard: 'isUnsettled', target: 'polling', actions: ['retryRequests', 'doubleDelay'] },
                  { target: 'idle', actions: 'retryRequests' },
                ],
              },
            },
            polling: {
              description:
                'The replica is superseded, or a floor is due. Raft has no event for the commit that may end this.',
              after: { recheck: 'checking' },
            },
          },
        },
      },
    },
    follower: {
      description: 'Whether a leader can still prove its descent from the replica.',
      initial: 'eligible',
      states: {
        eligible: {
          description: 'No leader is known to have pruned the epochs of the replica.',
          on: { STRANDED: { target: 'stranded', actions: 'reportChange' } },
        },
        stranded: {
          description:
            'The replica cannot follow its leader, and has to be set aside. Closing it does not change that.',
          on: { STRANDED: { actions: 'reportChange' }, OPENED: 'eligible', ENDED: 'eligible' },
        },
      },
    },
    leader: {
      description:
        'A fork can have the same configuration as its shard. If storage identities prevent every election, no leader reveals it either.',
      initial: 'known',
      on: { CLOSED: '.known' },
      states: {
        known: {
          description: 'The replica had a leader at the last check, or has nothing to compare.',
          on: { CHECKED: { guard: 'isLeaderless', target: 'awaited' } },
        },
        awaited: {
          description: 'An election may be in progress.',
          after: { election: 'overdue' },
          on: { CHECKED: { guard: 'hasLeader', target: 'known' } },
        },
        overdue: {
          description: 'The replica is compared with each voter, and with each host that starts later.',
          entry: 'compareWithVoters',
          on: { CHECKED: { guard: 'hasLeader', target: 'known' } },
        },
      },
    },
    floor: {
      description: 'At most one request to record a floor is in flight.',
      initial: 'idle',
      states: {
        idle: {
          description: 'No request is in flight.',
          on: {
            CHECKED: {
              guard: 'floorIsCommitted',
              target: 'recording',
              actions: {
                type: 'recordFloor',
                params: ({ event }) => ({ floor: event.floor }),
              },
            },
          },
        },
        recording: {
          description: 'The main leader was asked to record the floor.',
          on: { FLOOR_SENT: 'idle' },
        },
      },
    },
  },
});
