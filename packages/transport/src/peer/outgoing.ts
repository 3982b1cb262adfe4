import type { StoredPayload } from '../buffers.ts';
import { flagBits, type FrameType, frameTypes } from '../wire/frame.ts';

/** The priorities, the most urgent first. The frame header has the index. */
export const priorities = ['Critical', 'High', 'Normal', 'Low'] as const;
/** The scheduling priority of a message or stream. */
export type Priority = (typeof priorities)[number];
export const priorityIndex: Readonly<Record<Priority, number>> = { Critical: 0, High: 1, Normal: 2, Low: 3 };
export const priorityOf = (flags: number): Priority => priorities[flags & flagBits.priority] as Priority;

/** Is notified whether a frame has arrived. */
export interface FrameListener {
  /** The peer has it. */
  acknowledged(): void;
  /** It will not be sent (again). `sent`: it has been on the wire, so the peer may have it. */
  abandoned(sent: boolean): void;
  /** It is in another frame now. */
  moved?(frame: OutgoingFrame): void;
}

/**
 * A numbered frame, from the call that creates it until its acknowledgement. `session.ts` says where it waits.
 *
 * A one-way message costs one plain object, without a promise, timer or map entry.
 */
export interface OutgoingFrame extends StoredPayload {
  type: FrameType;
  flags: number;
  typeId: number;
  stream: number;
  listener: FrameListener | null;
  /** On how many connections it has been written. 0: it waits in the queue. */
  attempts: number;
  /** The frame was cancelled before all of it was written. */
  isCancelled: boolean;
  /** How many of its bytes have been written as chunks. */
  chunkedBytes: number;
  /** How many messages it holds. */
  messages: number;
  /** The uncompressed length of the whole message. 0: `length` has it. */
  plainLength: number;
}

/** Creates a frame without a payload. `SendBuffers.store` adds that. */
export const newFrame = (
  type: FrameType,
  flags: number,
  typeId: number,
  stream: number,
  listener: FrameListener | null,
): OutgoingFrame => ({
  type,
  flags,
  typeId,
  stream,
  bytes: empty,
  from: 0,
  length: 0,
  block: null,
  // Compressed bytes are in another buffer, so the plain payload needs no room for headers.
  isFramed: (flags & flagBits.compressed) === 0,
  listener,
  attempts: 0,
  isCancelled: false,
  chunkedBytes: 0,
  messages: 1,
  plainLength: 0,
});

/** The number of one-way messages in a frame: no caller learns their outcome. */
export const postsIn = ({ type, typeId, listener, messages }: OutgoingFrame): number =>
  (type === frameTypes.message && listener === null) || (type === frameTypes.batch && typeId === 0)
    ? messages
    : 0;

export const empty = new Uint8Array(0);
