/**
 * Lets a library refuse nodes. It can also decide between two processes with one node ID, of which the transport would keep the one that
 * has connected last.
 */
import type { Outcome } from '@cluster/core';
import type { Verdict } from './peer/lifecycle/protocol.ts';
import type { Refusal } from './peer/lifecycle/refusal.ts';

/** A process of a node, as it presents itself in a handshake. */
export interface PeerProcess {
  readonly nodeId: string;
  readonly bootId: string;
  readonly capabilities: readonly string[];
}

/** A request whose outcome decides whether a process stays connected. Until then, its messages and responses are held back. */
export interface Probe {
  readonly typeId: number;
  readonly bytes: Uint8Array;
  /** Null: the outcome proves nothing, and the request is sent again. */
  verdictOf(outcome: Outcome<Uint8Array>): 'admit' | Refusal | null;
}

/** Takes part in every handshake with a node. Its methods must not throw. */
export interface AdmissionPolicy {
  /** Up to 32 further capabilities to announce, each of up to 128 letters, digits, `.`, `_` and `-`. Peers ignore unknown ones. */
  capabilities(): readonly string[];
  /** The certificate has proved the node ID, but the transport may still refuse the connection. Null: no opinion. */
  validate(peer: PeerProcess & { readonly codecHashes: Readonly<Record<string, string>> }): Verdict | null;
  /** Called before the event that the node is up. @returns null if the process needs no probe. */
  admitted(peer: PeerProcess): Probe | null;
  /** An authenticated node has refused a connection of this one. @returns the refusal that callers get. */
  refused(nodeId: string, refusal: Refusal): Refusal;
}
