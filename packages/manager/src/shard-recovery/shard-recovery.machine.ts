/**
 * The recovery of one shard that has lost its quorum for good, at the node where an operator has confirmed it.
 *
 * The coordinator stores nothing. Its commit point is one compare-and-set in the main log, which gives the shard its next generation and
 * log ID. Every step before that destroys nothing and can be repeated, also by another coordinator. After it, the node that has staged
 * that log installs it without the coordinator, and every other staged log is void.
 */
import { effect } from '@cluster/core';
import { failures } from '@cluster/core/support';
import { setup } from 'xstate';

export type ShardRecoveryEvent =
  | { readonly type: 'CONFIRMED' }
  /** `isAsConfirmed`: the current plan risks nothing that the operator has not seen. */
  | { readonly type: 'PLANNED'; readonly isAsConfirmed: boolean }
  | { readonly type: 'REVOKED' | 'FENCED' | 'STAGED' | 'RECORDED' | 'INSTALLED' }
  | { readonly type: 'STEP_FAILED'; readonly code: string };

/** Replaces a shard that has lost its quorum by a new generation. */
export const shardRecoveryMachine = setup({
  types: { events: {} as ShardRecoveryEvent },
  guards: { isAsConfirmed: ({ event }) => event.type === 'PLANNED' && event.isAsConfirmed },
  actions: {
    planAgain: effect(),
    revokeHosts: effect(),
    setReplicasAside: effect(),
    stageLog: effect(),
    recordGeneration: effect(),
    installLog: effect(),
    reportRecovered: effect(),
    reportOutdatedPlan: effect(),
    reportRefusal: effect(),
    reportUnfinished: effect(),
  },
}).createMachine({
  id: 'manager.shardRecovery',
  meta: failures({
    what: 'shard recovery failed',
    code: 'MANAGER_RECOVERY_UNFINISHED',
    on: { STEP_FAILED: 'one of its steps failed' },
  }),
  initial: 'idle',
  on: { STEP_FAILED: { target: '.idle', actions: 'reportUnfinished' } },
  states: {
    idle: { description: 'This node coordinates no recovery of the shard.', on: { CONFIRMED: 'planning' } },
    planning: {
      description:
        'Surveying the nodes again. A shard with a quorum, or a node of an older release, means a refusal.',
      entry: 'planAgain',
      on: {
        PLANNED: [
          { guard: 'isAsConfirmed', target: 'revoking' },
          { target: 'idle', actions: 'reportOutdatedPlan' },
        ],
        STEP_FAILED: { target: 'idle', actions: 'reportRefusal' },
      },
    },
    revoking: {
      description:
        'Revoking the certificates of the unreachable nodes, so that no call reaches their replicas.',
      entry: 'revokeHosts',
      on: { REVOKED: 'fencing' },
    },
    fencing: {
      description:
        'Every reachable node stops its replica and durably sets it aside. After that, no survivor can advance.',
      entry: 'setReplicasAside',
      on: { FENCED: 'staging' },
    },
    staging: {
      description:
        'One node writes the new Raft log, from the most advanced survivor or from the backup. It does not start it.',
      entry: 'stageLog',
      on: { STAGED: 'recording' },
    },
    recording: {
      description:
        'The main leader records the new log ID, unless another recovery has changed the generation.',
      entry: 'recordGeneration',
      on: { RECORDED: 'installing' },
    },
    installing: {
      description: 'The staged log starts with one voter, and jumps to unused indexes.',
      entry: 'installLog',
      on: { INSTALLED: { target: 'idle', actions: 'reportRecovered' } },
    },
  },
});
