/**
 * The lifecycle of a manager. It decides which of start, join, leave and stop are allowed, and whether ordinary calls
 * are accepted. The gate opens on entering `running` and closes on leaving it, so a call checks a boolean instead of
 * sending an event.
 */
import { effect } from '@cluster/core';
import { failures } from '@cluster/core/support';
import { setup } from 'xstate';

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
  | { readonly type: 'STOP' }
  | { readonly type: 'CLOSED' }
  | Failed<'OPEN_FAILED'>
  | Failed<'JOIN_FAILED'>
  | Failed<'COMPONENT_FAILED'>;

export interface LifecycleInput {
  readonly leaveTimeoutMs: number;
  readonly stopTimeoutMs: number;
}

/** From `create()` to `stop()`. */
export const lifecycleMachine = setup({
  types: {
    context: {} as LifecycleInput,
    input: {} as LifecycleInput,
    events: {} as LifecycleEvent,
  },
  actions: {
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
      on: { LEAVE: 'leaving', STOP: 'stopping', COMPONENT_FAILED: 'failed' },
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
      on: { LEFT: 'left', STOP: 'stopping' },
    },
    left: {
      description: 'No longer a member; sockets stay open so that the last messages are delivered.',
      on: { STOP: 'stopping' },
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
