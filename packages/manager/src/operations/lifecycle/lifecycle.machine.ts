/**
 * The lifecycle of a manager. It decides which of start, join, leave and stop are allowed, and whether ordinary calls
 * are accepted. The gate opens on entering `running` and closes on leaving it, so a call checks a boolean instead of
 * sending an event.
 */
import { effect } from '@cluster/core';
import { failures } from '@cluster/core/support';
import { assign, setup } from 'xstate';

export type Command = 'start' | 'join' | 'leave' | 'stop';

/** `code` and `reason` are only for the trace. */
type Failed<Type> = { readonly type: Type; readonly code?: string; readonly reason?: string };

export type LifecycleEvent =
  | { readonly type: 'START' }
  | { readonly type: 'OPENED' }
  | { readonly type: 'JOIN' }
  | { readonly type: 'JOINED' }
  | { readonly type: 'MEMBER_SEEN' }
  | { readonly type: 'LEAVE' }
  | { readonly type: 'LEFT' }
  /** `drainMs`: how long to wait for the application's message handlers. Absent if none is running. */
  | { readonly type: 'STOP'; readonly drainMs?: number }
  | { readonly type: 'DRAINED' }
  | { readonly type: 'CLOSED' }
  | Failed<'OPEN_FAILED'>
  | Failed<'JOIN_FAILED'>
  | Failed<'COMPONENT_FAILED'>;

export interface LifecycleInput {
  readonly leaveTimeoutMs: number;
  readonly stopTimeoutMs: number;
}

const stopAfterLeave = [
  { guard: 'handlersAreRunning', target: 'draining', actions: 'noteDrainTimeout' },
  'stopping',
] as const;

/** From `create()` to `stop()`. */
export const lifecycleMachine = setup({
  types: {
    context: {} as LifecycleInput & { readonly drainMs?: number },
    input: {} as LifecycleInput,
    events: {} as LifecycleEvent,
  },
  guards: {
    handlersAreRunning: ({ event }) => event.type === 'STOP' && event.drainMs !== undefined,
  },
  actions: {
    noteDrainTimeout: assign({ drainMs: ({ event }) => (event.type === 'STOP' ? (event.drainMs ?? 0) : 0) }),
    drainHandlers: effect(),
    abandonHandlers: effect(),
    openComponents: effect(),
    contactSeeds: effect(),
    announceLeave: effect(),
    closeComponents: effect(),
    openGate: effect(),
    closeGate: effect(),
    refuse: effect<{ command: Command }>(),
  },
  delays: {
    leaveTimeout: ({ context }) => context.leaveTimeoutMs,
    drainTimeout: ({ context }) => context.drainMs ?? 0,
    stopTimeout: ({ context }) => context.stopTimeoutMs,
  },
}).createMachine({
  id: 'manager.lifecycle',
  meta: failures(
    {
      what: 'start failed',
      code: 'MANAGER_FAILED',
      on: {
        OPEN_FAILED: 'a component did not open',
      },
    },
    {
      what: 'join failed',
      code: 'MANAGER_JOIN_FAILED',
      warns: true,
      on: {
        JOIN_FAILED: 'no seed accepted this node',
      },
    },
    {
      what: 'node failed',
      code: 'MANAGER_FAILED',
      warns: true,
      on: {
        COMPONENT_FAILED: 'an essential component failed',
      },
    },
    {
      what: 'leave timed out',
      code: 'MANAGER_LEAVE_CUT_SHORT',
      on: {
        'after leaveTimeout': 'the node did not drain within leaveTimeoutMs',
      },
    },
    {
      what: 'drain timed out',
      code: 'MANAGER_STOPPED',
      warns: true,
      on: {
        'after drainTimeout': 'a message handler did not finish within messaging.drainTimeoutMs',
      },
    },
    {
      what: 'stop timed out',
      code: 'MANAGER_STOPPED',
      warns: true,
      on: {
        'after stopTimeout': 'a component did not close within stopTimeoutMs',
      },
    },
  ),
  context: ({ input }) => input,
  initial: 'created',
  // Commands that a state does not handle are refused. Late completions are ignored.
  on: {
    START: { actions: { type: 'refuse', params: { command: 'start' } } },
    JOIN: { actions: { type: 'refuse', params: { command: 'join' } } },
    LEAVE: { actions: { type: 'refuse', params: { command: 'leave' } } },
  },
  states: {
    created: {
      description: 'Configured; holds no socket, file or timer.',
      on: { START: 'starting', STOP: 'stopped' },
    },
    starting: {
      description: 'Opening the transport, membership and Raft log; a failure closes all of them.',
      entry: 'openComponents',
      on: { OPENED: 'running', OPEN_FAILED: 'failed', STOP: 'stopping' },
    },
    running: {
      description: 'Running and accepting calls.',
      entry: 'openGate',
      exit: 'closeGate',
      initial: 'alone',
      on: {
        LEAVE: 'leaving',
        STOP: [
          { guard: 'handlersAreRunning', target: 'draining', actions: ['noteDrainTimeout', 'openGate'] },
          'stopping',
        ],
        COMPONENT_FAILED: 'failed',
      },
      states: {
        alone: {
          description: 'Knows no other member.',
          on: { JOIN: 'joining', MEMBER_SEEN: 'member' },
        },
        joining: {
          description: 'Contacting the seed nodes. Other members may be discovered before a seed responds.',
          entry: 'contactSeeds',
          on: {
            JOINED: 'member',
            JOIN_FAILED: 'alone',
            // JOIN: one at a time; the second caller is refused by the root.
          },
        },
        member: {
          description: 'Has met other members, which may have failed since.',
          // More seeds may be contacted at any time; the outcome does not change the state.
          on: { JOIN: { actions: 'contactSeeds' } },
        },
      },
    },
    leaving: {
      description: 'Draining, and announcing the leave before any component closes.',
      entry: 'announceLeave',
      after: { leaveTimeout: 'left' },
      on: { LEFT: 'left', STOP: stopAfterLeave },
    },
    left: {
      description: 'No longer a member; sockets stay open so that the last messages are delivered.',
      on: { STOP: stopAfterLeave },
    },
    draining: {
      description:
        'Refusing new application messages, and waiting for their running handlers, which may still make calls. The API reports `stopping`.',
      entry: 'drainHandlers',
      exit: 'closeGate',
      after: { drainTimeout: { target: 'stopping', actions: 'abandonHandlers' } },
      on: { DRAINED: 'stopping', COMPONENT_FAILED: 'stopping' },
    },
    stopping: {
      description: 'Closing every component in the reverse order of opening.',
      entry: 'closeComponents',
      after: { stopTimeout: 'stopped' },
      on: { CLOSED: 'stopped' },
    },
    stopped: {
      description: 'All resources are released.',
    },
    failed: {
      description: 'Failed to start, or lost an essential component; everything is closed.',
      entry: 'closeComponents',
      on: { STOP: 'stopping' },
    },
  },
});
