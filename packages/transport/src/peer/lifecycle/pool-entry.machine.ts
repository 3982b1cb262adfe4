import { assign, setup } from 'xstate';
import { effect } from '@cluster/core';

export type PoolEntryEvent =
  /** Something waits to be sent, and the breaker allows a dial. */
  | { readonly type: 'NEEDED' }
  /** A connection to the peer, dialled by either side, has been admitted. */
  | { readonly type: 'ATTACHED' }
  /** `again`: the breaker allows another dial after `delayMs`. */
  | { readonly type: 'DIAL_FAILED'; readonly again: boolean; readonly delayMs: number }
  /** Both sides dialled simultaneously, and the peer's connection is used. */
  | { readonly type: 'YIELDED' }
  /** The connection is due for replacement. */
  | { readonly type: 'AGED' }
  | { readonly type: 'LOST'; readonly redial: boolean; readonly delayMs: number };

export interface PoolEntryLimits {
  readonly yieldTimeoutMs: number;
}

export interface PoolEntryContext extends PoolEntryLimits {
  readonly delayMs: number;
}

const afterLoss = [
  {
    target: 'retrying',
    guard: {
      type: 'peerCanBeDialled',
      params: ({ event }: { readonly event: { readonly redial: boolean } }) => ({ redial: event.redial }),
    },
    actions: 'noteDelay',
  },
  { target: 'idle' },
] as const;

/**
 * The pool entry of a peer. It has at most one connection, which is dialled when it is needed, and again after a loss. The
 * breaker decides whether the peer may be dialled.
 */
export const poolEntryMachine = setup({
  types: {
    context: {} as PoolEntryContext,
    events: {} as PoolEntryEvent,
    input: {} as PoolEntryLimits,
  },
  actions: {
    dial: effect(),
    noteDelay: assign(({ event }) => ('delayMs' in event ? { delayMs: event.delayMs } : {})),
  },
  guards: {
    breakerAllows: (_, { again }: { readonly again: boolean }) => again,
    peerCanBeDialled: (_, { redial }: { readonly redial: boolean }) => redial,
  },
  delays: {
    backoff: ({ context }) => context.delayMs,
    yieldTimeout: ({ context }) => context.yieldTimeoutMs,
  },
}).createMachine({
  id: 'transport.poolEntry',
  context: ({ input }) => ({ ...input, delayMs: 0 }),
  initial: 'idle',
  states: {
    idle: {
      description: 'There is no connection, and none is needed.',
      on: { NEEDED: 'dialing', ATTACHED: 'connected' },
    },
    dialing: {
      description: 'A dial or its handshake is in flight.',
      entry: 'dial',
      on: {
        ATTACHED: 'connected',
        YIELDED: 'yielding',
        DIAL_FAILED: [
          {
            target: 'retrying',
            guard: { type: 'breakerAllows', params: ({ event }) => ({ again: event.again }) },
            actions: 'noteDelay',
          },
          { target: 'idle' },
        ],
        // NEEDED is ignored here: the peer is already being dialled.
      },
    },
    yielding: {
      description: 'Both sides dialled simultaneously and the peer wins. This side waits for its connection.',
      after: { yieldTimeout: 'dialing' },
      on: { ATTACHED: 'connected' },
    },
    connected: {
      description: 'A connection carries the session.',
      on: {
        LOST: afterLoss,
        AGED: 'renewing',
        // ATTACHED is ignored here: a newer connection has replaced the old one.
      },
    },
    renewing: {
      description:
        'A replacement connection is being dialled. The old one carries the session until the new one is established.',
      entry: 'dial',
      on: {
        ATTACHED: 'connected',
        // The next regular check of the connection's age leads to another dial.
        DIAL_FAILED: 'connected',
        YIELDED: 'connected',
        LOST: afterLoss,
      },
    },
    retrying: {
      description:
        'The connection was lost or a dial failed; the next dial follows after a jittered backoff.',
      after: { backoff: 'dialing' },
      on: { ATTACHED: 'connected' },
      // NEEDED is ignored here: the next dial is already scheduled.
    },
  },
});
