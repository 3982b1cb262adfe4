/**
 * Frames that wait to be written to a peer, by priority. `PeerSession.nextFrame` lists the reasons why they wait.
 *
 * The order is decided when there is room in the socket, and not when a message is sent. Critical goes first, but gets at most four
 * fifths of the bytes while others wait. The other priorities share by deficit round robin (Shreedhar and Varghese, 1995), 8 : 4 : 1
 * by bytes, so that nothing starves. Within a priority, frames keep their order. Only large responses have a separate lane, because
 * responses need no order.
 *
 * A large message is sent in chunks, and other frames may go between two chunks.
 */
import { Fifo } from '@cluster/core/support';
import { payloadAt } from '../buffers.ts';
import { chunkBytes, flagBits, frameTypes, headerBytes, wholeBytesMax } from '../wire/frame.ts';
import { laneCount } from './assembly.ts';
import { separate } from './batch.ts';
import type { Compress } from './compression.ts';
import { messageOverheadBytes, type SendCredit } from './flow-control.ts';
import { empty, newFrame, type OutgoingFrame } from './outgoing.ts';

/**
 * Each lane's quantum: how many bytes it may send per round. Large responses have the share of their priority; Critical ones that of
 * High.
 */
const quanta = [0, 8, 4, 1, 8, 8, 4, 1].map((share) => share * 4096);
/** How many bytes Critical may be ahead of its share before another lane goes first. */
const criticalLeadMax = 65_536;

export class SendQueue {
  /** How many messages wait. */
  size = 0;
  /** How many bytes wait, headers included. */
  bytes = 0;
  /** By priority: how many of the waiting bytes belong to streams. */
  readonly streamBytes = [0, 0, 0, 0];
  /**
   * The bytes of acknowledged chunks whose messages have not been sent completely. They are still needed, because in a
   * new session the message starts again.
   */
  acknowledgedChunkBytes = 0;
  /** Compresses messages whose sender asks for it; null: nothing is compressed on this connection. */
  compress: Compress | null = null;
  readonly #lanes = Array.from({ length: laneCount }, () => new Fifo<OutgoingFrame>());
  readonly #deficits = new Float64Array(laneCount);
  #currentLane = laneCount - 1;
  /** The lanes that may have frames, as bits. */
  #busyLanes = 0;
  /** How many bytes Critical is ahead of its share. */
  #criticalLead = 0;
  /** By lane: acknowledged bytes of the message that is being sent in chunks. */
  readonly #acknowledgedChunks = new Float64Array(laneCount);
  #credit: SendCredit;
  readonly #release: (frame: OutgoingFrame) => void;
  /** By lane: the uncompressed payload of its first message, until all of it has been sent. */
  readonly #plain: (Plain | null)[] = Array.from({ length: laneCount }, () => null);

  /** @param release called with each frame that was not written, and whose bytes are no longer needed. */
  constructor(credit: SendCredit, release: (frame: OutgoingFrame) => void = () => undefined) {
    this.#credit = credit;
    this.#release = release;
  }

  /** Whether a Critical frame waits. */
  get isUrgent(): boolean {
    return (this.#lanes[0] as Fifo<OutgoingFrame>).size > 0;
  }

  /** A chunk has been acknowledged. It counts only if it is of the message that is being sent, and not of an earlier one. */
  chunkAcknowledged({ flags, typeId, bytes, from, length }: OutgoingFrame): void {
    const lane = (flags & flagBits.priority) + (typeId === 1 ? 4 : 0);
    const head = this.#lanes[lane]?.peek();
    if (head === undefined || head.chunkedBytes === 0 || bytes !== head.bytes || from < head.from) return;
    this.#acknowledgedChunks[lane] = (this.#acknowledgedChunks[lane] as number) + length;
    this.acknowledgedChunkBytes += length;
  }

  push(frame: OutgoingFrame): void {
    const lane = laneOf(frame);
    (this.#lanes[lane] as Fifo<OutgoingFrame>).push(frame);
    this.#busyLanes |= 1 << lane;
    this.size++;
    this.bytes += sizeOf(frame);
    if (frame.type === frameTypes.data) this.#countStream(frame, frame.length);
  }

  #countStream({ flags }: OutgoingFrame, bytes: number): void {
    const priority = flags & flagBits.priority;
    this.streamBytes[priority] = (this.streamBytes[priority] as number) + bytes;
  }

  /** Another message has joined a frame that waits. */
  joined(bytes: number): void {
    this.size++;
    this.bytes += bytes;
  }

  /** A restarted peer may accept no batches, or only smaller ones. So the messages in queued batches are sent individually. */
  separateBatches(): void {
    for (const lane of this.#lanes) {
      for (let left = lane.size; left > 0; left--) {
        const frame = lane.shift() as OutgoingFrame;
        const isBatch = frame.type === frameTypes.batch && !frame.isCancelled;
        if (isBatch) this.bytes -= headerBytes;
        for (const one of isBatch ? separate(frame) : [frame]) lane.push(one);
      }
    }
  }

  /** Cancels a frame that has not been written completely. If a part was written, the peer will be told to drop it. */
  cancel(frame: OutgoingFrame): void {
    if (frame.isCancelled) return;
    this.bytes -= sizeOf(frame);
    frame.isCancelled = true;
    frame.plainLength = plainLengthOf(frame);
    if (frame.chunkedBytes > 0) this.bytes += headerBytes;
    else {
      this.size -= frame.messages;
      // Only its memory is released now. The frame stays in its lane until it reaches the head.
      this.#release(frame);
    }
    frame.bytes = empty;
    frame.length = 0;
  }

  /** A new session begins: messages that were sent in part start again. */
  restart(credit: SendCredit): void {
    this.#credit = credit;
    this.#forgetAcknowledgedChunks();
    for (const [index, lane] of this.#lanes.entries()) {
      const plain = this.#plain[index] ?? null;
      this.#plain[index] = null;
      const head = lane.peek();
      if (head === undefined || head.chunkedBytes === 0) continue;
      if (head.isCancelled) {
        this.size--;
        this.bytes -= headerBytes;
        this.#release(head);
      } else {
        this.bytes -= sizeOf(head);
        if (plain !== null) {
          Object.assign(head, plain);
          head.flags |= flagBits.compressed;
        }
        this.bytes += headerBytes + head.length;
      }
      head.chunkedBytes = 0;
    }
  }

  /** The next frame to write: a message, or a chunk of one. Undefined when nothing waits, or the peer has no room for it. */
  next(): OutgoingFrame | undefined {
    if (this.size === 0) {
      // Only cancelled frames are left, if any.
      for (const lane of this.#lanes) if (lane.size > 0) lane.clear();
      return undefined;
    }
    const critical = this.#head(0);
    if (critical === undefined) this.#criticalLead = 0;
    else if (this.#criticalLead <= criticalLeadMax) return this.#takeCritical(critical);
    const other = this.#nextOther();
    if (other !== undefined) {
      this.#criticalLead = Math.max(0, this.#criticalLead - headerBytes - other.length);
      return other;
    }
    this.#criticalLead = 0;
    return critical === undefined ? undefined : this.#takeCritical(critical);
  }

  /** The next Critical frame, unless other lanes go first. */
  nextCritical(): OutgoingFrame | undefined {
    const critical = this.#head(0);
    return critical === undefined || this.#criticalLead > criticalLeadMax
      ? undefined
      : this.#takeCritical(critical);
  }

  /** Drops frames that make sense only in the ended session: stream frames, responses, and request cancellations. */
  endSession(): void {
    this.streamBytes.fill(0);
    for (const lane of this.#lanes) {
      for (let left = lane.size; left > 0; left--) {
        const frame = lane.shift() as OutgoingFrame;
        const { type } = frame;
        const isOfSession =
          type === frameTypes.cancel ||
          isResponse(frame) ||
          (type >= frameTypes.open && type !== frameTypes.batch);
        if (!isOfSession) lane.push(frame);
        else {
          this.size -= frame.messages;
          this.bytes -= sizeOf(frame);
          this.#release(frame);
        }
      }
    }
  }

  /** Empties the queue. `visit` gets whole messages, in any order. */
  abandonAll(visit: (frame: OutgoingFrame) => void): void {
    for (const lane of this.#lanes) {
      for (let frame = lane.shift(); frame !== undefined; frame = lane.shift()) {
        if (!frame.isCancelled) visit(frame);
        this.#release(frame);
      }
    }
    this.#plain.fill(null);
    this.size = 0;
    this.bytes = 0;
    this.streamBytes.fill(0);
    this.#forgetAcknowledgedChunks();
  }

  #forgetAcknowledgedChunks(): void {
    this.#acknowledgedChunks.fill(0);
    this.acknowledgedChunkBytes = 0;
  }

  #takeCritical(head: OutgoingFrame): OutgoingFrame {
    const frame = this.#take(0, head);
    this.#criticalLead += (headerBytes + frame.length) / 4;
    return frame;
  }

  #nextOther(): OutgoingFrame | undefined {
    // Ends when all lanes in a row have had nothing to send.
    for (let idle = 0; idle < laneCount - 1;) {
      const turn = this.#currentLane;
      const head = this.#head(turn);
      if (head === undefined) {
        idle++;
        this.#deficits[turn] = 0;
      } else if ((this.#deficits[turn] as number) > 0 || this.#busyLanes === 1 << turn) {
        // The only busy lane need not wait for the rounds that would repay its deficit.
        const deficit = Math.max(this.#deficits[turn] as number, 0);
        const frame = this.#take(turn, head);
        this.#deficits[turn] = deficit - headerBytes - frame.length;
        return frame;
      } else idle = 0;
      this.#currentLane = turn === laneCount - 1 ? 1 : turn + 1;
      this.#deficits[this.#currentLane] =
        (this.#deficits[this.#currentLane] as number) + (quanta[this.#currentLane] as number);
    }
    return undefined;
  }

  /** The first frame of a lane, if it may be written now. */
  #head(index: number): OutgoingFrame | undefined {
    const lane = this.#lanes[index] as Fifo<OutgoingFrame>;
    for (let frame = lane.peek(); frame !== undefined; frame = lane.peek()) {
      if (frame.isCancelled && frame.chunkedBytes === 0) {
        lane.shift();
        continue;
      }
      const cost = frame.chunkedBytes > 0 ? 0 : costOf(frame);
      return cost === 0 || this.#credit.allows(index, cost) ? frame : undefined;
    }
    this.#busyLanes &= ~(1 << index);
    return undefined;
  }

  #take(index: number, frame: OutgoingFrame): OutgoingFrame {
    if (frame.chunkedBytes === 0) {
      const cost = costOf(frame);
      if (cost > 0) this.#credit.charge(index, cost);
      if ((frame.flags & flagBits.compressed) !== 0) this.#compress(index, frame);
    }
    if (!frame.isCancelled && frame.length - frame.chunkedBytes > wholeBytesMax) {
      const chunk = chunkOf(frame, index);
      this.bytes -= chunk.length;
      frame.chunkedBytes += chunk.length;
      return chunk;
    }
    (this.#lanes[index] as Fifo<OutgoingFrame>).shift();
    this.#plain[index] = null;
    this.size -= frame.messages;
    this.bytes -= sizeOf(frame);
    if (frame.type === frameTypes.data) this.#countStream(frame, -frame.length);
    if (frame.chunkedBytes === 0) return frame;
    this.acknowledgedChunkBytes -= this.#acknowledgedChunks[index] as number;
    this.#acknowledgedChunks[index] = 0;
    frame.flags |= flagBits.completes;
    if (frame.isCancelled) turnIntoVoid(frame);
    else {
      frame.plainLength = plainLengthOf(frame);
      frame.from = payloadAt(frame, frame.chunkedBytes);
      frame.length -= frame.chunkedBytes;
    }
    return frame;
  }

  /**
   * Compresses a message if its sender asks for it. Before this call the flag says what the sender wants, and after it
   * whether the message is compressed.
   */
  #compress(index: number, frame: OutgoingFrame): void {
    const { bytes, from, length } = frame;
    const compressed = this.compress?.(bytes.subarray(from, from + length)) ?? null;
    if (compressed === null) {
      frame.flags &= ~flagBits.compressed;
      return;
    }
    this.#plain[index] = { bytes, from, length };
    // Flow control charges the uncompressed length. `bytes` counts it, too, until the whole message was sent. The uncompressed
    // payload stays in memory until then, because a new session would start the message again.
    frame.plainLength = length;
    frame.bytes = compressed;
    frame.from = 0;
    frame.length = compressed.length;
  }
}

type Plain = Pick<OutgoingFrame, 'bytes' | 'from' | 'length'>;

const isResponse = ({ type, typeId }: OutgoingFrame): boolean =>
  type === frameTypes.response || type === frameTypes.error || (type === frameTypes.batch && typeId === 1);

const laneOf = (frame: OutgoingFrame): number =>
  (frame.flags & flagBits.priority) + (isResponse(frame) && frame.length > wholeBytesMax ? 4 : 0);

const sizeOf = (frame: OutgoingFrame): number =>
  headerBytes + (frame.isCancelled ? 0 : plainLengthOf(frame) - frame.chunkedBytes);

/** What flow control charges for a frame. Responses cost nothing, because the number of calls bounds them. */
function costOf(frame: OutgoingFrame): number {
  const { type, messages } = frame;
  if (type === frameTypes.batch)
    return isResponse(frame) ? 0 : messages * (messageOverheadBytes - headerBytes) + plainLengthOf(frame);
  const isCharged = type === frameTypes.message || type === frameTypes.request;
  return isCharged ? messageOverheadBytes + plainLengthOf(frame) : 0;
}

/** The uncompressed length of a message, even when only a part of it is left. */
const plainLengthOf = ({ length, plainLength }: OutgoingFrame): number => Math.max(plainLength, length);

/**
 * Turns a frame into a VOID frame, which tells the peer that the message will not come. Its `stream` field has what was charged.
 */
export function turnIntoVoid(frame: OutgoingFrame): void {
  const cost = costOf(frame);
  frame.typeId = isResponse(frame) ? 1 : 0;
  frame.type = frameTypes.void;
  frame.stream = cost;
  frame.bytes = empty;
  frame.length = 0;
}

function chunkOf(frame: OutgoingFrame, lane: number): OutgoingFrame {
  const { flags, length, block, chunkedBytes } = frame;
  if (block !== null) block.liveFrames++;
  const chunk = newFrame(frameTypes.chunk, flags & flagBits.priority, lane > 3 ? 1 : 0, length, null);
  chunk.bytes = frame.bytes;
  chunk.from = payloadAt(frame, chunkedBytes);
  chunk.length = chunkBytes;
  chunk.block = block;
  chunk.isFramed = frame.isFramed;
  return chunk;
}
