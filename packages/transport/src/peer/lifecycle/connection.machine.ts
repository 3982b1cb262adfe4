import { setup } from 'xstate';
import { effect } from '@cluster/core';
import {
  connectionIdle,
  drainTimedOut,
  handshakeTimedOut,
  keysExhausted,
  peerSilent,
  type Refusal,
  writeStalled,
} from './refusal.ts';

/** Why something that has just arrived was refused; null: it was accepted. */
interface Validation {
  readonly refusal: Refusal | null;
}

export type ConnectionEvent =
  | { readonly type: 'DIAL' }
  /** A stream was accepted, and its certificate has been checked. */
  | ({ readonly type: 'ACCEPT' } & Validation)
  /** The dialled stream is open, and its certificate has been checked. */
  | ({ readonly type: 'STREAM_OPENED' } & Validation)
  | { readonly type: 'STREAM_FAILED' }
  | ({ readonly type: 'HELLO' } & Validation)
  | ({ readonly type: 'HELLO_ACK' } & Validation)
  /** The peer has refused the connection, and given a reason. */
  | { readonly type: 'REFUSED' }
  /** The peer violated the protocol, with malformed or unexpected frames. */
  | { readonly type: 'PROTOCOL_ERROR' }
  | { readonly type: 'CLOSED' }
  /** Another connection to the same peer is used instead. */
  | { readonly type: 'SUPERSEDED' }
  /** The peer has dialled a new connection, on which its session continues, and closes this one. */
  | { readonly type: 'RETIRED' }
  /** Nothing has been received for the keepalive time. */
  | { readonly type: 'KEEPALIVE_DUE' }
  | { readonly type: 'DATA_RECEIVED' }
  /** Bytes have waited too long for the peer, which has read none of them. */
  | { readonly type: 'STALLED' }
  /** The connection has not been used for too long. */
  | { readonly type: 'IDLE_TIMEOUT' }
  /** The connection's keys are exhausted, and no other connection has replaced it in time. */
  | { readonly type: 'EXHAUSTED' }
  | { readonly type: 'GOAWAY' }
  | { readonly type: 'SHUTDOWN' }
  /** Both sides have finished everything that had begun. */
  | { readonly type: 'DRAINED' };

/** Milliseconds. */
export interface ConnectionTimings {
  readonly handshakeTimeoutMs: number;
  readonly pingTimeoutMs: number;
  readonly drainTimeoutMs: number;
  readonly lingerMs: number;
}

/** The greatest `drainTimeoutMs` that a peer can have. */
export const drainTimeoutMsMax = 600_000;

/** Goes to `target` when the peer is accepted, and else refuses it. */
const whenAccepted = <T extends string>(target: T) =>
  [
    {
      target,
      guard: {
        type: 'peerIsAccepted',
        params: ({ event }: { readonly event: Validation }) => ({ refusal: event.refusal }),
      },
    },
    { target: 'refusing' },
  ] as const;

/** Ends the connection for this reason. */
const endsWith = <T extends string>(target: T, refusal: Refusal) =>
  ({ target, actions: { type: 'recordCloseReason', params: { refusal } } }) as const;

/**
 * One connection to a peer, dialled or accepted, from its first packet to its last. No message is sent before both sides have
 * checked certificate and HELLO. An established stream is no proof that the peer accepts the certificate: in TLS 1.3 the dialler's
 * handshake is complete before the listener has checked it.
 *
 * The owner of the machine stores the reason why the connection ends. If the reason is a timeout, `recordCloseReason` reports it to the owner.
 */
export const connectionMachine = setup({
  types: {
    context: {} as ConnectionTimings,
    events: {} as ConnectionEvent,
    input: {} as ConnectionTimings,
  },
  actions: {
    openStream: effect(),
    sendHello: effect(),
    /** Attaches the connection to its peer's session, and responds to a HELLO. */
    admit: effect(),
    sendPing: effect(),
    sendGoaway: effect(),
    /** Both sides finish what has begun. The side that stops gets no new calls. */
    drain: effect(),
    /** Sends the last acknowledgement and a second GOAWAY, so that the peer may safely retry later calls (as in RFC 9113, 6.8). */
    sendLastGoaway: effect(),
    sendRefused: effect(),
    /** Frames that still arrive are ignored, because they are sent again on the next connection. */
    retire: effect(),
    recordCloseReason: effect<{ readonly refusal: Refusal }>(),
    /** The connection has ended. */
    finish: effect(),
    closeStream: effect(),
  },
  guards: {
    peerIsAccepted: (_, { refusal }: Validation) => refusal === null,
  },
  delays: {
    handshakeTimeout: ({ context }) => context.handshakeTimeoutMs,
    pingTimeout: ({ context }) => context.pingTimeoutMs,
    drainTimeout: ({ context }) => context.drainTimeoutMs,
    peerDrainTimeout: ({ context }) => drainTimeoutMsMax + context.pingTimeoutMs,
    linger: ({ context }) => context.lingerMs,
  },
}).createMachine({
  id: 'transport.connection',
  context: ({ input }) => input,
  initial: 'new',
  states: {
    new: {
      description: 'The socket is about to be dialled, or has just been accepted.',
      on: {
        DIAL: 'dialing',
        ACCEPT: whenAccepted('awaitingHello'),
      },
    },
    dialing: {
      description: 'The TCP and TLS handshakes are in flight, limited by dialTimeoutMs.',
      entry: 'openStream',
      on: {
        STREAM_OPENED: whenAccepted('awaitingHelloAck'),
        STREAM_FAILED: 'closed',
        SUPERSEDED: 'closed',
        SHUTDOWN: 'closed',
      },
    },
    awaitingHelloAck: {
      description:
        "HELLO was sent. The listener's certificate is valid; HELLO_ACK confirms that it accepts ours.",
      entry: 'sendHello',
      after: {
        handshakeTimeout: endsWith('refusing', handshakeTimedOut),
      },
      on: {
        HELLO_ACK: whenAccepted('open'),
        REFUSED: 'closed',
        PROTOCOL_ERROR: 'refusing',
        CLOSED: 'closed',
        SUPERSEDED: 'closed',
        SHUTDOWN: 'closed',
      },
    },
    awaitingHello: {
      description:
        'A socket with a valid certificate was accepted. Its HELLO must arrive within handshakeTimeoutMs.',
      after: {
        handshakeTimeout: endsWith('refusing', handshakeTimedOut),
      },
      on: {
        HELLO: whenAccepted('open'),
        REFUSED: 'closed',
        PROTOCOL_ERROR: 'refusing',
        CLOSED: 'closed',
        SHUTDOWN: 'closed',
      },
    },
    open: {
      description: 'Both sides have accepted each other: the connection carries the session.',
      entry: 'admit',
      initial: 'live',
      on: {
        PROTOCOL_ERROR: 'refusing',
        REFUSED: 'closed',
        CLOSED: 'closed',
        SUPERSEDED: 'closed',
        RETIRED: 'retired',
        EXHAUSTED: endsWith('refusing', keysExhausted),
        STALLED: endsWith('closed', writeStalled),
        GOAWAY: 'peerDraining',
        SHUTDOWN: { target: 'draining', actions: 'sendGoaway' },
      },
      states: {
        live: {
          description: 'Data was received within the keepalive interval.',
          on: {
            KEEPALIVE_DUE: 'probing',
            IDLE_TIMEOUT: endsWith('#refusing', connectionIdle),
          },
        },
        probing: {
          description:
            'Nothing was received for the keepalive interval, and a ping was sent. Any received data counts as its response.',
          entry: 'sendPing',
          after: {
            pingTimeout: endsWith('#closed', peerSilent),
          },
          on: { DATA_RECEIVED: 'live' },
        },
      },
    },
    peerDraining: {
      description:
        'The peer has sent GOAWAY. Calls in flight finish, and new calls go to its successor. The peer times the drain and closes the socket.',
      entry: 'drain',
      initial: 'live',
      after: {
        peerDrainTimeout: endsWith('closed', drainTimedOut),
      },
      on: {
        PROTOCOL_ERROR: 'closed',
        REFUSED: 'closed',
        CLOSED: 'closed',
        SUPERSEDED: 'closed',
        EXHAUSTED: endsWith('closed', keysExhausted),
        STALLED: endsWith('closed', writeStalled),
        SHUTDOWN: { target: 'draining', actions: 'sendGoaway' },
      },
      states: {
        live: {
          description: 'Data was received within the keepalive interval.',
          on: { KEEPALIVE_DUE: 'probing' },
        },
        probing: {
          description: 'A keepalive ping was sent, because the peer may have died during its drain.',
          entry: 'sendPing',
          after: {
            pingTimeout: endsWith('#closed', peerSilent),
          },
          on: { DATA_RECEIVED: 'live' },
        },
      },
    },
    draining: {
      description:
        'This side has sent GOAWAY. Its handlers finish within drainTimeoutMs and may still call the peer. Then the socket closes.',
      entry: 'drain',
      after: {
        drainTimeout: endsWith('closed', drainTimedOut),
      },
      on: {
        DRAINED: { target: 'closed', actions: 'sendLastGoaway' },
        PROTOCOL_ERROR: 'closed',
        CLOSED: 'closed',
        SUPERSEDED: 'closed',
      },
    },
    retired: {
      description:
        'A newer connection carries the session. The peer closes this one, so that it does not mistake the close for a failure.',
      entry: ['finish', 'retire'],
      after: { linger: 'closed' },
      on: { CLOSED: 'closed' },
    },
    refusing: {
      id: 'refusing',
      description: 'REFUSED was sent with the reason. The socket lingers so that the frame arrives.',
      entry: ['sendRefused', 'finish'],
      after: { linger: 'closed' },
      on: { CLOSED: 'closed' },
    },
    closed: {
      id: 'closed',
      description: 'The socket is closed.',
      entry: ['finish', 'closeStream'],
    },
  },
});
