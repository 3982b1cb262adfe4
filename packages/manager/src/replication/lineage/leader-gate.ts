/**
 * Holds back the Raft messages of a shard's leader until it has proved that it descends from the local replica. Raft itself trusts any
 * leader with the right log ID, and would let a fork append to the log, truncate it, or replace it with a snapshot.
 *
 * It costs one round trip per follower and election.
 */
import type { Clock } from '@cluster/core';
import { type MessageHeader, messageHeaderOf } from '../raft-adapter.ts';

export interface LeaderGateOptions {
  readonly clock: Clock;
  readonly replica: () => { readonly term: number; readonly isEmpty: boolean };
  /** Asks the sender for its history. Calls `done` in the same turn in which it compares that with the replica. */
  readonly verify: (from: string, term: number, done: (isProved: boolean) => void) => void;
  readonly deliver: (from: string, bytes: Uint8Array) => void;
}

/** The messages that change the log, the commit index or the leader. */
const gated: ReadonlySet<MessageHeader['type']> = new Set([
  'append',
  'commit',
  'confirm',
  'leftOut',
  'rest',
  'snapshotPiece',
  'timeoutNow',
]);
/** Raft retransmits the rest. */
const heldMax = 64;
const retryMs = 100;

interface Sender extends Pick<MessageHeader, 'start' | 'term'> {
  readonly from: string;
}

const isSame = (sender: Sender | null | undefined, from: string, { start, term }: MessageHeader): boolean =>
  sender?.from === from && sender.start === start && sender.term === term;

export class LeaderGate {
  readonly #options: LeaderGateOptions;
  /** Only one, because a proof ends when the replica takes entries from another leader. */
  #proved: Sender | null = null;
  /** By node. One that was refused stays until it may try again. */
  readonly #waiting = new Map<string, Sender & { readonly held: Uint8Array[]; retryAtMs: number }>();

  constructor(options: LeaderGateOptions) {
    this.#options = options;
  }

  receive(from: string, bytes: Uint8Array): void {
    const { clock, deliver, replica, verify } = this.#options;
    const header = messageHeaderOf(bytes);
    if (header === null || !gated.has(header.type) || isSame(this.#proved, from, header))
      return deliver(from, bytes);
    const { isEmpty, term: ownTerm } = replica();
    // Raft only responds to an earlier term, which deposes the sender. It believes a `leftOut` of any term.
    if (header.term < ownTerm && header.type !== 'leftOut') return deliver(from, bytes);
    if (isEmpty) {
      this.#proved = { from, ...header };
      return deliver(from, bytes);
    }
    const known = this.#waiting.get(from);
    if (known !== undefined && isSame(known, from, header) && clock.nowMs() < known.retryAtMs) {
      if (known.retryAtMs === Infinity && known.held.length < heldMax) known.held.push(bytes);
      return;
    }
    const { start, term } = header;
    const sender = { from, start, term, held: [bytes], retryAtMs: Infinity };
    this.#waiting.set(from, sender);
    verify(from, term, (isProved) => {
      const held = sender.held.splice(0);
      sender.retryAtMs = clock.nowMs() + retryMs;
      if (!isProved || this.#waiting.get(from) !== sender) return;
      this.#waiting.delete(from);
      this.#proved = sender;
      for (const message of held) deliver(from, message);
    });
  }
}
