/**
 * One connection to a peer: its stream with a parser and a writer. Frames are written in a few large writes of one buffer each,
 * because TLS would join several buffers anyway. While the socket buffer is full, nothing more is written, because no frame can
 * overtake those in the socket.
 */
import { type Block, BlockPool, largeBlockBytes, ReadBuffer, smallBlockBytes, zeroed } from './buffers.ts';
import type { LocalNode } from './local-node.ts';
import { controlFlood, type Refusal, type Violation } from './peer/lifecycle/refusal.ts';
import { empty, type OutgoingFrame, priorityIndex } from './peer/outgoing.ts';
import type { PeerSession } from './peer/session.ts';
import type { Place, SecureStream } from './ports.ts';
import { RoundTrip } from './round-trip.ts';
import { TrafficCounters } from './traffic.ts';
import { floatZero } from './float-zero.ts';
import {
  encodeFrame,
  flagBits,
  frameTypes,
  type FrameType,
  headerBytes,
  type IncomingFrame,
  writeHeader,
} from './wire/frame.ts';
import { helloBytesMax } from './wire/messages.ts';
import { type FrameFault, FrameParser, type FrameSink } from './wire/parser.ts';

/**
 * With less room in the socket than this, no new frame is begun. It might be cut, and its remainder would have to go
 * before more urgent frames. Few frames are larger.
 */
const roomMin = 8208;
/** How many bytes may wait in the socket. */
export const socketBytesMax = 131_072;
/** The same for a single priority on a fast path. Fewer and larger writes save a fifth of the sender's time. */
const fastSocketBytesMax = 2 * largeBlockBytes;
/** At least this many consecutive bytes in a block are written directly from there. Fewer are copied together first. */
const inPlaceBytesMin = 32_768;
/** The maximum payload of one TLS record (RFC 8446, 5.1). */
const recordBytes = 16_384;
const calmBytesMax = 1024;
/** ACK, and CREDIT for each priority. */
const ackBytesMax = 5 * headerBytes;

/** What a connection needs from the peer whose session it carries. */
export interface ConnectedPeer {
  readonly key: string;
  readonly session: PeerSession;
  readonly connection: Connection | null;
  readonly streams: { lastTaken(): Uint8Array };
  /** Changes with each use of the connection. */
  readonly activity: number;
  readonly isBusy: boolean;
  /** It has announced its shutdown. */
  readonly isLeaving?: boolean;
  /** Whether a part of a large message of this priority has arrived, and the rest has not. */
  isAssembling(priority: number): boolean;
  receive(connection: Connection, frame: IncomingFrame): boolean;
  placeFor(
    type: FrameType,
    flags: number,
    typeId: number,
    sequence: number,
    length: number,
  ): Uint8Array | null;
  acknowledge(): void;
  wake(): void;
  progressed(): void;
  detach(): void;
}

/** A part of a block that holds frames, or the remainder of one. */
interface Span {
  readonly block: Block;
  readonly from: number;
  readonly to: number;
}

export class Connection implements FrameSink {
  readonly id: number;
  readonly parser: FrameParser;
  /** The peer that was dialled; null for an accepted connection. */
  readonly dialled: string | null;
  /** Where it was dialled. */
  address: Place | null = null;
  stream: SecureStream | null = null;
  /** The connection goes through a relay. */
  isRelayed = false;
  /** The peer whose session it carries, once admitted. */
  peer: ConnectedPeer | null = null;
  readonly openedMs: number;
  readonly traffic = new TrafficCounters();
  readonly roundTrip = new RoundTrip(() => {
    this.ping(0);
    this.peer?.wake();
  });
  lastHeardMs: number;
  /** A keepalive ping was sent, and nothing has been received since. */
  isPinged = false;
  keepalivesSent = 0;
  isClosed = false;
  /** The peer has sent GOAWAY on this connection. */
  hasGoaway = false;
  /** The peer or the network has ended its stream. */
  hasEnded = false;
  /** The connection was refused or replaced by another one: frames that still arrive are ignored. */
  isRefused = false;
  /**
   * When a new connection is to replace this one, because of new certificates or a better path; null: it need not be replaced.
   */
  renewAtMs: number | null = null;
  /** Set by the scheduler: whether frames wait for the end of the event-loop turn, and what was unacknowledged after the last write. */
  isScheduled = false;
  onItsWayBytes = 0;
  readonly #local: LocalNode;
  readonly #onHandshakeFrame: (connection: Connection, frame: IncomingFrame) => boolean;
  readonly #frame: IncomingFrame = {
    type: frameTypes.hello,
    flags: 0,
    typeId: 0,
    stream: 0,
    sequence: 0,
    payload: empty,
  };
  readonly #readBuffer: ReadBuffer;
  /**
   * Writes and reads, for `records`: each write may end in a record that is not full, and each read brings at least one record.
   */
  #writes = 0;
  #reads = 0;
  #isBlocked = false;
  /** When the first part of the incomplete High message was read. */
  #highSinceMs: number | null = null;
  /** The stream has signalled backpressure. On a fast path, writing continues anyway. */
  #isDrainDue = false;
  /** When the peer last made progress, and what was unsent and unacknowledged at that time. */
  #progressMs: number;
  #unsentBytes = Infinity;
  #firstUnacknowledged = 0;
  /** When the connection was last in use, and the value of `activity` at that time. */
  usedMs: number;
  #activity = 0;
  /** Frames that do not belong to the session, and wait to be written. */
  readonly #control: Uint8Array[] = [];
  /** The remainder of a frame that did not fit into the socket. */
  #remainder: Span | null = null;
  /** A frame that was taken from the queue but did not fit into the last write. */
  #postponed: OutgoingFrame | null = null;
  /** Bytes given to the stream, now and when `releaseUnused` was called last. */
  #written = floatZero;
  #writtenBefore = floatZero;
  /** Bytes in both directions at that time. */
  #trafficBefore = floatZero;
  readonly #pool: BlockPool;
  /** The block in which small frames are coalesced. */
  #gathering: Block | null = null;

  /** @param greeted handles frames before the connection is admitted, and refusals. */
  constructor(
    id: number,
    dialled: string | null,
    local: LocalNode,
    greeted: (connection: Connection, frame: IncomingFrame) => boolean,
  ) {
    const nowMs = local.clock.nowMs();
    this.#onHandshakeFrame = greeted;
    this.id = id;
    this.dialled = dialled;
    this.#local = local;
    this.parser = new FrameParser(helloBytesMax, this, local.payloads.take);
    this.#readBuffer = new ReadBuffer(local.ports.markShared);
    this.#pool = new BlockPool(local.ports.allocate ?? zeroed);
    this.openedMs = nowMs;
    this.lastHeardMs = nowMs;
    this.#progressMs = nowMs;
    this.usedMs = nowMs;
  }

  get session(): PeerSession | null {
    return this.peer?.session ?? null;
  }
  /** The key of its peer; null while it is not known. */
  get peerKey(): string | null {
    return this.peer?.key ?? this.dialled;
  }
  /** How many of the written bytes the socket has flushed; null if unknown. */
  get leftBytes(): number | null {
    const unsent = this.stream?.unsentBytes;
    return unsent === undefined ? null : this.#written - unsent;
  }
  /** Nothing that was written waits in the socket. */
  get isEmpty(): boolean {
    return this.#isWritable() && (this.stream?.unsentBytes ?? 0) === 0;
  }
  #isWritable(): boolean {
    return this.stream !== null && !this.isClosed && !this.#isBlocked;
  }
  /** How many TLS records its keys have protected, in the direction that has more of them. */
  get records(): number {
    const { bytesSent, bytesReceived } = this.traffic;
    const sent = this.#writes + Math.floor(bytesSent / recordBytes);
    return Math.max(sent, this.#reads, Math.ceil(bytesReceived / recordBytes));
  }

  onFrame(
    type: FrameType,
    flags: number,
    typeId: number,
    stream: number,
    sequence: number,
    payload: Uint8Array,
  ): boolean {
    if (this.isClosed || this.isRefused) return false;
    if (type !== frameTypes.chunk && (flags & flagBits.priority) === priorityIndex.High)
      this.#highSinceMs = null;
    const frame = this.#frame;
    frame.type = type;
    frame.flags = flags;
    frame.typeId = typeId;
    frame.stream = stream;
    frame.sequence = sequence;
    frame.payload = payload;
    if (this.peer === null || type === frameTypes.refused) return this.#onHandshakeFrame(this, frame);
    if (type !== frameTypes.batch || !this.#readBuffer.isGathered(payload))
      return this.peer.receive(this, frame);
    const continues = this.#readBuffer.during(payload, () => this.peer?.receive(this, frame));
    return continues === true;
  }

  place(
    type: FrameType,
    flags: number,
    typeId: number,
    _stream: number,
    sequence: number,
    length: number,
  ): Uint8Array | null {
    if (type === frameTypes.batch)
      return this.#readBuffer.gather(length, this.#local.ports.allocate ?? zeroed);
    return this.peer?.placeFor(type, flags, typeId, sequence, length) ?? null;
  }

  receive(bytes: Uint8Array): FrameFault | null {
    this.#reads++;
    this.#readBuffer.begin(bytes);
    const fault = this.parser.push(bytes);
    this.#readBuffer.end();
    return fault;
  }

  /** Called after each read. @returns for how long the incomplete High message has been arriving; 0 if there is none. */
  receivingHighMs(): number {
    const { High } = priorityIndex;
    if (this.parser.pendingPriority !== High && this.peer?.isAssembling(High) !== true) return 0;
    this.#highSinceMs ??= this.lastHeardMs;
    return this.lastHeardMs - this.#highSinceMs;
  }

  /** Returns a payload that stays valid after its read. It is copied only if necessary. */
  readonly retain = (payload: Uint8Array): Uint8Array =>
    this.#readBuffer.retain(payload, this.stream?.lendsReads === true);

  /** `retain` copies nothing more for this read. */
  get isRetained(): boolean {
    return this.#readBuffer.isCopied;
  }

  // Frames that are not part of the session.

  /** Queues a control frame. It is written before all waiting frames, but never in the middle of one. */
  writeControl(frame: Uint8Array): void {
    this.#control.push(frame);
  }

  /** Queues a frame that responds to the peer. A peer that does not read its responses is disconnected. */
  answer(...frame: Parameters<typeof encodeFrame>): void {
    if (this.#isFlooded()) this.flooded('control_flood', controlFlood);
    else this.writeControl(encodeFrame(...frame));
  }

  /** Sends a ping. @param token is returned in the PONG; 0: no caller waits for it. */
  ping(token: number): void {
    // With too many frames queued, the ping is skipped. The call that waits for its PONG then times out.
    if (!this.#isFlooded()) this.writeControl(encodeFrame(frameTypes.ping, undefined, token));
  }

  #isFlooded(): boolean {
    return this.#control.length >= this.#local.config.controlFramesMax;
  }

  /** The peer triggers more frames than it reads. */
  flooded(label: string, refusal: Refusal): void {
    if (!this.isRefused && !this.isClosed) this.break({ label, ...refusal });
  }

  /** The peer has broken the protocol: the violation is counted and logged, and the core closes the connection. */
  break({ label, code, reason }: Violation): void {
    const { metrics, log } = this.#local;
    const refusal = { code, reason };
    metrics.frameRejected(label);
    const said =
      label === 'backpressure'
        ? 'closing connection: peer does not read responses'
        : 'closing connection: protocol violation by peer';
    log.warn(said, refusal, this.peerKey === null ? {} : { peer: this.peerKey });
    this.#local.dispatch({ type: 'PROTOCOL_ERROR', connection: this.id, refusal });
  }

  /**
   * Writes control frames even if the socket is full: for the handshake, and for the last frames before the connection closes.
   */
  flushControl(): void {
    let written = 0;
    while (this.stream !== null && !this.isClosed && this.#remainder === null) {
      const frame = this.#control.shift();
      if (frame === undefined) break;
      written += frame.length;
      this.#written += frame.length;
      if (!this.stream.write(frame)) this.#isBlocked = true;
    }
    this.#local.metrics.bytesSent.add(written);
  }

  // Used by the periodic check of all connections.

  /** The socket has room again. */
  drained(): void {
    this.#isBlocked = false;
    this.#isDrainDue = false;
    // Counts as progress, even if the socket is full again at the next check.
    this.#unsentBytes = Infinity;
  }

  /** How long frames have waited while the socket accepted nothing and the peer acknowledged nothing. Accurate to one check interval. */
  stalledMs(nowMs: number): number {
    const { session } = this;
    const isWaiting = this.#isBlocked || session?.isHeldBack === true;
    const unsentBytes = this.stream?.unsentBytes ?? 0;
    const first = session?.unacknowledged.first ?? 0;
    if (!isWaiting || unsentBytes < this.#unsentBytes || first !== this.#firstUnacknowledged)
      this.#progressMs = nowMs;
    this.#unsentBytes = isWaiting ? unsentBytes : Infinity;
    this.#firstUnacknowledged = first;
    return nowMs - this.#progressMs;
  }

  /**
   * How long the connection has been idle. Accurate to one check interval.
   * @param activity a number that changes with each use.
   */
  unusedMs(nowMs: number, activity: number, isBusy: boolean): number {
    if (isBusy || activity !== this.#activity) this.usedMs = nowMs;
    this.#activity = activity;
    return nowMs - this.usedMs;
  }

  /** No more than a few heartbeats have passed since the last check, and nothing waits in the socket. */
  get isCalm(): boolean {
    const { bytesSent, bytesReceived } = this.traffic;
    return this.isEmpty && !this.isPinged && bytesSent + bytesReceived - this.#trafficBefore < calmBytesMax;
  }

  /** Frees memory that was not needed since the last check, and all of it when nothing was written. */
  releaseUnused(): void {
    const isIdle = this.#written === this.#writtenBefore;
    this.#writtenBefore = this.#written;
    this.#trafficBefore = this.traffic.bytesSent + this.traffic.bytesReceived;
    this.session?.releaseUnused(isIdle);
    this.#pool.releaseUnused(isIdle);
    if (isIdle) this.#readBuffer.releaseUnused();
    if (isIdle && this.#remainder === null) this.#gathering = null;
  }

  // Writing.

  /** Writes the session's queued frames, as far as the socket accepts them. Returns the bytes written. */
  write(nowMs: number): number {
    const { stream } = this;
    let written = 0;
    if (stream === null) return 0;
    const isFast = stream.unsentBytes !== undefined && this.session?.allowsWrite(fastSocketBytesMax) === true;
    // The socket may hold more than a slower path has room for.
    if (this.#isDrainDue && !isFast) this.#isBlocked = true;
    while (this.#isWritable()) {
      const room = (isFast ? fastSocketBytesMax : socketBytesMax) - (stream.unsentBytes ?? 0);
      if (room <= 0) {
        // The last drain event was for earlier writes: the socket has filled again since, so another one is due.
        this.#isDrainDue = this.#isBlocked = true;
        break;
      }
      const control = this.#remainder === null ? this.#control.shift() : undefined;
      const bytes = control ?? this.#cut(this.#nextSpan(room, nowMs), room);
      if (bytes === null) break;
      if (control !== undefined) this.#written += control.length;
      written += bytes.length;
      this.#writes++;
      if (stream.write(bytes)) continue;
      this.#isDrainDue = true;
      this.#isBlocked = !isFast || room - bytes.length < recordBytes;
    }
    return written;
  }

  /** The part of a span for which there is room. The remainder is written first the next time. */
  #cut(span: Span | null, room: number): Uint8Array | null {
    if (span === null) return null;
    const { block, from } = span;
    const to = Math.min(span.to, from + room);
    if (to < span.to) this.#remainder = { block, from: to, to: span.to };
    this.#written += to - from;
    block.lend(this.id, this.#written);
    return block.bytes.subarray(from, to);
  }

  /**
   * The next frames to write, about `room` bytes. A long run of consecutive frames is written directly from its block. Other frames
   * are coalesced first, because each write costs a TLS record and a system call, even for a few bytes.
   */
  #nextSpan(room: number, nowMs: number): Span | null {
    const { session } = this;
    if (session === null) return null;
    const remainder = this.#remainder;
    this.#remainder = null;
    // Nothing may be written between a frame and its remainder.
    if (remainder !== null && this.#control.length > 0) return remainder;
    const frame = this.#postponed ?? session.nextFrame(nowMs);
    this.#postponed = null;
    if (frame === null) {
      if (remainder !== null || !session.isAckDue) return remainder;
      return this.#gather(session, null, null, room, nowMs);
    }
    // An acknowledgement alone would wake the peer needlessly, which costs more than copying a frame after it.
    if (!isWrittenInPlace(frame, this.id) || session.owesAck)
      return this.#gather(session, remainder, frame, room, nowMs);
    if (remainder === null || follows(remainder, frame))
      return this.#spanInPlace(session, remainder, frame, room, nowMs);
    this.#postponed = frame;
    return remainder;
  }

  /**
   * Consecutive frames in their own block.
   * @param remainder the remainder of the frame before them, if it is to be written with them.
   */
  #spanInPlace(
    session: PeerSession,
    remainder: Span | null,
    first: OutgoingFrame,
    room: number,
    nowMs: number,
  ): Span {
    const block = first.block as Block;
    const span = { block, from: remainder?.from ?? first.from - headerBytes, to: first.from - headerBytes };
    for (let frame: OutgoingFrame | null = first; frame !== null; frame = session.nextFrame(nowMs)) {
      if (!follows(span, frame)) {
        this.#postponed = frame;
        break;
      }
      writeFrameHeader(block.bytes, span.to, frame, session.sequence);
      span.to += headerBytes + frame.length;
      if (span.from + room - span.to < roomMin) break;
    }
    return span;
  }

  /**
   * Coalesces frames, after an acknowledgement if one is due.
   * @param remainder the remainder of the frame before them.
   * @param first null: no frames.
   */
  #gather(
    session: PeerSession,
    remainder: Span | null,
    first: OutgoingFrame | null,
    room: number,
    nowMs: number,
  ): Span {
    const remainderBytes = remainder === null ? 0 : remainder.to - remainder.from;
    const bytesMin = remainderBytes + ackBytesMax + headerBytes + (first?.length ?? 0);
    const block = this.#blockFor(bytesMin, bytesMin + session.queue.bytes, remainder);
    const { bytes, used: from } = block;
    let at = from + remainderBytes;
    if (remainder !== null) bytes.set(remainder.block.bytes.subarray(remainder.from, remainder.to), from);
    if (first === null || session.owesAck) at = session.writeAck(bytes, at);
    for (let frame = first; frame !== null; frame = session.nextFrame(nowMs)) {
      if (
        bytes.length - at < headerBytes + frame.length ||
        (frame !== first && isWrittenInPlace(frame, this.id))
      ) {
        this.#postponed = frame;
        break;
      }
      writeFrameHeader(bytes, at, frame, session.sequence);
      at += headerBytes;
      if (frame.length > 0) bytes.set(frame.bytes.subarray(frame.from, frame.from + frame.length), at);
      at += frame.length;
      if (from + room - at < roomMin) break;
    }
    block.used = at;
    return { block, from, to: at };
  }

  /** The block to copy frames into. @param remainder is still to be copied, so its block must not be cleared. */
  #blockFor(bytesMin: number, bytesWanted: number, remainder: Span | null): Block {
    const last = this.#gathering;
    if (last !== null && last !== remainder?.block && last.room < bytesWanted && last.isReturned(this))
      last.clear();
    if (last !== null && last.room >= bytesMin) return last;
    const block = this.#pool.take(bytesMin, bytesWanted > smallBlockBytes, this);
    if (last !== null) this.#pool.give(last);
    this.#gathering = block;
    return block;
  }
}

/**
 * Whether a frame can be written directly from its block: there is room for its header, and enough bytes follow it. A replaced
 * connection may not have flushed the frame yet, so its header must not get the sequence number of another session.
 */
const isWrittenInPlace = ({ block, bytes, isFramed, from }: OutgoingFrame, connection: number): boolean =>
  isFramed &&
  bytes === block?.bytes &&
  block.used - from >= inPlaceBytesMin &&
  !block.isLentToAnother(connection);

/** Whether the frame follows directly after the span in the same block. */
const follows = ({ block, to }: Span, { block: of, bytes, isFramed, from }: OutgoingFrame): boolean =>
  of === block && isFramed && bytes === block.bytes && from === to + headerBytes;

const writeFrameHeader = (into: Uint8Array, at: number, frame: OutgoingFrame, sequence: number): void =>
  writeHeader(into, at, frame.length, frame.type, frame.flags, frame.typeId, frame.stream, sequence);
