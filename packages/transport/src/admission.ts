/** Of two processes with one node ID, the transport keeps the one that has connected last. A library that knows better can overrule that. */
import type { Verdict } from './peer/lifecycle/protocol.ts';
import type { Refusal } from './peer/lifecycle/refusal.ts';

/** A process of a node, as it presents itself in a handshake. */
export interface PeerProcess {
  readonly nodeId: string;
  readonly bootId: string;
  readonly capabilities: readonly string[];
}

/** Takes part in every handshake. Its methods must not throw. */
export interface AdmissionPolicy {
  /** Up to 32 further capabilities to announce, each of up to 128 letters, digits, `.`, `_` and `-`. Peers ignore unknown ones. */
  capabilities(): readonly string[];
  /** Must have no side effects: the verdict counts only if the certificate then proves that the peer is this node. Null: no opinion. */
  validate(peer: PeerProcess): Verdict | null;
  /** Called before the event that the node is up. */
  admitted(peer: PeerProcess): void;
  /** An authenticated node has refused a connection of this one. */
  refused(refusal: Refusal): void;
}
