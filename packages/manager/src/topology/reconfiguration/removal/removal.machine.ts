/**
 * One attempt to remove a node, on the node that serves `removeNode()`.
 *
 * Nothing is stored, and every step is idempotent, so a retry starts from the beginning, on any node. The steps end at the deadline of the
 * call, so the machine has no timers.
 *
 * With placed shards, the caller only waits in `draining`. Once `manager.drain` has emptied the node, the leader of the main group runs a
 * second instance from `promoting` on. The leader therefore completes the removal even if the caller has gone.
 */
import { effect } from '@cluster/core';
import { failures } from '@cluster/core/support';
import { assign, setup } from 'xstate';

/** What gossip says about the node. A suspected or unlisted node is neither alive nor gone. */
export interface Liveness {
  readonly isAlive: boolean;
  readonly isGone: boolean;
}

/** What the serving node knows when `removeNode()` begins. */
export interface RemovalRequest extends Liveness {
  readonly revokes: boolean;
  /** The serving node has a replica of the main group. */
  readonly hasLog: boolean;
  /** Its `shards.replicas` is a number. */
  readonly mayBePlaced: boolean;
  /** That number is in effect. */
  readonly isPlaced: boolean;
  /** Its replica of the main group lists the node. */
  readonly isMember: boolean;
  /** The node is a voter of a main group in which another voter is running. */
  readonly isVoterOfRunningGroup: boolean;
}

export type RemovalStart =
  | ({ readonly type: 'REQUESTED' } & RemovalRequest)
  /** `manager.drain` has confirmed that no shard lists the node. */
  | { readonly type: 'SHARDS_LEFT' }
  /** The node is lost, and its removal needs no leader. */
  | { readonly type: 'LOSS_DECLARED' };

export type RemovalResult =
  | ({ readonly type: 'DRAINED' | 'MAIN_GROUP_LEFT' } & Liveness)
  | { readonly type: 'SUCCESSOR_SETTLED'; readonly epoch: number | null }
  | { readonly type: 'PLACEMENT_CONFIRMED'; readonly isPlaced: boolean }
  | { readonly type: 'WITHDRAWN' | 'ROSTER_LEFT' | 'CONFIGURATION_CHANGED' | 'BACKOFF_ENDED' }
  | { readonly type: 'MOVES_ENDED' | 'REVOKED' | 'RECORDED' | 'STEP_REJECTED' };

export type RemovalEvent = (RemovalStart | RemovalResult) & { readonly nodeId: string };

interface RemovalContext {
  readonly nodeId: string;
  /** `drained`: the call began with a drain. `leader`: this instance is the last step of a drain. */
  readonly path: 'direct' | 'drained' | 'leader';
  readonly revokes: boolean;
  readonly mayBePlaced: boolean;
  readonly wasMember: boolean;
  /** Whether the nodes that know it only by name may stop waiting for it. */
  readonly isLost: boolean;
  /** The index of the Raft configuration that the removal applies to; null for any. */
  readonly epoch: number | null;
}

const initial: RemovalContext = {
  nodeId: '',
  path: 'direct',
  revokes: false,
  mayBePlaced: false,
  wasMember: false,
  isLost: false,
  epoch: null,
};

function contextOf(event: RemovalEvent): RemovalContext {
  const { nodeId } = event;
  if (event.type === 'SHARDS_LEFT') return { ...initial, nodeId, path: 'leader' };
  if (event.type !== 'REQUESTED') return { ...initial, nodeId, isLost: true };
  const { isGone: isLost, isMember: wasMember, isPlaced, mayBePlaced, revokes } = event;
  return {
    ...initial,
    nodeId,
    path: isPlaced ? 'drained' : 'direct',
    revokes,
    mayBePlaced,
    wasMember,
    isLost,
  };
}

/** What each step does, as it completes "while …". */
const steps = {
  draining: 'draining the node',
  promoting: 'promoting a successor',
  confirmingPlacement: 'confirming whether the shards are placed',
  withdrawing: 'checking the quorum without the node',
  leavingQuorumRoster: 'removing the node from the quorum roster',
  leavingMainGroup: 'removing the node from the main group',
  awaitingMoves: 'waiting for its replicas to move',
  revoking: 'revoking its certificates',
  recording: 'recording its tombstone',
} as const;

const stepRejected = { STEP_REJECTED: { target: 'idle', actions: 'reportFailure' } } as const;

const afterMainGroup = [
  { guard: 'shardsMayListNode', target: 'awaitingMoves', actions: 'noteLoss' },
  { guard: 'revokes', target: 'revoking', actions: 'noteLoss' },
  { target: 'recording', actions: 'noteLoss' },
] as const;

/** Removes a node from the Raft groups and the quorum roster, and records its tombstone. */
export const removalMachine = setup({
  types: { context: {} as RemovalContext, events: {} as RemovalEvent },
  guards: {
    shardsArePlaced: ({ event }) => 'isPlaced' in event && event.isPlaced,
    // A gateway only has to forget a node that is gone, unless it is a voter of a Raft group that is still running.
    needsMainGroup: ({ event }) =>
      event.type === 'REQUESTED' && (event.hasLog || !event.isGone || event.isVoterOfRunningGroup),
    shardsMayBePlaced: ({ context }) => context.mayBePlaced,
    // `shards.replicas` can take effect after the main group has removed the node, and before the shards have followed. A drain covers
    // only a member of the main group.
    shardsMayListNode: ({ context: { mayBePlaced, path, revokes, wasMember }, event }) =>
      mayBePlaced && 'isAlive' in event && event.isAlive && !(path === 'drained' && (wasMember || revokes)),
    requestRevokes: ({ event }) => event.type === 'REQUESTED' && event.revokes,
    revokes: ({ context }) => context.revokes,
  },
  actions: {
    begin: assign(({ event }) => contextOf(event)),
    noteEpoch: assign(({ event }) => (event.type === 'SUCCESSOR_SETTLED' ? { epoch: event.epoch } : {})),
    // A drain takes long, so the node may have stopped or returned meanwhile.
    noteLoss: assign(({ context, event }) =>
      context.path !== 'direct' && 'isGone' in event ? { isLost: event.isGone } : {},
    ),
    drain: effect(),
    promoteSuccessor: effect(),
    confirmPlacement: effect(),
    withdrawNode: effect(),
    leaveQuorumRoster: effect(),
    leaveMainGroup: effect<{ epoch: number | null }>(),
    backOff: effect(),
    awaitMoves: effect(),
    revokeCertificates: effect(),
    recordTombstone: effect<{ isLost: boolean; isCancellable: boolean }>(),
    reportRemoved: effect(),
    reportFailure: effect(),
  },
}).createMachine({
  id: 'manager.removal',
  meta: failures(
    ...Object.entries(steps).map(([state, step]) => ({
      what: 'removal attempt failed',
      code: 'MANAGER_CHANGE_UNFINISHED',
      from: [state],
      on: { STEP_REJECTED: `while ${step}` },
    })),
  ),
  context: initial,
  initial: 'idle',
  states: {
    idle: {
      description: 'No removal is in flight. `nodeId` is that of the last one.',
      on: {
        REQUESTED: [
          { guard: 'shardsArePlaced', target: 'draining', actions: 'begin' },
          { guard: 'needsMainGroup', target: 'promoting', actions: 'begin' },
          { guard: 'requestRevokes', target: 'revoking', actions: 'begin' },
          { target: 'recording', actions: 'begin' },
        ],
        SHARDS_LEFT: { target: 'promoting', actions: 'begin' },
        LOSS_DECLARED: { target: 'recording', actions: 'begin' },
      },
    },
    draining: {
      description:
        'The leader moves the replicas of the node to other hosts, and then removes it from the main group.',
      entry: 'drain',
      on: { DRAINED: afterMainGroup, ...stepRejected },
    },
    promoting: {
      description:
        'With `voters.expect`, a spare takes the vote first, so that the voters never number fewer than expected.',
      entry: 'promoteSuccessor',
      on: {
        SUCCESSOR_SETTLED: [
          { guard: 'shardsMayBePlaced', target: 'confirmingPlacement', actions: 'noteEpoch' },
          { target: 'withdrawing', actions: 'noteEpoch' },
        ],
        ...stepRejected,
      },
    },
    confirmingPlacement: {
      description:
        'A read barrier shows whether `shards.replicas` has taken effect meanwhile. If it does after the barrier, the epoch changes.',
      entry: 'confirmPlacement',
      on: {
        PLACEMENT_CONFIRMED: [{ guard: 'shardsArePlaced', target: 'draining' }, { target: 'withdrawing' }],
        ...stepRejected,
      },
    },
    withdrawing: {
      description:
        'A removal that would cost the quorum is refused. Otherwise the node is told to decline promotions from now on.',
      entry: 'withdrawNode',
      on: { WITHDRAWN: 'leavingQuorumRoster', ...stepRejected },
    },
    leavingQuorumRoster: {
      description:
        'With `quorum`, the node leaves the quorum roster before it loses its vote in the main group.',
      entry: 'leaveQuorumRoster',
      on: { ROSTER_LEFT: 'leavingMainGroup', ...stepRejected },
    },
    leavingMainGroup: {
      description:
        'The leader commits a configuration without the node, unless the epoch has changed. The groups that follow the main group do so too.',
      entry: { type: 'leaveMainGroup', params: ({ context }) => ({ epoch: context.epoch }) },
      on: { MAIN_GROUP_LEFT: afterMainGroup, CONFIGURATION_CHANGED: 'backingOff', ...stepRejected },
    },
    backingOff: {
      description: 'The voters have changed since they were counted, so the node may need another successor.',
      entry: 'backOff',
      on: { BACKOFF_ENDED: 'promoting' },
    },
    awaitingMoves: {
      description:
        'The node is running, and has left the main group without a drain. A shard may still list it.',
      entry: 'awaitMoves',
      on: {
        MOVES_ENDED: [{ guard: 'revokes', target: 'revoking' }, { target: 'recording' }],
        ...stepRejected,
      },
    },
    revoking: {
      description: 'No Raft group needs the node any more, so the control store revokes its certificates.',
      entry: 'revokeCertificates',
      on: { REVOKED: 'recording', ...stepRejected },
    },
    recording: {
      description:
        'A tombstone is written for each data directory that a running node knows by this node ID.',
      entry: {
        type: 'recordTombstone',
        params: ({ context }) => ({ isLost: context.isLost, isCancellable: context.path === 'leader' }),
      },
      on: { RECORDED: { target: 'idle', actions: 'reportRemoved' }, ...stepRejected },
    },
  },
});
