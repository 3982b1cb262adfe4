import { assign, setup } from 'xstate';
import { effect } from '@cluster/core';
import { backoffDelayMs, type BackoffBounds } from './backoff.ts';

export type BreakerEvent =
  /**
   * A dial failed. `draw`: uniform in [0, 1), for the jitter. `isPortClosed`: the host is up, and only the peer's process is
   * missing.
   */
  | {
      readonly type: 'FAILED';
      readonly definitive: boolean;
      readonly draw: number;
      readonly isPortClosed?: boolean;
    }
  /** There is a connection, dialled by either side. */
  | { readonly type: 'SUCCEEDED' }
  /** The failures so far say nothing about the next dial, because the peer was draining. */
  | { readonly type: 'RESET' }
  /** A caller needs the peer. */
  | { readonly type: 'REQUESTED' };

export interface BreakerLimits extends BackoffBounds {
  /** How many dials in a row may fail before waiting callers get an error. */
  readonly dialAttemptsMax: number;
}

export interface BreakerContext extends BreakerLimits {
  /** How many dials in a row have failed. */
  readonly failures: number;
  /** The backoff until the next dial, for which the breaker stays open. */
  readonly delayMs: number;
  /** A caller has needed the peer since the breaker opened. */
  readonly isRequested: boolean;
}

/**
 * Decides whether a peer may be dialled (the circuit breaker of Nygard, "Release It!", 2007). A dead node should cost its peers only
 * an occasional packet, and no caller should wait for it: after enough consecutive failures, calls fail fast. When the backoff ends,
 * a single dial probes the peer. If a caller has needed the peer meanwhile, this happens without another call, so that no caller has
 * to wait for the result. Otherwise the next call triggers it.
 */
export const breakerMachine = setup({
  types: {
    context: {} as BreakerContext,
    events: {} as BreakerEvent,
    input: {} as BreakerLimits,
  },
  actions: {
    /** Everything that waits for this peer fails now. */
    failPendingCalls: effect(),
    /** One dial is let through. */
    probe: effect(),
    countFailure: assign(({ context, event }) =>
      event.type === 'FAILED'
        ? {
            failures: context.failures + 1,
            delayMs: backoffDelayMs(context.failures + 1, event.draw, context, event.isPortClosed),
          }
        : {},
    ),
    resetFailures: assign({ failures: 0 }),
    recordRequest: assign({ isRequested: true }),
    clearRequest: assign({ isRequested: false }),
  },
  guards: {
    mayRetry: ({ context }, { definitive }: { readonly definitive: boolean }) =>
      !definitive && context.failures + 1 < context.dialAttemptsMax,
    wasRequested: ({ context }) => context.isRequested,
  },
  delays: { cooldown: ({ context }) => context.delayMs },
}).createMachine({
  id: 'transport.breaker',
  context: ({ input }) => ({ ...input, failures: 0, delayMs: 0, isRequested: false }),
  initial: 'closed',
  states: {
    closed: {
      description: 'The circuit is closed: the peer is dialled on demand.',
      on: {
        FAILED: [
          {
            guard: {
              type: 'mayRetry',
              params: ({ event }) => ({ definitive: event.definitive }),
            },
            actions: 'countFailure',
          },
          { target: 'open', actions: 'countFailure' },
        ],
        SUCCEEDED: { actions: 'resetFailures' },
        // REQUESTED is ignored here: the peer may be dialled anyway.
      },
    },
    open: {
      description:
        'Dials have failed repeatedly or permanently. Calls fail fast, and no dial starts until the backoff ends.',
      entry: ['clearRequest', 'failPendingCalls'],
      after: {
        cooldown: [
          { target: 'halfOpen.probing', guard: 'wasRequested', actions: 'probe' },
          { target: 'halfOpen' },
        ],
      },
      on: {
        REQUESTED: { actions: 'recordRequest' },
        RESET: { target: 'closed', actions: 'resetFailures' },
        SUCCEEDED: { target: 'closed', actions: 'resetFailures' },
      },
    },
    halfOpen: {
      description: 'The backoff has ended. One trial dial decides whether the circuit closes or opens again.',
      initial: 'ready',
      on: {
        FAILED: { target: 'open', actions: 'countFailure' },
        RESET: { target: 'closed', actions: 'resetFailures' },
        SUCCEEDED: { target: 'closed', actions: 'resetFailures' },
      },
      states: {
        ready: {
          description: 'No call needs the peer yet. The next call starts the trial dial and waits for it.',
          on: { REQUESTED: { target: 'trying', actions: 'probe' } },
        },
        trying: { description: 'The trial dial is in flight, and calls wait for it.' },
        probing: {
          description: 'A background dial is in flight. Calls still fail fast.',
        },
      },
    },
  },
});
