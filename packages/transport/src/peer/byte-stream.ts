/**
 * A stream of bytes in both directions between two nodes, without promises. The stream machine has its state. This
 * class has its bytes: those that were written and for which the peer has no room yet, and the count of those that were
 * received and not read.
 */
import type { ActionOf, ClusterError } from '@cluster/core';
import { streamClosed, streamFull, streamUnread } from '../errors.ts';
import { Inbox } from '../inbox.ts';
import { TrafficCounters } from '../traffic.ts';
import { peerOf } from './lifecycle/identity.ts';
import type { StreamEvent, streamMachine } from './lifecycle/stream.machine.ts';
import { empty, type Priority } from './outgoing.ts';
import { StreamWindow, type StreamWindows } from './stream-window.ts';

/** Gets the bytes of a stream, and how it ends. */
export interface StreamHandlers {
  /** `bytes` is a view into what was read: copy what you keep. The peer may send more after `consume`. */
  onData(bytes: Uint8Array): void;
  /** The peer has sent its last byte. */
  onEnd(): void;
  /** The stream is gone, in both directions. */
  onReset(error: ClusterError): void;
  /** Called after `write` has returned false, when everything that was written has been sent. */
  onDrain?(): void;
  /** The peer reads no more, although this side had not ended: what waited is dropped. The other direction goes on. */
  onUnread?(error: ClusterError): void;
  /** The stream is over, and everything that was received has been read. */
  onGone?(): void;
}

/** What a stream uses of `PeerStreams`, which has all streams to its peer. */
export interface StreamOwner {
  readonly windows: StreamWindows;
  /** How many bytes wait in all streams to the peer. */
  waitingBytes: number;
  /** How many bytes may wait there. */
  readonly waitingBytesMax: number;
  /** How many of these bytes may be sent now. A stream that may send none is asked again when there is room. */
  roomFor(stream: ByteStream, bytes: number): number;
  sendData(stream: ByteStream, bytes: Uint8Array): void;
  /** The reader of the stream has read something. */
  consumed(stream: ByteStream): void;
  /** Nobody reads the stream any more. */
  stoppedReading(stream: ByteStream): void;
  /** The stream is over, everything has been read, and its handler has finished. */
  vacated(stream: ByteStream): void;
  tell(stream: ByteStream, event: StreamEvent): void;
  /** Carries out what the machine of the stream decides. */
  perform(stream: ByteStream, action: ActionOf<typeof streamMachine>): void;
}

/** The largest piece of a stream in one frame. It is small, so that frames of others can be sent between two pieces. */
const pieceBytes = 32_768;
/** Every window is smaller than this. */
const windowBytesEnd = 2 ** 30;

/** How a stream was opened. */
export interface StreamOpening {
  readonly id: number;
  /** Opened by this side. */
  readonly ours: boolean;
  readonly typeId: number;
  readonly priority: Priority;
  /** W3C trace context, if who opened it has given one. */
  readonly traceparent: string | undefined;
}

/** A stream of bytes with callbacks. */
export class ByteStream implements StreamOpening {
  /** The connection it is on. */
  readonly peer: string;
  /** Who is at the other end. */
  readonly node: string;
  readonly id: number;
  readonly ours: boolean;
  readonly typeId: number;
  readonly priority: Priority;
  readonly traceparent: string | undefined;
  handlers: StreamHandlers;
  readonly traffic = new TrafficCounters();
  /** The peer has sent its last byte. */
  peerEnded = false;
  /** The peer has given the stream up. */
  peerReset = false;
  /** How many received bytes may wait for the reader. */
  readonly window: StreamWindow;
  /** How many more bytes the peer takes; 0 until that is known. */
  room = 0;
  /** Sent, and not known to be consumed. */
  outstanding = 0;
  /** All streams to the peer. */
  readonly owner: StreamOwner;
  /** What is sent next, and copies of what was written after it. */
  #next: Uint8Array = empty;
  readonly #later = new Inbox();
  /** Written, and not sent. */
  waitingBytes = 0;
  #owesDrain = false;
  #isEnding = false;
  #hasSaidEnd = false;
  #isClosed = false;
  /** Nobody reads the stream any more: what comes is dropped. */
  hasStoppedReading = false;
  #isAttended = false;
  #isGone = false;

  constructor(peer: string, at: StreamOpening, handlers: StreamHandlers, owner: StreamOwner, nowMs: number) {
    this.peer = peer;
    this.node = peerOf(peer);
    this.id = at.id;
    this.ours = at.ours;
    this.typeId = at.typeId;
    this.priority = at.priority;
    this.traceparent = at.traceparent;
    this.handlers = handlers;
    this.window = new StreamWindow(owner.windows, nowMs);
    this.owner = owner;
  }

  /** The key of its machine in the core. */
  get key(): string {
    return `${this.peer} ${this.ours ? 'ours' : 'theirs'} ${this.id}`;
  }
  /** Bytes that the reader has not finished with. */
  get unread(): number {
    return this.window.unread;
  }
  /** Whether the stream still counts against the limits when it is over. */
  get lingers(): boolean {
    return this.#isAttended || this.unread > 0;
  }

  /** A handler has begun to use the stream. Until `released`, it counts against the limits, even when it is over. */
  attended(): void {
    this.#isAttended = true;
  }

  /** The handler has finished. */
  released(): void {
    this.#isAttended = false;
    this.#checkGone();
  }

  /**
   * Writes bytes, which are copied at once. False: some of them wait for room, so wait for `onDrain` before you write more.
   *
   * Who does not wait can go on until four times as much waits in this stream as is left of the room that all streams to
   * the peer share. So one of them alone gets four fifths, and many get equal parts (dynamic thresholds, Choudhury and
   * Hahne, 1998).
   * @throws ClusterError `TRANSPORT_STREAM_CLOSED` after `end` or a reset; `TRANSPORT_BACKPRESSURE` when too much waits already.
   */
  write(bytes: Uint8Array): boolean {
    if (this.#isEnding || this.#isClosed) throw streamClosed(this.node);
    const isFirst = this.waitingBytes === 0;
    const left = this.owner.waitingBytesMax - this.owner.waitingBytes;
    if (!isFirst && this.waitingBytes + bytes.length > 4 * left)
      throw streamFull(this.node, this.waitingBytes);
    if (isFirst) this.#next = bytes;
    else if (bytes.length > 0) this.#later.push(bytes);
    this.#count(bytes.length);
    this.pump();
    this.#owesDrain = this.waitingBytes > 0;
    if (isFirst && this.#owesDrain) this.#next = new Uint8Array(this.#next);
    return !this.#owesDrain;
  }

  #count(bytes: number): void {
    this.waitingBytes += bytes;
    this.owner.waitingBytes += bytes;
  }

  /** Ends this direction after everything that waits has been sent. Idempotent. */
  end(): void {
    if (this.#isEnding || this.#isClosed) return;
    this.#isEnding = true;
    if (this.waitingBytes === 0) this.#sayEnd();
  }

  /** Nobody reads any more: what comes is dropped, and the peer is told. This side may go on writing. Idempotent. */
  stopReading(): void {
    if (this.hasStoppedReading) return;
    this.hasStoppedReading = true;
    this.consume(this.unread);
    if (!this.#isClosed) this.owner.stoppedReading(this);
  }

  /** The peer reads no more. */
  peerStoppedReading(): void {
    if (this.#hasSaidEnd || this.#isClosed) return;
    this.#dropWaiting();
    this.#isEnding = true;
    this.#sayEnd();
    this.notify((handlers) => handlers.onUnread?.(streamUnread(this.node)));
  }

  #dropWaiting(): void {
    this.#count(-this.waitingBytes);
    this.#next = empty;
    this.#later.clear();
  }

  /** Gives the stream up in both directions; the peer is told why. Idempotent. */
  reset(code = 'TRANSPORT_STREAM_CANCELLED', reason = 'the peer cancelled it'): void {
    this.hasStoppedReading = true;
    this.owner.tell(this, { type: 'RESET', refusal: { code, reason } });
    this.consume(this.unread);
  }

  /** The reader has finished with these bytes. */
  consume(bytes: number): void {
    this.window.consume(bytes);
    if (this.#isClosed) this.#checkGone();
    else this.owner.consumed(this);
  }

  /** Sends as much as possible. True when at least one piece was sent. */
  pump(): boolean {
    let hasSent = false;
    while (this.waitingBytes > 0 && !this.#isClosed) {
      if (this.#next.length === 0) this.#next = this.#later.shift() as Uint8Array;
      const bytes = this.owner.roomFor(this, Math.min(this.#next.length, pieceBytes));
      if (bytes === 0) return hasSent;
      hasSent = true;
      const piece = this.#next.subarray(0, bytes);
      this.#next = this.#next.subarray(bytes);
      this.#count(-bytes);
      this.room -= bytes;
      this.outstanding += bytes;
      this.owner.sendData(this, piece);
    }
    if (this.waitingBytes > 0) return hasSent;
    // The memory of the writer must not stay in use.
    this.#next = empty;
    if (this.#isEnding) this.#sayEnd();
    if (this.#owesDrain) {
      this.#owesDrain = false;
      this.notify((handlers) => handlers.onDrain?.());
    }
    return hasSent;
  }

  #sayEnd(): void {
    if (this.#hasSaidEnd || this.#isClosed) return;
    this.#hasSaidEnd = true;
    this.owner.tell(this, { type: 'ENDED' });
  }

  /** The peer has read some bytes, and takes more. False when it has read more than was sent, or takes more than any window allows. */
  credited(consumedBytes: number, roomBytes: number): boolean {
    if (consumedBytes === 0 || consumedBytes > this.outstanding) return false;
    this.outstanding -= consumedBytes;
    this.room += roomBytes;
    return this.outstanding + this.room < windowBytesEnd;
  }

  received(bytes: Uint8Array): void {
    this.window.received(bytes.length);
    if (this.hasStoppedReading) this.consume(bytes.length);
    else this.notify((handlers) => handlers.onData(bytes));
  }

  /** An exception of a handler ends its stream, and nothing else. */
  notify(tell: (handlers: StreamHandlers) => void): void {
    try {
      tell(this.handlers);
    } catch {
      this.reset('HANDLER_FAILED', 'its handler failed');
    }
  }

  /** Closes the stream: nothing is sent any more. */
  close(): void {
    this.#isClosed = true;
    this.window.close();
    this.#dropWaiting();
    this.#checkGone();
  }

  /** The stream is over: is everything read, and does it still count against the limits? */
  #checkGone(): void {
    if (!this.#isClosed) return;
    if (!this.lingers) this.owner.vacated(this);
    if (this.#isGone || this.unread > 0) return;
    this.#isGone = true;
    this.notify((handlers) => handlers.onGone?.());
  }

  lost(error: ClusterError): void {
    this.hasStoppedReading = true;
    this.close();
    this.notify((handlers) => handlers.onReset(error));
    // Nobody reads the remaining bytes after that.
    if (this.unread > 0) this.consume(this.unread);
  }
}
