/** Inputs and effects of the control core. Payload bytes never pass through it. */
import type { Hello, PeerLimits } from '../../wire/messages.ts';
import type { PeerIdentity, PeerRole } from './identity.ts';
import type { ActionOf } from '@cluster/core';
import type { Refusal } from './refusal.ts';
import type { StreamEvent, streamMachine } from './stream.machine.ts';
import type { SessionEnd } from './session.machine.ts';

/** The result of a TLS handshake: a proven identity, or why there is none. */
export interface Certified {
  readonly identity: PeerIdentity | null;
  readonly refusal: Refusal | null;
}

/**
 * What happened to a numbered frame. There are such inputs only while a trace is recorded, in which they explain each
 * resend. They change nothing in the core. Sender and receiver identify a frame by the same session and sequence number.
 */
export interface FrameInput {
  readonly type:
    | 'FRAME_SENT'
    | 'FRAME_RESENT'
    /** The frame was retransmitted too often. An empty frame takes its sequence number. */
    | 'FRAME_GIVEN_UP'
    | 'FRAME_RECEIVED'
    /** All up to `sequence`. */
    | 'FRAMES_ACKNOWLEDGED';
  readonly peer: string;
  readonly session: string | null;
  readonly sequence: number;
  /** Its type, as encoded in the frame header. */
  readonly frame?: number;
  /** On how many connections it has been written. */
  readonly attempt?: number;
}

/** What an admission policy says of a node's process: a refusal, or that it is admitted even if a later process has replaced it. */
export type Verdict = Refusal | 'reinstate';

/** Something happened to a connection. */
export type ConnectionInput = { readonly connection: number } & (
  | ({ readonly type: 'DIALLED' } & Certified)
  | { readonly type: 'HELLO' | 'HELLO_ACK'; readonly hello: Hello; readonly verdict?: Verdict }
  | { readonly type: 'DIAL_FAILED' | 'REFUSED' | 'PROTOCOL_ERROR'; readonly refusal: Refusal }
  /** `redial`: the directory has an address for its peer. */
  | { readonly type: 'CLOSED'; readonly refusal: Refusal; readonly redial: boolean }
  | { readonly type: 'KEEPALIVE_DUE' | 'STALLED' | 'IDLE_TIMEOUT' | 'DATA_RECEIVED' | 'GOAWAY' | 'DRAINED' }
  /** Its key must not be used any longer, and no other connection has replaced it in time. */
  | { readonly type: 'EXHAUSTED' }
);

/** Accepted connections have odd numbers, which the engine chooses. Dialled ones have even numbers, which the core chooses. */
export interface AcceptedInput extends Certified {
  readonly type: 'ACCEPTED';
  readonly connection: number;
  /** How long ago its TCP connection was accepted. */
  readonly handshakeMs?: number;
}

/** An event of a stream, which is named by peer, side and number. Null: the stream was opened. */
export interface StreamInput {
  readonly type: 'STREAM';
  readonly stream: string;
  readonly event: StreamEvent | null;
}

/** The inputs of the core, as data. */
export type TransportInput =
  | FrameInput
  | ConnectionInput
  | AcceptedInput
  | StreamInput
  /** Something waits for a peer that has no connection. */
  | { readonly type: 'NEEDED'; readonly peer: string }
  /** The connection should be replaced, because its key has protected many records, or certificates have changed. */
  | { readonly type: 'AGED'; readonly connection: number }
  | { readonly type: 'SHUTDOWN' };

/** What is to be done with a connection. */
export type ConnectionEffect = { readonly connection: number } & (
  | { readonly type: 'dial'; readonly peer: string }
  | { readonly type: 'sendRefused'; readonly refusal: Refusal }
  | { readonly type: 'sendPing' | 'sendGoaway' | 'sendLastGoaway' | 'retire' | 'closeStream' }
  /** A connection ended before it was admitted. */
  | {
      readonly type: 'handshakeFailed';
      readonly dialled: boolean;
      readonly peer: string | null;
      readonly refusal: Refusal;
    }
);

/**
 * HELLO or HELLO_ACK is to be sent. The engine adds what the core does not know: `received` if the session continues (`resumes`),
 * and whether there is a relay.
 */
export interface HelloEffect {
  readonly type: 'sendHello' | 'sendHelloAck';
  readonly connection: number;
  readonly peer: string;
  readonly hello: Hello;
  readonly resumes: boolean;
}

/** From now on the connection carries the peer's session: a new one or, if `resumed`, the existing one. */
export interface Attachment {
  readonly type: 'attach';
  readonly connection: number;
  readonly peer: string;
  readonly role: PeerRole;
  readonly resumed: boolean;
  /** The peer has received every frame of the session up to this sequence number. */
  readonly received: number;
  readonly limits: PeerLimits;
  /** The capabilities that the peer announced. */
  readonly capabilities: readonly string[];
}

/** What is to be done with a peer. */
export type PeerEffect = { readonly peer: string } & (
  | Attachment
  | { readonly type: 'detach' }
  | { readonly type: 'drain'; readonly connection: number }
  /** The peer drains. It has the key `to` from now on, and its successor gets the present one. */
  | { readonly type: 'setAside'; readonly to: string }
  | {
      readonly type: 'lose';
      readonly why: SessionEnd;
      readonly keepQueued: boolean;
      readonly refusal: Refusal | null;
    }
  /** Everything that waits for this peer fails with this reason. */
  | { readonly type: 'failPendingCalls'; readonly refusal: Refusal }
  /**
   * The peer cannot be dialled, for this reason, but may dial in and resume the session. `isProbablyDead`: it could be dialled
   * before.
   */
  | { readonly type: 'awaitPeer'; readonly refusal: Refusal; readonly isProbablyDead: boolean }
  | { readonly type: 'peerUp'; readonly role: PeerRole; readonly resumed: boolean }
  | { readonly type: 'peerDown'; readonly refusal: Refusal }
  /** The peer is forgotten, and its tables can be removed. */
  | { readonly type: 'forget' }
);

/** The effects of the core, as data. */
export type TransportEffect =
  | ConnectionEffect
  | HelloEffect
  | PeerEffect
  | { readonly type: 'stream'; readonly stream: string; readonly action: ActionOf<typeof streamMachine> }
  /** After SHUTDOWN: the last connection has closed. */
  | { readonly type: 'stopped' };
