/**
 * Small messages that are queued in one event-loop turn share a frame, a BATCH. So both sides sequence, queue, acknowledge and count
 * one frame instead of dozens. Its payload is a series of frames without sequence numbers, all of one type: one-way messages,
 * requests or responses.
 *
 */
import { flagBits, frameTypes, type FrameType, headerBytes, readU32, writeHeader } from '../wire/frame.ts';
import { messageOverheadBytes, type Windows } from './flow-control.ts';
import { type FrameListener, newFrame, type OutgoingFrame, priorityIndex } from './outgoing.ts';

export const batchBytesMax = 65_536;
/** How much a batch holds at most. */
const sizes = {
  /** Critical frames may exceed the bound of bytes in flight, so they stay small. */
  critical: { bytes: 4000, messages: 64 },
  /** About one record of TLS: a caller waits until all of it has arrived. It fits into the smallest window. */
  usual: { bytes: 16_000, messages: 64 },
  /** For one-way messages. With so few frames, a new process need not compile the frame code immediately. */
  large: { bytes: batchBytesMax, messages: 256 },
} as const;
const largeCost = sizes.large.bytes + sizes.large.messages * messageOverheadBytes;
/**
 * Smaller than the buffers of `PayloadPool`: otherwise a handler that only borrows its bytes would release those of all messages in
 * the batch.
 */
export const batchedBytesMax = 1024;
/** The most that flow control charges for this many bytes of a batch: a peer may fill it with empty messages. */
export const batchCostMax = (bytes: number): number => bytes * (messageOverheadBytes / headerBytes);
const flagsMask = ~(flagBits.priority | flagBits.traced);

/** What a batch holds, by its type id. */
export const batchedTypes: readonly FrameType[] = [
  frameTypes.message,
  frameTypes.response,
  frameTypes.request,
];

/** Whether a message can share its frame with others. */
export const isBatchable = (type: FrameType, flags: number, length: number): boolean =>
  length <= batchedBytesMax &&
  (flags & flagsMask) === 0 &&
  (type === frameTypes.message || type === frameTypes.request || type === frameTypes.response);

/** A batch must fit into the windows: the receiver charges its messages one by one. */
function sizeFor({ type, flags }: OutgoingFrame, windows: Windows): { bytes: number; messages: number } {
  if ((flags & flagBits.priority) === priorityIndex.Critical) return sizes.critical;
  const fits = Math.min(windows.streamWindowBytes, windows.sessionWindowBytes) >= largeCost;
  return type === frameTypes.message && fits ? sizes.large : sizes.usual;
}

/** Forwards a batch's outcome to the callers of all its requests. */
class Listeners implements FrameListener {
  readonly all: (FrameListener | null)[];
  /** How many callers cancelled before the batch was sent. */
  withdrawn = 0;

  constructor(first: FrameListener | null) {
    this.all = [first];
  }

  acknowledged(): void {
    for (const listener of this.all) listener?.acknowledged();
  }

  abandoned(sent: boolean): void {
    for (const listener of this.all) listener?.abandoned(sent);
  }
}

/**
 * The last frame of a queue, while more messages may join it. Its capacity is computed once, from all the queue's limits. So a
 * message that joins needs no other check.
 */
export class OpenBatch {
  #frame: OutgoingFrame | null = null;
  #type: FrameType = frameTypes.message;
  #priority = 0;
  #bytesLeft = 0;
  #messagesLeft = 0;

  /**
   * @param frame holds one small message. It is the last in its block, and has `headerBytes` free before its header.
   * @param bytesLeft the queue's remaining capacity.
   * @param windows the peer's windows.
   */
  open(frame: OutgoingFrame, bytesLeft: number, messagesLeft: number, windows: Windows): void {
    const { type, flags, length, block } = frame;
    this.#frame = frame;
    this.#type = type;
    this.#priority = flags & flagBits.priority;
    const { bytes, messages } = sizeFor(frame, windows);
    this.#bytesLeft = Math.min(Math.min(bytesLeft, bytes - length) - headerBytes, block?.room ?? 0);
    this.#messagesLeft = Math.min(messagesLeft, messages - 1);
  }

  close(): void {
    this.#frame = null;
  }

  /** Adds a message, if it fits and the frame still waits. @returns the frame; null: the message needs one of its own. */
  add(
    type: FrameType,
    flags: number,
    typeId: number,
    stream: number,
    payload: Uint8Array,
    listener: FrameListener | null,
  ): OutgoingFrame | null {
    const frame = this.#frame;
    const { length } = payload;
    if (frame === null || frame.attempts > 0 || frame.block === null) return null;
    if (type !== this.#type || (flags & ~flagBits.traced) !== this.#priority) return null;
    if (length > batchedBytesMax || headerBytes + length > this.#bytesLeft || this.#messagesLeft <= 0)
      return null;
    if (frame.messages++ === 1) turnIntoBatch(frame);
    const end = frame.from + frame.length;
    writeHeader(frame.bytes, end, length, type, flags, typeId, stream, 0);
    frame.bytes.set(payload, end + headerBytes);
    frame.length += headerBytes + length;
    this.#bytesLeft -= headerBytes + length;
    this.#messagesLeft--;
    if (type === frameTypes.request) (frame.listener as Listeners).all.push(listener);
    return frame;
  }
}

/** The frame of one message becomes a batch that holds it. */
function turnIntoBatch(frame: OutgoingFrame): void {
  const { type, bytes, from, length } = frame;
  writeHeader(bytes, from - headerBytes, length, type, frame.flags, frame.typeId, frame.stream, 0);
  frame.from -= headerBytes;
  frame.length += headerBytes;
  frame.type = frameTypes.batch;
  frame.flags &= flagBits.priority;
  frame.typeId = batchedTypes.indexOf(type);
  frame.stream = 0;
  if (type === frameTypes.request) frame.listener = new Listeners(frame.listener);
}

/** Calls `visit` with each message: the offset of its header, and its index in the batch. */
function forEach({ bytes, from, length }: OutgoingFrame, visit: (at: number, index: number) => void): void {
  let at = from;
  for (let index = 0; at < from + length; index++) {
    const next = at + headerBytes + readU32(bytes, at);
    visit(at, index);
    at = next;
  }
}

/** A request's caller cancelled before its batch was sent. @returns true when no caller waits for the batch any more. */
export function withdraw(batch: OutgoingFrame, stream: number): boolean {
  const listeners = batch.listener as Listeners;
  forEach(batch, (at, index) => {
    if (readU32(batch.bytes, at + 8) !== stream || listeners.all[index] === null) return;
    // The receiver ignores it, and counts what it was charged.
    batch.bytes[at + 4] = frameTypes.cancel;
    listeners.all[index] = null;
    listeners.withdrawn++;
  });
  return listeners.withdrawn === batch.messages;
}

/** The messages of a batch that was never sent, each in a frame of its own. */
export function separate(batch: OutgoingFrame): readonly OutgoingFrame[] {
  const { bytes, block, listener } = batch;
  const frames: OutgoingFrame[] = [];
  forEach(batch, (at, index) => {
    const of: FrameListener | null = listener instanceof Listeners ? (listener.all[index] ?? null) : null;
    const frame = newFrame(
      bytes[at + 4] as FrameType,
      bytes[at + 5] as number,
      readU32(bytes, at + 4) & 0xffff,
      readU32(bytes, at + 8),
      of,
    );
    Object.assign(frame, { bytes, from: at + headerBytes, length: readU32(bytes, at), block });
    of?.moved?.(frame);
    frames.push(frame);
  });
  if (block !== null) block.liveFrames += frames.length - 1;
  return frames;
}
