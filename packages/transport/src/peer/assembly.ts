import { PayloadPool } from '../buffers.ts';

/** One lane for each priority, and a second one for its large responses. */
export const laneCount = 8;
/** The result of `finish` for a message that is no longer awaited. */
export const ignored = 'ignored';

/**
 * Reassembles large messages from chunks, at most one message per lane. The chunks are collected in a buffer of the announced
 * length. If a message is not awaited, its chunks are not stored, but their lengths still have to add up.
 */
export class Assembly {
  readonly #buffers: (Uint8Array | null)[] = Array.from({ length: laneCount }, () => null);
  /** 0: no message has begun. */
  readonly #totals = new Uint32Array(laneCount);
  readonly #gathered = new Uint32Array(laneCount);
  readonly #payloads: PayloadPool;

  constructor(payloads = new PayloadPool()) {
    this.#payloads = payloads;
  }

  /** The length of the message that is coming in; 0 when there is none. */
  total(lane: number): number {
    return this.#totals[lane] as number;
  }

  /** The place for the next `length` bytes of a message, so that they can be read directly into it; null when they do not fit. */
  place(lane: number, length: number): Uint8Array | null {
    const buffer = this.#buffers[lane] ?? null;
    const at = this.#gathered[lane] as number;
    return buffer === null || at + length > buffer.length ? null : buffer.subarray(at, at + length);
  }

  /**
   * Adds a chunk that is not the last. False when it does not fit.
   * @param isWanted whether the message is awaited; only the first chunk decides.
   */
  add(lane: number, total: number, chunk: Uint8Array, isWanted = true): boolean {
    const at = this.#gathered[lane] as number;
    const begun = this.total(lane);
    if ((begun > 0 && begun !== total) || chunk.length === 0 || at + chunk.length >= total) return false;
    if (begun === 0) {
      this.#totals[lane] = total;
      this.#buffers[lane] = isWanted ? this.#payloads.take(total) : null;
    }
    this.#put(chunk, lane, at);
    this.#gathered[lane] = at + chunk.length;
    return true;
  }

  /** Adds the last chunk. @returns the complete message; `ignored` if it is not awaited; null when the lengths do not add up. */
  finish(lane: number, chunk: Uint8Array): Uint8Array | typeof ignored | null {
    const at = this.#gathered[lane] as number;
    const total = this.total(lane);
    if (total === 0 || at + chunk.length !== total) return null;
    this.#put(chunk, lane, at);
    const buffer = this.#buffers[lane] ?? null;
    this.drop(lane);
    return buffer ?? ignored;
  }

  drop(lane: number): void {
    this.#buffers[lane] = null;
    this.#totals[lane] = 0;
    this.#gathered[lane] = 0;
  }

  /** Copies the chunk, unless it was read directly into its place. */
  #put(chunk: Uint8Array, lane: number, at: number): void {
    const buffer = this.#buffers[lane] ?? null;
    if (buffer === null) return;
    if (chunk.buffer === buffer.buffer && chunk.byteOffset === buffer.byteOffset + at) return;
    buffer.set(chunk, at);
    this.#payloads.give(chunk);
  }
}
