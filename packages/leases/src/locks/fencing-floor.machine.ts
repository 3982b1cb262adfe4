/** Raises the era of a control store's fencing tokens, with one conditional write. Any number of nodes may try concurrently. */
import { effect } from '@cluster/core';
import { failures } from '@cluster/core/support';
import { setup } from 'xstate';

export type FencingFloorEvent =
  /** The floor has risen, or the control store was replaced. */
  | { readonly type: 'FLOOR_SET' }
  | { readonly type: 'ERA_READ'; readonly era: 'sufficient' | 'low' }
  /** The write was committed, or its condition has failed. */
  | { readonly type: 'WRITTEN' }
  | { readonly type: 'FAILED' };

/** Keeps fencing tokens rising when a node moves to another control store. */
export const fencingFloorMachine = setup({
  types: { events: {} as FencingFloorEvent },
  actions: { readEra: effect(), writeEra: effect(), resumeCallers: effect() },
  guards: {
    eraIsSufficient: ({ event }) => event.type === 'ERA_READ' && event.era === 'sufficient',
  },
  delays: { retryPause: 100 },
}).createMachine({
  id: 'leases.fencingFloor',
  meta: failures({
    what: 'fencing era not raised',
    code: 'MANAGER_RECORDS_UNAVAILABLE',
    on: {
      FAILED: 'the control store is unavailable',
    },
  }),
  initial: 'settled',
  on: { FLOOR_SET: '.reading', FAILED: '.pausing' },
  states: {
    settled: { description: 'Every new token exceeds the floor.' },
    reading: {
      description: 'Reading the era of the control store.',
      entry: 'readEra',
      on: {
        ERA_READ: [
          { guard: 'eraIsSufficient', target: 'settled', actions: 'resumeCallers' },
          { target: 'writing' },
        ],
      },
    },
    writing: {
      description: 'Writing the era, unless the record has changed since it was read.',
      entry: 'writeEra',
      on: { WRITTEN: 'reading' },
    },
    pausing: { description: 'The control store is unavailable.', after: { retryPause: 'reading' } },
  },
});
