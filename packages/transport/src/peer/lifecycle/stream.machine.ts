import { setup } from 'xstate';
import { effect } from '@cluster/core';
import type { Refusal } from './refusal.ts';

export type StreamEvent =
  /** The last byte of this side has been queued. */
  | { readonly type: 'ENDED' }
  /** The peer's last byte has arrived. */
  | { readonly type: 'PEER_ENDED' }
  /** This side resets the stream. */
  | { readonly type: 'RESET'; readonly refusal: Refusal }
  | { readonly type: 'PEER_RESET'; readonly refusal: Refusal }
  /** The session has ended, or the peer has left before it accepted the stream. */
  | { readonly type: 'LOST'; readonly refusal: Refusal };

const closes = <T extends string>(type: T) =>
  ({
    target: 'closed',
    actions: {
      type,
      params: ({ event }: { readonly event: { readonly refusal: Refusal } }) => ({ refusal: event.refusal }),
    },
  }) as const;

/**
 * A stream of bytes in both directions inside a session. It has the states of streams in HTTP/2 (RFC 9113, 5.1), without
 * those before a stream is open, because the frame that opens it is numbered and cannot be lost. The machine never sees the
 * bytes.
 */
export const streamMachine = setup({
  types: { events: {} as StreamEvent },
  actions: {
    sendEnd: effect(),
    sendReset: effect<{ readonly refusal: Refusal }>(),
    /** The reader learns that nothing follows. */
    notifyEnd: effect(),
    /** Reader and writer learn that the stream is gone. */
    notifyReset: effect<{ readonly refusal: Refusal }>(),
    release: effect(),
  },
}).createMachine({
  id: 'transport.stream',
  initial: 'live',
  states: {
    live: {
      description: 'At least one direction is open (RFC 9113, 5.1).',
      initial: 'open',
      on: {
        RESET: closes('sendReset'),
        PEER_RESET: closes('notifyReset'),
        LOST: closes('notifyReset'),
      },
      states: {
        open: {
          description: 'Both sides may send.',
          on: {
            ENDED: { target: 'halfClosedLocal', actions: 'sendEnd' },
            PEER_ENDED: { target: 'halfClosedRemote', actions: 'notifyEnd' },
          },
        },
        halfClosedLocal: {
          description: 'Half-closed (local): this side has sent END, and the peer may still send.',
          on: { PEER_ENDED: { target: '#closed', actions: 'notifyEnd' } },
        },
        halfClosedRemote: {
          description: 'Half-closed (remote): the peer has sent END, and this side may still send.',
          on: { ENDED: { target: '#closed', actions: 'sendEnd' } },
        },
      },
    },
    closed: {
      id: 'closed',
      type: 'final',
      description:
        'Both sides have ended the stream, or one has reset it. After a normal end, buffered data can still be read.',
      entry: 'release',
    },
  },
});
