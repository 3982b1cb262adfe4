/**
 * A stream's receive window: how many unread bytes it may have at its reader. It adapts to the path. If the window is smaller than
 * the bandwidth-delay product, the path is idle for part of the time: 256 KiB over a round trip of 60 ms are 4 MB/s, however fast
 * the path is. So the reading side adjusts the window by the rule of QUIC's receivers: when half of it was read within two round
 * trips, it was too small, and is doubled. A fixed threshold, which ignores the round trip or the size of the window, would stop the
 * growth too early (go-yamux, issue 136).
 *
 * Memory is bounded by a limit that all streams of a peer share, and which the sender respects, whatever their windows add up to.
 * Therefore a large window may make other streams wait. To limit that, all windows together never grow by more than half of the
 * shared limit: when streams have grown and are then not read, all other streams still have the other half. Streams that want more
 * share the growth equally. A stream with more than its share returns it by granting less than was read, because credit that was
 * announced to the peer cannot be revoked.
 *
 * The round trip is measured from a grant to its acknowledgement, which is requested immediately, because a side that only reads
 * sends nothing else. There is at most one sample every 100 ms, and the minimum of ten seconds counts, as in in-flight.ts. As there,
 * `inFlightDelayMs` is added for event-loop delay.
 *
 * Rejected alternative: gRPC's probes, which also measure the rate. That half a window was read in time gives the same information.
 */
import { assert } from '@cluster/core/support';

export interface StreamWindowLimits {
  readonly streamBufferBytes: number;
  readonly streamBufferBytesMax: number;
  readonly streamsBufferBytes: number;
  readonly inFlightDelayMs: number;
}

const sampleEveryMs = 100;
const roundTripValidMs = 10_000;
/** A window shrinks when half of it is read this many times slower than it would need to grow. */
const slowTimes = 8;

/** The state that the windows of all streams of one peer share. */
export class StreamWindows {
  readonly limits: StreamWindowLimits;
  /** How many bytes were read that the peer has not been told of. */
  unannouncedBytes = 0;
  /** By how much all windows together have grown, as far as the peer has been told. */
  grownBytes = 0;
  /** Windows whose streams are read fast enough for them to grow. */
  readonly #fast = new Set<StreamWindow>();
  #roundTripMs = Infinity;
  #roundTripAtMs = 0;
  /** When the grant was sent that measures the round trip; null: there is none at the moment. */
  #timedMs: number | null = null;
  #sampledMs = -Infinity;

  constructor(limits: StreamWindowLimits) {
    this.limits = limits;
  }

  /** The shortest round trip; null: none has been measured on this path. */
  get roundTripMs(): number | null {
    return this.#roundTripMs === Infinity ? null : this.#roundTripMs;
  }

  /**
   * So much was read across all streams that the peer may be waiting for credit, although no single stream has used half of its
   * window.
   */
  get isDue(): boolean {
    return this.unannouncedBytes * 2 >= this.limits.streamsBufferBytes;
  }

  /** True when the grant that is sent now is to measure the round trip, until `answered`. */
  times(nowMs: number): boolean {
    if (this.#timedMs !== null || nowMs - this.#sampledMs < sampleEveryMs) return false;
    this.#timedMs = nowMs;
    return true;
  }

  /** The grant that was sent at `grantedMs` has been acknowledged. */
  answered(grantedMs: number, nowMs: number): void {
    if (this.#timedMs !== grantedMs) return;
    const ms = nowMs - grantedMs;
    this.#timedMs = null;
    this.#sampledMs = nowMs;
    if (ms > this.#roundTripMs && nowMs - this.#roundTripAtMs < roundTripValidMs) return;
    this.#roundTripMs = ms;
    this.#roundTripAtMs = nowMs;
  }

  /**
   * Restarts the measurement for a new connection, which may use another path. A grant that was sent on the last connection is not a
   * valid sample for either path.
   */
  newPath(): void {
    this.#roundTripMs = Infinity;
    this.#timedMs = null;
    this.#sampledMs = -Infinity;
  }

  /** The new size of a window, half of which was read in `elapsedMs`. */
  tune(window: StreamWindow, elapsedMs: number): number {
    const { streamBufferBytes: least, streamBufferBytesMax, streamsBufferBytes } = this.limits;
    const paceMs = 2 * this.#roundTripMs + this.limits.inFlightDelayMs;
    let { bytes } = window;
    if (paceMs < Infinity && elapsedMs <= paceMs) {
      this.#fast.add(window);
      bytes *= 2;
    } else if (elapsedMs > slowTimes * paceMs) {
      this.#fast.delete(window);
      bytes /= 2;
    }
    const all = Math.floor(streamsBufferBytes / 2);
    const share = Math.floor(all / Math.max(1, this.#fast.size));
    const left = all - this.grownBytes + window.grownBytes;
    return Math.max(least, Math.floor(Math.min(bytes, streamBufferBytesMax, least + share, least + left)));
  }

  forget(window: StreamWindow): void {
    this.#fast.delete(window);
  }
}

/** Tells the peer how much has been read, and how much more it may send. The two differ while the window changes. */
export interface Grant {
  readonly consumedBytes: number;
  readonly roomBytes: number;
}

/** The reading side of one stream. */
export class StreamWindow {
  /** The size of the window: how much may be sent and not read. */
  bytes: number;
  /** By how much it has grown, as far as the peer has been told. */
  grownBytes = 0;
  /** Received, and not read. */
  unread = 0;
  /** Read, and not announced. */
  unannounced = 0;
  readonly #shared: StreamWindows;
  /** What the peer may still send. */
  #room: number;
  #grantedMs: number;
  #isClosed = false;

  constructor(shared: StreamWindows, nowMs: number) {
    this.#shared = shared;
    this.bytes = shared.limits.streamBufferBytes;
    this.#room = this.bytes;
    this.#grantedMs = nowMs;
  }

  /** Received, and not announced as read. */
  get held(): number {
    return this.unread + this.unannounced;
  }
  get isDue(): boolean {
    return this.unannounced * 2 >= this.bytes;
  }

  /** False when the peer would send more than it was granted. */
  hasRoom(bytes: number): boolean {
    return bytes <= this.#room;
  }

  received(bytes: number): void {
    this.#room -= bytes;
    this.unread += bytes;
  }

  /** The reader has finished with these bytes. */
  consume(bytes: number): void {
    assert(bytes <= this.unread, 'no more is consumed than was received');
    this.unread -= bytes;
    this.unannounced += bytes;
    if (!this.#isClosed) this.#shared.unannouncedBytes += bytes;
  }

  /** Tells the peer what was read. Only a window of which half was read is resized. */
  grant(nowMs: number): Grant {
    const shared = this.#shared;
    if (this.isDue) this.bytes = shared.tune(this, nowMs - this.#grantedMs);
    this.#grantedMs = nowMs;
    const roomBytes = Math.max(0, this.bytes - this.unread - this.#room);
    this.#room += roomBytes;
    this.#grows(Math.max(0, this.unread + this.#room - shared.limits.streamBufferBytes));
    const consumedBytes = this.unannounced;
    this.unannounced = 0;
    shared.unannouncedBytes -= consumedBytes;
    return { consumedBytes, roomBytes };
  }

  /** The stream receives nothing more, so other streams may use its share. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#grows(0);
    this.#shared.unannouncedBytes -= this.unannounced;
    this.#shared.forget(this);
  }

  #grows(bytes: number): void {
    this.#shared.grownBytes += bytes - this.grownBytes;
    this.grownBytes = bytes;
  }
}
