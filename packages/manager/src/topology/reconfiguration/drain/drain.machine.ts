/**
 * The removal of a host of placed shards, on the leader of the main group. The catalogue says that the node is draining, and the planner
 * moves its replicas. This machine decides when it may leave the main group.
 *
 * The node deletes its replicas first, because only a member can get a deletion confirmed. Nothing but the mark in the catalogue is stored,
 * so a new leader starts from the beginning. The machine is stopped when its leader is deposed, or the drain is cancelled.
 */
import { effect } from '@cluster/core';
import { assign, setup } from 'xstate';

export type DrainEvent =
  | { readonly type: 'RECORDED' }
  | { readonly type: 'PASSED' }
  | { readonly type: 'BLOCKED'; readonly reason: string };

/** Removes a draining node from the main group once it has left every shard. */
export const drainMachine = setup({
  types: { context: {} as { readonly reason: string }, events: {} as DrainEvent },
  delays: { retry: 1000 },
  actions: {
    noteReason: assign(({ event }) => (event.type === 'BLOCKED' ? { reason: event.reason } : {})),
    checkReports: effect(),
    checkDisk: effect(),
    confirmShards: effect(),
    removeMember: effect(),
  },
}).createMachine({
  id: 'manager.drain',
  context: { reason: 'its shards are being checked' },
  initial: 'hosting',
  on: { BLOCKED: { target: '.waiting', actions: 'noteReason' } },
  states: {
    hosting: { description: 'The node is not draining.', on: { RECORDED: 'moving' } },
    moving: {
      description: 'Checking whether the reported configuration of any shard still lists the node.',
      entry: 'checkReports',
      on: { PASSED: 'deleting' },
    },
    deleting: {
      description:
        'Asking the node whether it has deleted its replicas, and accepts no new ones. An unreachable node is excused, and so is one with a full disk.',
      entry: 'checkDisk',
      on: { PASSED: 'confirming' },
    },
    confirming: {
      description:
        'Reports may be outdated, so every shard proves with a read barrier that its committed configuration omits the node.',
      entry: 'confirmShards',
      on: { PASSED: 'removing' },
    },
    removing: {
      description:
        'Another host takes its vote, if it has one. The node leaves the main group, and then the catalogue.',
      entry: 'removeMember',
      on: { PASSED: 'removed' },
    },
    waiting: { description: 'A step has not passed, so all are repeated.', after: { retry: 'moving' } },
    removed: { description: 'The node is a member of no Raft group.' },
  },
});
