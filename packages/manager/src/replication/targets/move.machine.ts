/**
 * How the leader of a Raft group moves a replica: it opens, stages and promotes the new one, verifies the target's voters, transfers its
 * leadership if its own replica goes, and removes the old one. Each step follows from the configuration, so the next leader can continue.
 *
 * A group that follows the main group neither opens nor verifies: every member has its replica open, and none is ever deleted.
 */
import { effect } from '@cluster/core';
import { failures } from '@cluster/core/support';
import { assign, setup } from 'xstate';
import type { Step } from './next-step.ts';

export type MoveEvent =
  | { readonly type: 'STEP_DUE'; readonly kind: Step['kind']; readonly nodeId: string }
  /** The group has the target's members, or this node no longer leads it. */
  | { readonly type: 'SETTLED' }
  | { readonly type: 'OPENED' }
  | { readonly type: 'OPEN_FAILED'; readonly problem: string }
  /** `problem`: why a voter of the target cannot be relied on. `isOwn`: the replica that goes is the leader's. */
  | { readonly type: 'VOTERS_RESPONDED'; readonly problem: string | null; readonly isOwn: boolean }
  | { readonly type: 'COMMITTED' }
  | { readonly type: 'TRANSFERRED' }
  /** Raft has refused the step, or the configuration or the target has changed since it was chosen. */
  | { readonly type: 'REFUSED'; readonly problem: string };

interface MoveContext {
  /** The member that the current step concerns. */
  readonly nodeId: string;
}

type Args = { readonly context: MoveContext; readonly event: MoveEvent };
const member = ({ context }: Args): MoveContext => ({ nodeId: context.nodeId });
const isDue =
  (kind: Step['kind']) =>
  ({ event }: Args): boolean =>
    event.type === 'STEP_DUE' && event.kind === kind;

/** Changes the members of one Raft group towards a target, one at a time. */
export const moveMachine = setup({
  types: { context: {} as MoveContext, events: {} as MoveEvent },
  guards: {
    replicaIsMissing: isDue('open'),
    memberIsMissing: isDue('stage'),
    learnerIsStaged: isDue('promote'),
    voterIsReplaced: isDue('verify'),
    leaderMustGo: isDue('transfer'),
    voterIsUnfit: ({ event }) => event.type === 'VOTERS_RESPONDED' && event.problem !== null,
    leaderIsReplaced: ({ event }) => event.type === 'VOTERS_RESPONDED' && event.isOwn,
  },
  actions: {
    noteMember: assign(({ event }) => (event.type === 'STEP_DUE' ? { nodeId: event.nodeId } : {})),
    openReplica: effect<MoveContext>(),
    addLearner: effect<MoveContext>(),
    verifyVoters: effect(),
    transferLeadership: effect(),
    removeMember: effect<MoveContext>(),
    dropTarget: effect<MoveContext>(),
    scheduleCheck: effect(),
  },
}).createMachine({
  id: 'manager.move',
  meta: failures({
    what: 'replica move failed',
    code: 'MANAGER_CHANGE_UNFINISHED',
    on: { OPEN_FAILED: 'the new host did not open a replica' },
  }),
  context: { nodeId: '' },
  initial: 'settled',
  // These two arrive only while no request is in flight.
  on: {
    SETTLED: '.settled',
    STEP_DUE: [
      { guard: 'replicaIsMissing', target: '.opening', actions: 'noteMember' },
      { guard: 'memberIsMissing', target: '.staging', actions: 'noteMember' },
      { guard: 'learnerIsStaged', target: '.promoting', actions: 'noteMember' },
      { guard: 'voterIsReplaced', target: '.verifying', actions: 'noteMember' },
      { guard: 'leaderMustGo', target: '.transferring', actions: 'noteMember' },
      { target: '.removing', actions: 'noteMember' },
    ],
  },
  states: {
    settled: { description: 'No step is in flight: the last one is done, or another node leads the group.' },
    opening: {
      description: 'The leader asks the new host to open an empty replica.',
      entry: { type: 'openReplica', params: member },
      on: {
        OPENED: 'staging',
        OPEN_FAILED: {
          target: 'settled',
          actions: [{ type: 'dropTarget', params: member }, 'scheduleCheck'],
        },
      },
    },
    staging: {
      description: 'The leader adds the new replica as a learner.',
      entry: { type: 'addLearner', params: member },
      on: { COMMITTED: { target: 'promoting', actions: 'scheduleCheck' }, REFUSED: 'waiting' },
    },
    promoting: {
      description:
        'The learner copies the data. Raft promotes a staged one once it has caught up (thesis 4.2.1).',
    },
    verifying: {
      description:
        'Every voter of the target must confirm that it votes, and has applied the current configuration. The old host finishes its open transactions.',
      entry: 'verifyVoters',
      on: {
        VOTERS_RESPONDED: [
          { guard: 'voterIsUnfit', target: 'waiting' },
          { guard: 'leaderIsReplaced', target: 'transferring' },
          { target: 'removing' },
        ],
      },
    },
    transferring: {
      description: 'The leader transfers its leadership to a voter that stays, which continues the move.',
      entry: 'transferLeadership',
      on: { TRANSFERRED: { target: 'settled', actions: 'scheduleCheck' }, REFUSED: 'waiting' },
    },
    removing: {
      description: 'The leader removes the old replica from the configuration.',
      entry: { type: 'removeMember', params: member },
      on: { COMMITTED: { target: 'settled', actions: 'scheduleCheck' }, REFUSED: 'waiting' },
    },
    waiting: {
      description: 'The last step was refused, or a voter of the target is not ready. The leader retries.',
      entry: 'scheduleCheck',
    },
  },
});
