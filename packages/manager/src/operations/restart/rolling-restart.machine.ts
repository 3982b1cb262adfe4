/**
 * Restarts one node at a time, so that at most one is down on purpose. Each step is written to the `restart` record
 * before it starts, so that another coordinator can resume if this one fails.
 */
import { effect } from '@cluster/core';
import { failures } from '@cluster/core/support';
import { setup } from 'xstate';
import type { RestartStep } from '../../base/types.ts';

export type RollingRestartEvent =
  /** This caller owns the record, and no node is being restarted. */
  | { readonly type: 'STARTED' }
  /** This caller owns the record, and the last caller has already restarted the node in it. */
  | { readonly type: 'RESUMED' }
  /** Nothing forbids the restart of the next node. */
  | { readonly type: 'READY' }
  /** The node has been drained. */
  | { readonly type: 'DRAINED' }
  /** The caller's hook has completed. */
  | { readonly type: 'RESTARTED' }
  /** The node has another lease, its replicas are up to date, and it is ready. */
  | { readonly type: 'REJOINED' }
  /** The node has been healthy for long enough. `left`: the number of nodes that have yet to be restarted. */
  | { readonly type: 'HEALTHY'; readonly left: number }
  /** A node or the hook has failed, or the caller has aborted the rolling restart. */
  | { readonly type: 'FAILED' };

export interface RollingRestartInput {
  readonly delayMs: number;
  /** How long a step waits for its obstacles to clear. */
  readonly stepTimeoutMs: number;
  /** How long a node may take to come back. */
  readonly rejoinTimeoutMs: number;
}

/** A restart of all nodes, one after another. */
export const rollingRestartMachine = setup({
  types: {
    context: {} as RollingRestartInput,
    input: {} as RollingRestartInput,
    events: {} as RollingRestartEvent,
  },
  actions: {
    enter: effect<{ step: RestartStep }>(),
    halt: effect(),
    finish: effect(),
  },
  guards: {
    isLast: ({ event }) => event.type === 'HEALTHY' && event.left === 0,
  },
  delays: {
    stepTimeout: ({ context }) => context.stepTimeoutMs,
    rejoinTimeout: ({ context }) => context.rejoinTimeoutMs,
    pause: ({ context }) => context.delayMs,
  },
}).createMachine({
  id: 'manager.rollingRestart',
  meta: failures({
    what: 'rolling restart halted',
    code: 'MANAGER_RESTART_HALTED',
    warns: true,
    on: {
      FAILED: 'a step failed',
      'after stepTimeout': 'an obstacle did not clear in time',
      'after rejoinTimeout': 'the node did not return in time',
    },
  }),
  context: ({ input }) => input,
  initial: 'starting',
  on: { FAILED: '.halted' },
  states: {
    starting: {
      description: 'Reading the restart record, and claiming it.',
      on: { STARTED: 'preflight', RESUMED: 'rejoining' },
    },
    preflight: {
      description: 'Waiting until the cluster is healthy enough to restart the next node.',
      entry: { type: 'enter', params: { step: 'preflight' } },
      after: { stepTimeout: 'halted' },
      on: { READY: 'draining' },
    },
    draining: {
      description:
        'The node takes no new work, finishes its transactions, and hands over its sessions and leaderships.',
      entry: { type: 'enter', params: { step: 'draining' } },
      after: { stepTimeout: 'halted' },
      on: { DRAINED: 'restarting' },
    },
    restarting: {
      description: "The cluster is checked once more, and then the caller's hook restarts the node.",
      entry: { type: 'enter', params: { step: 'restarting' } },
      after: { rejoinTimeout: 'halted' },
      on: { RESTARTED: 'rejoining' },
    },
    rejoining: {
      description: 'Waiting until the node has a new lease, its replicas have caught up and it is ready.',
      entry: { type: 'enter', params: { step: 'returning' } },
      after: { rejoinTimeout: 'halted' },
      on: { REJOINED: 'soaking' },
    },
    soaking: {
      description: 'The node is back, and must stay healthy for the soak time.',
      entry: { type: 'enter', params: { step: 'soaking' } },
      on: { HEALTHY: [{ guard: 'isLast', target: 'done' }, { target: 'pausing' }] },
    },
    pausing: {
      description: 'The delay between two nodes.',
      entry: { type: 'enter', params: { step: 'pausing' } },
      after: { pause: 'preflight' },
    },
    halted: {
      description: 'Halted; the record has the reason. The next call resumes from here.',
      type: 'final',
      entry: 'halt',
    },
    done: {
      description: 'Every node has been restarted.',
      type: 'final',
      entry: 'finish',
    },
  },
});
