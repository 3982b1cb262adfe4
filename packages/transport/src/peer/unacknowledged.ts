/**
 * The frames that were written and not acknowledged. A frame is never sent twice on one connection, because TCP handles
 * retransmission. When a connection is lost, the next one begins with all frames that the peer lacks. A message that was written on
 * `1 + retriesMax` connections is dropped: it may be the reason why each of them broke.
 *
 * `config.ts` sets how many times a message is retransmitted (`retriesMax`), and the backoff before this side redials
 * (`backoffMinMs`, `backoffMaxMs`).
 */
import { Fifo } from '@cluster/core/support';
import { floatZero } from '../float-zero.ts';
import { frameTypes, headerBytes } from '../wire/frame.ts';
import { after, ahead } from '../wire/sequence.ts';
import { type OutgoingFrame, postsIn } from './outgoing.ts';
import { turnIntoVoid } from './send-queue.ts';

export interface ResendLimits {
  /** Frames that may be unacknowledged. */
  readonly windowMessages: number;
  /** How many times a message is retransmitted. */
  readonly retriesMax: number;
}

export class UnacknowledgedFrames {
  /** The oldest unacknowledged sequence number, or the next one to be assigned. */
  first: number;
  bytes = 0;
  /** How many messages the frames hold. */
  messages = 0;
  /** Since the session began. */
  acknowledgedBytes = floatZero;
  /** How many dropped one-way messages since the session last set this to 0. */
  givenUpPosts = 0;
  readonly #limits: ResendLimits;
  readonly #release: (frame: OutgoingFrame) => void;
  readonly #frames = new Fifo<OutgoingFrame>();
  /** How many of them, from the oldest on, were written to the current connection. The others wait to be sent again. */
  #written = 0;

  /**
   * @param release called with each frame whose bytes are no longer needed.
   * @param first the first sequence number of the session.
   */
  constructor(limits: ResendLimits, release: (frame: OutgoingFrame) => void = () => undefined, first = 1) {
    this.#limits = limits;
    this.#release = release;
    this.first = first >>> 0;
  }

  get size(): number {
    return this.#frames.size;
  }
  get isFull(): boolean {
    return this.messages >= this.#limits.windowMessages;
  }
  /** How many frames wait to be sent again. */
  get resending(): number {
    return this.#frames.size - this.#written;
  }
  /** The sequence number of the frame that `nextResend` returns. */
  get resendSequence(): number {
    return after(this.first, this.#written);
  }

  /** Numbers a frame that is written for the first time, when no other waits to be sent again. */
  add(frame: OutgoingFrame): number {
    const sequence = after(this.first, this.#frames.size);
    this.#frames.push(frame);
    this.#written++;
    // If the message is abandoned, its payload is dropped. The VOID frame still reports what flow control charged for it.
    if (frame.plainLength === 0) frame.plainLength = frame.length;
    this.bytes += headerBytes + frame.length;
    this.messages += frame.messages;
    frame.attempts = 1;
    return sequence;
  }

  /** The peer has everything up to `sequence`. False when that was never sent. */
  acknowledge(sequence: number): boolean {
    const count = ahead(after(sequence), this.first);
    if (count > this.#frames.size) return false;
    for (let i = 0; i < count; i++) {
      const frame = this.#removeFirst();
      const { listener } = frame;
      frame.listener = null;
      listener?.acknowledged();
    }
    return true;
  }

  /** There is a new connection: everything unacknowledged is sent again. */
  resendAll(): void {
    this.#written = 0;
  }

  /**
   * The next frame to retransmit. An abandoned message is replaced by an empty VOID frame with its sequence number, so that the peer
   * sees no gap.
   */
  nextResend(): OutgoingFrame | undefined {
    const frame = this.#frames.at(this.#written);
    if (frame === undefined) return undefined;
    this.#written++;
    frame.attempts++;
    // Only the last chunk of a message decides whether it is abandoned. Stream frames are never abandoned, because the stream would
    // have a gap.
    const mayGiveUp = frame.type < frameTypes.void || frame.type === frameTypes.batch;
    if (mayGiveUp && frame.attempts > 1 + this.#limits.retriesMax) this.#abandon(frame);
    return frame;
  }

  /** The session has ended: every frame is passed to `visit`, then abandoned. */
  abandonAll(visit: (frame: OutgoingFrame) => void): void {
    while (this.#frames.size > 0) {
      const frame = this.#removeFirst();
      visit(frame);
      const { listener } = frame;
      frame.listener = null;
      listener?.abandoned(true);
    }
  }

  #abandon(frame: OutgoingFrame): void {
    const { listener } = frame;
    this.bytes -= frame.length;
    this.givenUpPosts += postsIn(frame);
    turnIntoVoid(frame);
    frame.listener = null;
    listener?.abandoned(true);
  }

  #removeFirst(): OutgoingFrame {
    const frame = this.#frames.shift() as OutgoingFrame;
    this.first = after(this.first);
    if (this.#written > 0) this.#written--;
    this.bytes -= headerBytes + frame.length;
    this.messages -= frame.messages;
    this.acknowledgedBytes += headerBytes + frame.length;
    this.#release(frame);
    return frame;
  }
}
