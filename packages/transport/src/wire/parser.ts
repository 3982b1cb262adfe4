/**
 * Cuts received bytes into frames. Payloads are views into the received chunks. Only the payload of a frame that spans
 * chunks is copied, into a buffer whose length was checked first. Bad bytes do not throw: the parser stops and returns
 * the reason.
 */
import { flagBits, type FrameType, headerBytes, isFrameType, readSequence, readU32 } from './frame.ts';
import { type Allocate, zeroed } from '../buffers.ts';

/** Gets each frame, in order. */
export interface FrameSink {
  /** `payload` is a view that is valid as long as the chunk that brought it. Return false to ignore everything that follows. */
  onFrame(
    type: FrameType,
    flags: number,
    typeId: number,
    stream: number,
    sequence: number,
    payload: Uint8Array,
  ): boolean;
  /**
   * Where to assemble the payload of a frame that spans chunks, after its length has been checked; null: in its own buffer. Its
   * content is undefined until `onFrame` is called with it.
   */
  place?(
    type: FrameType,
    flags: number,
    typeId: number,
    stream: number,
    sequence: number,
    length: number,
  ): Uint8Array | null;
}

/** Why bytes were rejected: the label of `frames_rejected`. */
export type FrameFault = 'oversized' | 'type' | 'flags';

/** Cuts what a connection receives into frames. */
export class FrameParser {
  readonly #sink: FrameSink;
  readonly #allocate: Allocate;
  readonly #header = new Uint8Array(headerBytes);
  #have = 0;
  #gathering: Uint8Array | null = null;
  #gathered = 0;
  #stopped = false;
  /** The largest payload accepted. Small until the peer has been admitted. */
  payloadBytesMax: number;

  /** @param allocate a buffer for a frame that spans chunks; it is completely written before it is exposed. */
  constructor(payloadBytesMax: number, sink: FrameSink, allocate: Allocate = zeroed) {
    this.payloadBytesMax = payloadBytesMax;
    this.#sink = sink;
    this.#allocate = allocate;
  }

  /** Parses the next chunk. @returns null, or why the stream cannot be read any further and must be closed. */
  push(chunk: Uint8Array): FrameFault | null {
    let at = 0;
    while (at < chunk.length && !this.#stopped) {
      if (this.#gathering !== null) {
        at = this.#gather(this.#gathering, chunk, at);
        continue;
      }
      let header: Uint8Array = this.#header;
      let from = 0;
      if (this.#have === 0 && chunk.length - at >= headerBytes) {
        header = chunk;
        from = at;
        at += headerBytes;
      } else {
        const take = Math.min(headerBytes - this.#have, chunk.length - at);
        header.set(chunk.subarray(at, at + take), this.#have);
        this.#have += take;
        at += take;
        if (this.#have < headerBytes) return null;
      }
      const length = readU32(header, from);
      const fault = this.#check(length, header[from + 4] as number, header[from + 5] as number);
      if (fault !== null) {
        this.#stopped = true;
        return fault;
      }
      if (chunk.length - at >= length) {
        this.#deliver(header, from, chunk.subarray(at, at + length));
        this.#have = 0;
        at += length;
      } else {
        if (header !== this.#header) this.#header.set(header.subarray(from, from + headerBytes));
        this.#have = headerBytes;
        this.#gathering = this.#place(length) ?? this.#allocate(length);
        this.#gathered = 0;
      }
    }
    return null;
  }

  /** How many bytes are in memory for a frame that is not complete. */
  get pendingBytes(): number {
    return this.#gathering === null ? this.#have : headerBytes + this.#gathering.length;
  }

  /** The priority of the frame whose payload is not complete; null if there is none. */
  get pendingPriority(): number | null {
    return this.#gathering === null ? null : (this.#header[5] as number) & flagBits.priority;
  }

  #check(length: number, type: number, flags: number): FrameFault | null {
    if (length > this.payloadBytesMax) return 'oversized';
    if (!isFrameType(type)) return 'type';
    return (flags & ~flagBits.all) === 0 ? null : 'flags';
  }

  #place(length: number): Uint8Array | null {
    const header = this.#header;
    const place = this.#sink.place?.(
      header[4] as FrameType,
      header[5] as number,
      ((header[6] as number) << 8) | (header[7] as number),
      readU32(header, 8),
      readSequence(header, 0),
      length,
    );
    return place ?? null;
  }

  #gather(into: Uint8Array, chunk: Uint8Array, at: number): number {
    const take = Math.min(into.length - this.#gathered, chunk.length - at);
    into.set(chunk.subarray(at, at + take), this.#gathered);
    this.#gathered += take;
    if (this.#gathered === into.length) {
      this.#gathering = null;
      this.#have = 0;
      this.#deliver(this.#header, 0, into);
    }
    return at + take;
  }

  #deliver(header: Uint8Array, from: number, payload: Uint8Array): void {
    const continues = this.#sink.onFrame(
      header[from + 4] as FrameType,
      header[from + 5] as number,
      ((header[from + 6] as number) << 8) | (header[from + 7] as number),
      readU32(header, from + 8),
      readSequence(header, from),
      payload,
    );
    if (!continues) this.#stopped = true;
  }
}
