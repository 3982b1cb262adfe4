import { floatZero } from './float-zero.ts';

/**
 * How much was sent and received over a connection, or to and from a peer. Counted once for each read and write, and
 * not for each message.
 */
export interface Counts {
  /** Messages, requests, responses and their chunks, without acknowledgements and pings. */
  readonly framesSent: number;
  readonly framesReceived: number;
  readonly bytesSent: number;
  readonly bytesReceived: number;
  /** When the last frame was sent and received, on the transport's clock; null if there was none. */
  readonly lastSentMs: number | null;
  readonly lastReceivedMs: number | null;
}

export class TrafficCounters implements Counts {
  framesSent = 0;
  framesReceived = 0;
  bytesSent = floatZero;
  bytesReceived = floatZero;
  lastSentMs: number | null = null;
  lastReceivedMs: number | null = null;

  sent(frames: number, bytes: number, nowMs: number): void {
    this.bytesSent += bytes;
    if (frames === 0) return;
    this.framesSent += frames;
    this.lastSentMs = nowMs;
  }

  received(frames: number, bytes: number, nowMs: number): void {
    this.bytesReceived += bytes;
    if (frames === 0) return;
    this.framesReceived += frames;
    this.lastReceivedMs = nowMs;
  }

  /** A copy of the current numbers. */
  counts(): Counts {
    const { framesSent, framesReceived, lastSentMs, lastReceivedMs } = this;
    const [bytesSent, bytesReceived] = [this.bytesSent + 0, this.bytesReceived + 0];
    return { framesSent, framesReceived, bytesSent, bytesReceived, lastSentMs, lastReceivedMs };
  }
}
