/**
 * Spreads the tombstones of removed nodes. A node stores them, and sends each to every connected node that has not acknowledged it since
 * its start. So they reach a node that was down, paused or partitioned as soon as it is connected to any node that has them, and no leader is
 * needed. A node without tombstones sends nothing.
 */
import { effect } from '@cluster/core';
import { failures } from '@cluster/core/support';
import { assign, setup } from 'xstate';

/** The inputs of {@link tombstonesMachine}. */
export type TombstonesEvent =
  /** The disk or a connected node lacks a tombstone. */
  | { readonly type: 'OUTDATED' }
  /** The disk and all nodes of the last round have acknowledged. `isOutdated`: there is more to send by now. */
  | { readonly type: 'ACKNOWLEDGED'; readonly isOutdated: boolean }
  | { readonly type: 'SYNC_FAILED' };

const retryMs = { first: 1000, max: 16_000 };

/** Stores tombstones, and sends them to the connected nodes. */
export const tombstonesMachine = setup({
  types: { context: {} as { readonly retries: number }, events: {} as TombstonesEvent },
  guards: { isOutdated: ({ event }) => event.type === 'ACKNOWLEDGED' && event.isOutdated },
  delays: { backoff: ({ context }) => Math.min(retryMs.max, retryMs.first * 2 ** context.retries) },
  actions: {
    storeAndSend: effect(),
    countRetry: assign({ retries: ({ context }) => Math.min(context.retries + 1, 8) }),
    resetRetries: assign({ retries: 0 }),
  },
}).createMachine({
  id: 'manager.tombstones',
  meta: failures({
    what: 'tombstones were not synchronized',
    code: 'MANAGER_PEER_LOST',
    on: { SYNC_FAILED: 'the disk or a connected node did not acknowledge them' },
  }),
  context: { retries: 0 },
  initial: 'synchronized',
  states: {
    synchronized: {
      description: 'The disk and every connected node have all tombstones of this node.',
      entry: 'resetRetries',
      on: { OUTDATED: 'synchronizing' },
    },
    synchronizing: {
      description: 'The missing tombstones are being stored and sent.',
      entry: 'storeAndSend',
      on: {
        ACKNOWLEDGED: [
          { guard: 'isOutdated', target: 'synchronizing', reenter: true },
          { target: 'synchronized' },
        ],
        SYNC_FAILED: 'backingOff',
      },
    },
    backingOff: {
      description:
        'A node is paused or starting, or the disk is full. A new tombstone or connection does not wait for the retry.',
      after: { backoff: { target: 'synchronizing', actions: 'countRetry' } },
      on: { OUTDATED: 'synchronizing' },
    },
  },
});
