/** The decoded messages of memberlist's protocol, version 5. */
import type { Address } from '@cluster/core';

/** The sender of a ping, and the address for the ack. Very old peers do not send it; their acks go to the packet's source. */
export interface PingSource {
  readonly address: Address;
  readonly node: string;
}

export interface Ping {
  readonly type: 'ping';
  readonly seqNo: number;
  /** Name of the pinged member; empty when the sender knows only an address. */
  readonly node: string;
  readonly source: PingSource | null;
}

export interface IndirectPing {
  readonly type: 'indirectPing';
  readonly seqNo: number;
  readonly target: Address;
  readonly node: string;
  /** Whether the sender wants a nack when the target does not respond (Lifeguard). */
  readonly nack: boolean;
  readonly source: PingSource | null;
}

export interface Ack {
  readonly type: 'ack';
  readonly seqNo: number;
  readonly payload: Uint8Array;
}

export interface Nack {
  readonly type: 'nack';
  readonly seqNo: number;
}

export interface Suspect {
  readonly type: 'suspect';
  readonly incarnation: number;
  readonly node: string;
  readonly from: string;
}

export interface Alive {
  readonly type: 'alive';
  readonly incarnation: number;
  readonly node: string;
  readonly address: Address;
  /** Opaque to membership, and relayed unchanged: see `meta.ts` for the tags in it. */
  readonly meta: Uint8Array;
  /** Protocol and delegate version bounds (pmin, pmax, pcur, dmin, dmax, dcur), relayed unchanged; empty from old peers. */
  readonly vsn: Uint8Array;
}

/** When `from` equals `node`, the member has left by itself. */
export interface Dead {
  readonly type: 'dead';
  readonly incarnation: number;
  readonly node: string;
  readonly from: string;
}

/** The application's (Serf's) payload, opaque to membership. */
export interface User {
  readonly type: 'user';
  readonly payload: Uint8Array;
}

/** One message of a packet. */
export type Message = Ping | IndirectPing | Ack | Nack | Suspect | Alive | Dead | User;

/** A message about a member, which spreads by gossip. */
export type Claim = Suspect | Alive | Dead;

export type PeerState = 'alive' | 'suspect' | 'dead' | 'left';

/** A member as a push/pull exchange carries it. */
export interface PeerRecord {
  readonly name: string;
  readonly address: Address;
  readonly meta: Uint8Array;
  readonly incarnation: number;
  readonly state: PeerState;
  readonly vsn: Uint8Array;
}

/** One side's half of a push/pull exchange. */
export interface PushPull {
  readonly join: boolean;
  readonly members: readonly PeerRecord[];
  /** The delegate's state, opaque here. */
  readonly userState: Uint8Array;
}

/** Why bytes or a message were refused; the label of `packets_rejected` and `streams_rejected`. */
export type RejectReason =
  | 'address'
  | 'checksum'
  | 'compression'
  | 'coordinate'
  | 'encrypted'
  | 'field'
  | 'incarnation'
  | 'key'
  | 'label'
  | 'lamport'
  | 'late'
  | 'members'
  | 'name'
  | 'nesting'
  | 'network'
  | 'plaintext'
  | 'relays'
  | 'streams'
  | 'timeout'
  | 'too_large'
  | 'truncated'
  | 'type'
  | 'unreachable'
  | 'versions'
  | 'vetoed';

export const noBytes: Uint8Array = new Uint8Array(0);

/** memberlist protocol 1 to 5, speaking 2 as Serf does; Serf delegate protocol 2 to 5, speaking 5. */
export const serfVsn: Uint8Array = Uint8Array.of(1, 5, 2, 2, 5, 5);
/** The same without Serf. memberlist announces these when its application gives no versions. */
export const plainVsn: Uint8Array = Uint8Array.of(1, 5, 2, 0, 0, 0);

export function bytesEqual(a: Uint8Array, b: Uint8Array): boolean {
  if (a === b) return true;
  if (a.length !== b.length) return false;
  // A loop, because this runs for every received claim, and `every` would call a function for each byte.
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false;
  return true;
}

// Decoded addresses are shared, so equal ones are usually the same object.
export const sameAddress = (a: Address, b: Address): boolean =>
  a === b || (a.host === b.host && a.port === b.port);
