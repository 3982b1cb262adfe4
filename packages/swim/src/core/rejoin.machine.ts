/**
 * Finds the pool again when this member is alone: after a restart, through the members known before it, and after all others have gone.
 *
 * Serf remembers only members that were alive, and tries them once (serf #333). A node that was cut off, or a pool that went down as a
 * whole, then does not come together again by itself. Here failed members are remembered too, and tried for as long as this member is
 * alone.
 */
import { effect } from '@cluster/core';
import { assign, setup } from 'xstate';

export type RejoinEvent =
  | { readonly type: 'MEMBERS_RESTORED'; readonly periodMs: number }
  /** No other member is alive any more, as far as this one knows. */
  | { readonly type: 'ISOLATED'; readonly periodMs: number }
  | { readonly type: 'FOUND' }
  | { readonly type: 'CANCELLED' };

/** Longest wait between two attempts after all others have gone, in periods. */
const longestPeriods = 12;

/** How a member finds its pool again. */
export const rejoinMachine = setup({
  types: {
    context: {} as { readonly periodMs: number; readonly waitMs: number },
    events: {} as RejoinEvent,
  },
  actions: {
    /** Tries a few members known before the restart. Results in FOUND when this member is no longer alone. */
    contactKnownMembers: effect(),
    /** Counts the members that were not found as forgotten. They are tried every `reconnectPeriodMs`: a partition may hide them. */
    keepMissing: effect(),
    /** Tries the seeds of the last join, and dead members at their last addresses. */
    contactLost: effect(),
    keepPeriod: assign({
      periodMs: ({ context, event }) => ('periodMs' in event ? event.periodMs : context.periodMs),
      waitMs: ({ context, event }) => ('periodMs' in event ? event.periodMs : context.waitMs),
    }),
    increaseBackoff: assign({
      waitMs: ({ context }) => Math.min(2 * context.waitMs, longestPeriods * context.periodMs),
    }),
  },
  delays: {
    rejoinPeriod: ({ context }) => context.periodMs,
    backoff: ({ context }) => context.waitMs,
  },
}).createMachine({
  id: 'swim.rejoin',
  context: { periodMs: 0, waitMs: 0 },
  initial: 'settled',
  states: {
    settled: {
      description: 'Not rejoining: this member has peers, knows none to try, or is leaving.',
      on: {
        MEMBERS_RESTORED: { target: 'searching', actions: 'keepPeriod' },
        ISOLATED: { target: 'isolated', actions: 'keepPeriod' },
      },
    },
    searching: {
      description: 'Alone after a restart. The members known before are tried, a few in each period.',
      entry: 'contactKnownMembers',
      after: { rejoinPeriod: { target: 'searching', reenter: true } },
      on: { FOUND: { target: 'settled', actions: 'keepMissing' }, CANCELLED: 'settled' },
    },
    isolated: {
      description:
        'All other members have died. They may have moved, or consider this member dead. Seeds and dead members are retried with backoff.',
      after: {
        backoff: { target: 'isolated', reenter: true, actions: ['contactLost', 'increaseBackoff'] },
      },
      on: { FOUND: 'settled', CANCELLED: 'settled' },
    },
  },
});
