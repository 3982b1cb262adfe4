/**
 * The placement planner, which runs at the leader of the main group. It stores nothing: each round surveys the hosts, plans with `plan.ts`,
 * and sends the new targets to the shards' leaders. A change that a host reports begins the next round.
 */
import { effect } from '@cluster/core';
import { backoffMs } from '@cluster/core/support';
import { assign, setup } from 'xstate';

export type PlannerEvent =
  | { readonly type: 'ELECTED' }
  | { readonly type: 'DEPOSED' }
  /** A voter report, a connection or the catalogue has changed since the last survey began. */
  | { readonly type: 'CHANGED' }
  /** How many shards need a new target, have a move, and have a fault or wait for a move. */
  | { readonly type: 'PLANNED'; readonly targets: number; readonly moves: number; readonly waits: number }
  /** The read barrier has ended. `isCurrent`: it succeeded, and the draining nodes are still those of the plan. */
  | { readonly type: 'CONFIRMED'; readonly isCurrent: boolean }
  | { readonly type: 'TARGETS_SENT' };

const pollMs = { first: 250, moving: 2000, waiting: 4000, balanced: 60_000 };

/** Repairs, drains, spreads and balances the replicas of placed shards. */
export const plannerMachine = setup({
  types: { context: {} as { readonly polls: number }, events: {} as PlannerEvent },
  guards: {
    hasNewTargets: ({ event }) => event.type === 'PLANNED' && event.targets > 0,
    hasMoves: ({ event }) => event.type === 'PLANNED' && event.moves > 0,
    hasWaits: ({ event }) => event.type === 'PLANNED' && event.waits > 0,
    leadsQuorum: ({ event }) => event.type === 'CONFIRMED' && event.isCurrent,
  },
  delays: {
    progressPoll: ({ context }) => backoffMs(pollMs.first, context.polls, pollMs.moving),
    retry: ({ context }) => backoffMs(pollMs.first, context.polls, pollMs.waiting),
    idlePoll: pollMs.balanced,
  },
  actions: {
    resetBackoff: assign({ polls: 0 }),
    backOff: assign({ polls: ({ context }) => Math.min(context.polls + 1, 4) }),
    surveyHosts: effect(),
    awaitBarrier: effect(),
    sendTargets: effect(),
  },
}).createMachine({
  id: 'manager.planner',
  context: { polls: 0 },
  initial: 'standby',
  on: { DEPOSED: '.standby' },
  states: {
    standby: {
      description: 'This node does not lead the main group, and plans nothing.',
      on: { ELECTED: { target: 'surveying', actions: 'resetBackoff' } },
    },
    surveying: {
      description: 'Asks every host for its free disk space and for the shards that it leads.',
      entry: 'surveyHosts',
      on: {
        PLANNED: [
          { guard: 'hasNewTargets', target: 'confirming' },
          { guard: 'hasMoves', target: 'moving' },
          { guard: 'hasWaits', target: 'waiting' },
          { target: 'balanced' },
        ],
      },
    },
    confirming: {
      description: 'Waits for a read barrier of the main group. Without its quorum, no move begins.',
      entry: 'awaitBarrier',
      on: { CONFIRMED: [{ guard: 'leadsQuorum', target: 'sending' }, { target: 'waiting' }] },
    },
    sending: {
      description:
        "Sends each new target to its shard's leader, bound to the reported log ID and configuration.",
      entry: 'sendTargets',
      on: { TARGETS_SENT: 'moving' },
    },
    moving: {
      description: 'Replicas are moving: at most one per shard, and two per host.',
      after: { progressPoll: { target: 'surveying', actions: 'backOff' } },
      on: { CHANGED: { target: 'surveying', actions: 'resetBackoff' } },
    },
    waiting: {
      description: 'A replica has a fault, or a move cannot begin yet. `cluster shards` shows why.',
      after: { retry: { target: 'surveying', actions: 'backOff' } },
      on: { CHANGED: { target: 'surveying', actions: 'resetBackoff' } },
    },
    balanced: {
      description: 'Every shard has its replicas, and no move would spread or balance them better.',
      after: { idlePoll: 'surveying' },
      on: { CHANGED: { target: 'surveying', actions: 'resetBackoff' } },
    },
  },
});
