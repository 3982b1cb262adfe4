/**
 * One caller of `once()`. The caller whose compare-and-swap creates the key's record runs the job.
 *
 * A refused write does not prove that another caller won: an earlier attempt of this one, whose response was lost, may have. So the record
 * names its writer, and is read after each refusal.
 */
import { effect } from '@cluster/core';
import { failures } from '@cluster/core/support';
import { setup } from 'xstate';

export type OnceEvent =
  /** The record names this caller. */
  | { readonly type: 'WON' }
  | { readonly type: 'REFUSED' }
  /** The record names another caller. */
  | { readonly type: 'WON_BY_OTHER' }
  /** The control store did not respond, or the record expired before it was read. */
  | { readonly type: 'OUTCOME_UNKNOWN' }
  /** The call timed out or was aborted, this node stopped, or the control store failed permanently. */
  | { readonly type: 'CANCELLED' };

/** The decision whether a caller runs the job of a key. */
export const onceMachine = setup({
  types: { events: {} as OnceEvent },
  actions: { write: effect(), read: effect(), run: effect(), skip: effect(), fail: effect() },
  delays: { backoff: 100 },
}).createMachine({
  id: 'leases.once',
  meta: failures({
    what: 'once() undecided',
    code: 'MANAGER_RECORDS_UNAVAILABLE',
    on: {
      OUTCOME_UNKNOWN: 'the control store did not respond, or the record expired before it was read',
    },
  }),
  initial: 'writing',
  states: {
    writing: {
      description: 'Creating the record of the key, unless it exists.',
      entry: 'write',
      on: { WON: 'won', REFUSED: 'reading', OUTCOME_UNKNOWN: 'backingOff', CANCELLED: 'failed' },
    },
    reading: {
      description: 'The record exists. Reading which caller wrote it.',
      entry: 'read',
      on: { WON: 'won', WON_BY_OTHER: 'skipped', OUTCOME_UNKNOWN: 'backingOff', CANCELLED: 'failed' },
    },
    backingOff: {
      description: 'The outcome is unknown. The write is retried.',
      after: { backoff: 'writing' },
      on: { CANCELLED: 'failed' },
    },
    won: { description: 'This caller runs the job.', entry: 'run', type: 'final' },
    skipped: { description: 'Another caller won.', entry: 'skip', type: 'final' },
    failed: {
      description: 'This caller does not run the job, although it may have won.',
      entry: 'fail',
      type: 'final',
    },
  },
});
