/** Tracks which frames of a session have been received, and when they have to be acknowledged. */
import { ahead } from '../wire/sequence.ts';

// An acknowledgement waits to be piggybacked on other data, but not with more unacknowledged than this, which is a large part of a
// peer's minimum in-flight limit.
const messagesMax = 512;
const bytesMax = 131_072;

export class AckTracker {
  /** The sequence number of the last frame received in order. */
  last = 0;
  /** An acknowledgement has to be sent: the sender has asked for it, or has waited long enough. */
  isWanted = false;
  #messages = 0;
  #bytes = 0;

  /** Validates the sequence number of a received frame. */
  accept(sequence: number, bytes: number, isWanted: boolean): 'new' | 'duplicate' | 'gap' {
    const distance = ahead(sequence, this.last);
    if (distance > 1) return 'gap';
    this.#messages++;
    this.#bytes += bytes;
    if (isWanted) this.isWanted = true;
    if (distance <= 0) return 'duplicate';
    this.last = sequence;
    return 'new';
  }

  /** Frames were received that this side has not acknowledged. */
  get isOwed(): boolean {
    return this.#messages > 0;
  }
  /** It is time to acknowledge, even if nothing else is to be sent. */
  get isDue(): boolean {
    return this.isWanted || this.#messages >= messagesMax || this.isUrgent;
  }
  /** So much is unacknowledged that the sender may be unable to send more. */
  get isUrgent(): boolean {
    return this.#bytes >= bytesMax;
  }

  /** This side has acknowledged everything received. */
  ackSent(): void {
    this.isWanted = false;
    this.#messages = 0;
    this.#bytes = 0;
  }
}
