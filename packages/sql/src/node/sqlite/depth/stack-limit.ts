/**
 * Makes a very deep write fail where it did before 0.8. The writer thread then had a smaller stack, and when SQLite called the authorizer
 * near its end, V8's `RangeError` became the result of the Raft log entry. With more stack that write would succeed, and replicas would
 * diverge. Node cannot set V8's limit apart from the size of the stack, so the authorizer checks that the additional stack is still unused.
 */

const slotBytes = process.arch === 'arm' || process.arch === 'ia32' ? 4 : 8;
const chunkBytes = 4 * 1024 * 1024;
/** The calls that push a chunk take about this much themselves. */
const frameBytes = 256;
/** SQLite's recursion takes less between two calls of the authorizer. */
const bytesPerCall = 2048;
const marginBytesMax = 2 * 1024 * 1024;

/** Fills the stack with arguments. @throws RangeError if it has less room. */
function occupy(bytes: number, chunk: readonly number[]): void {
  if (bytes <= 0) return;
  const slots = bytes < chunkBytes ? chunk.slice(0, bytes / slotBytes) : chunk;
  Reflect.apply(() => occupy(bytes - chunkBytes - frameBytes, chunk), null, slots);
}

/** For the compilation of one statement. */
export class StackLimit {
  readonly #reserveBytes: number;
  readonly #chunk = Array<number>(chunkBytes / slotBytes).fill(0);
  #marginBytes = marginBytesMax;
  /** A check takes milliseconds, so the room that it finds pays for further calls. */
  #freeCalls = 0;

  constructor(reserveBytes: number) {
    this.#reserveBytes = reserveBytes;
  }

  /** @throws RangeError if the reserve is in use */
  check(): void {
    if (this.#freeCalls-- > 0) return;
    for (let margin = this.#marginBytes; margin >= bytesPerCall; margin /= 2) {
      try {
        occupy(this.#reserveBytes + margin, this.#chunk);
      } catch {
        continue;
      }
      this.#freeCalls = margin / bytesPerCall;
      this.#marginBytes = Math.min(2 * margin, marginBytesMax);
      return;
    }
    this.#marginBytes = bytesPerCall;
    occupy(this.#reserveBytes, this.#chunk);
  }
}
