/**
 * The recovery of one shard at the node where an operator has confirmed it.
 *
 * The coordinator stores nothing. Its commit point is one compare-and-set in the main log, which gives the shard its next generation and
 * log ID. Every step before that destroys nothing and can be repeated, also by another coordinator. After it, the node that has staged
 * that log installs it without the coordinator, and every other staged log is void.
 *
 * A shard without a quorum is fenced by revoking its unreachable hosts. One with a quorum is stopped as `quorum-stop.ts` explains.
 */
import { effect } from '@cluster/core';
import { failures } from '@cluster/core/support';
import { setup } from 'xstate';

export type ShardRecoveryEvent =
  | { readonly type: 'CONFIRMED' }
  /** `isAsConfirmed`: the current plan risks nothing that the operator has not seen. */
  | {
      readonly type: 'PLANNED';
      readonly isAsConfirmed: boolean;
      readonly hasQuorum: boolean;
      readonly skipsEntry: boolean;
    }
  /** `isMajority`: of the current voters. */
  | { readonly type: 'PAUSED' | 'STOPPED'; readonly isMajority: boolean }
  | { readonly type: 'HELD' | 'REVOKED' | 'FENCED' | 'STAGED' | 'RECORDED' | 'INSTALLED' | 'CANCELLED' }
  | { readonly type: 'STEP_FAILED'; readonly code: string };

/** Replaces a shard by a new generation. */
export const shardRecoveryMachine = setup({
  types: { events: {} as ShardRecoveryEvent },
  guards: {
    isAsConfirmed: ({ event }) => event.type === 'PLANNED' && event.isAsConfirmed,
    isConfirmedWithQuorum: ({ event }) => event.type === 'PLANNED' && event.isAsConfirmed && event.hasQuorum,
    isConfirmedSkip: ({ event }) => event.type === 'PLANNED' && event.isAsConfirmed && event.skipsEntry,
    majorityHasPaused: ({ event }) => event.type === 'PAUSED' && event.isMajority,
    majorityHasStopped: ({ event }) => event.type === 'STOPPED' && event.isMajority,
  },
  actions: {
    planAgain: effect(),
    holdReplicas: effect(),
    revokeHosts: effect(),
    setReplicasAside: effect(),
    stageLog: effect(),
    pauseVoters: effect(),
    stopVoters: effect(),
    cancel: effect(),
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
      description: 'Surveying the nodes again. An unexpected quorum means a refusal.',
      entry: 'planAgain',
      on: {
        PLANNED: [
          { guard: 'isConfirmedWithQuorum', target: 'preparing' },
          { guard: 'isConfirmedSkip', target: 'holding' },
          { guard: 'isAsConfirmed', target: 'revoking' },
          { target: 'idle', actions: 'reportOutdatedPlan' },
        ],
        STEP_FAILED: { target: 'idle', actions: 'reportRefusal' },
      },
    },
    holding: {
      description:
        'Every reachable replica is durably held before the entry to skip. The step fails while one is applying it, or if one has just finished it.',
      entry: 'holdReplicas',
      on: { HELD: 'revoking' },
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
        'One node writes the new Raft log, from the most advanced survivor, from the backup, or empty. It does not start it.',
      entry: 'stageLog',
      on: { STAGED: 'recording' },
    },
    preparing: {
      description:
        'The shard still serves. This node writes the new Raft log from the backup, and does not start it.',
      entry: 'stageLog',
      on: { STAGED: 'pausing', STEP_FAILED: 'refusing' },
    },
    pausing: {
      description: 'The voters close their replicas, which they can still reopen.',
      entry: 'pauseVoters',
      on: { PAUSED: [{ guard: 'majorityHasPaused', target: 'stopping' }, { target: 'refusing' }] },
    },
    stopping: {
      description:
        'A majority has paused, so the shard commits nothing. Each of them durably sets its replica aside.',
      entry: 'stopVoters',
      on: { STOPPED: [{ guard: 'majorityHasStopped', target: 'recording' }, { target: 'abandoning' }] },
    },
    refusing: {
      description: 'No replica was set aside. The paused ones resume, and the staged log is discarded.',
      entry: 'cancel',
      on: { CANCELLED: { target: 'idle', actions: 'reportRefusal' } },
    },
    abandoning: {
      description:
        'Too few replicas are known to be set aside, so nothing is recorded. The others resume, and the staged log is discarded.',
      entry: 'cancel',
      on: { CANCELLED: { target: 'idle', actions: 'reportUnfinished' } },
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
