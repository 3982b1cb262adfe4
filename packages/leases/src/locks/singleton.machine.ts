/**
 * One caller of `singleton()`. It campaigns for a lock, runs the job while it holds the lock, and campaigns again after it has lost it.
 * A new campaign starts only after the last run has settled, so runs never overlap within a process.
 */
import { effect } from '@cluster/core';
import { failures } from '@cluster/core/support';
import { setup } from 'xstate';

export type SingletonEvent =
  | { readonly type: 'ACQUIRED' }
  /** The control store rejected the claim. */
  | { readonly type: 'CLAIM_FAILED' }
  | { readonly type: 'LOST' }
  | { readonly type: 'RETURNED' }
  | { readonly type: 'THREW' }
  /** The caller's signal aborted, or this node is leaving. */
  | { readonly type: 'STOP' }
  | { readonly type: 'RELEASED' };

/** A job that runs on one node at a time. */
export const singletonMachine = setup({
  types: { events: {} as SingletonEvent },
  actions: { claim: effect(), run: effect(), abort: effect(), release: effect(), finish: effect() },
  delays: { backoff: 1000 },
}).createMachine({
  id: 'leases.singleton',
  meta: failures({
    what: 'singleton job failed',
    code: 'MANAGER_LEASE_LOST',
    from: ['running'],
    on: {
      THREW: 'the job threw, so its lock is released',
    },
  }),
  initial: 'campaigning',
  states: {
    campaigning: {
      description: 'Waiting for the lock.',
      entry: 'claim',
      on: { ACQUIRED: 'running', CLAIM_FAILED: 'backingOff', STOP: 'releasing' },
    },
    running: {
      description: 'Holds the lock, and the job has not settled.',
      entry: 'run',
      on: {
        RETURNED: 'holding',
        THREW: { target: 'backingOff', actions: 'abort' },
        LOST: { target: 'aborting', actions: 'abort' },
        STOP: { target: 'stopping', actions: 'abort' },
      },
    },
    holding: {
      description:
        'The job has returned, but what it started may run until its signal aborts, so the lock stays held.',
      exit: 'abort',
      on: { LOST: 'campaigning', STOP: 'releasing' },
    },
    aborting: {
      description: 'The lock is lost. Waiting for the job to settle.',
      on: { RETURNED: 'campaigning', THREW: 'campaigning', STOP: 'stopping' },
    },
    backingOff: {
      description: 'The job or the claim failed. Another node can take the lock meanwhile.',
      entry: 'release',
      after: { backoff: 'campaigning' },
      // RELEASED: the next claim queues behind this one in any case.
      on: { STOP: 'releasing' },
    },
    stopping: {
      description: 'The signal has aborted. The lock stays held until the job has settled.',
      // LOST: the signal has aborted already.
      on: { RETURNED: 'releasing', THREW: 'releasing' },
    },
    releasing: { description: 'Removing the claim.', entry: 'release', on: { RELEASED: 'stopped' } },
    stopped: { description: 'The call has ended.', entry: 'finish', type: 'final' },
  },
});
