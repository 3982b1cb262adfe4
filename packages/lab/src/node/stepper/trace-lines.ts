/** Reads trace lines on demand, by offset: a file may exceed memory or the maximum string length. */

export interface Bytes {
  readonly size: number;
  /** Fills the buffer from this offset, as far as there is data. @returns the number of bytes read. */
  read(into: Uint8Array, offset: number): number;
  close(): void;
}

export const memoryBytes = (bytes: Uint8Array): Bytes => ({
  size: bytes.length,
  read: (into, offset) => {
    const part = bytes.subarray(offset, offset + into.length);
    into.set(part);
    return part.length;
  },
  close: () => undefined,
});

const windowBytes = 1 << 20;
const lineFeed = 10;

export class TraceLines {
  readonly #bytes: Bytes;
  /** The bytes that were read last, and their offset. */
  #window = Buffer.alloc(windowBytes);
  #start = 0;
  #length = 0;

  constructor(bytes: Bytes) {
    this.#bytes = bytes;
  }

  /** The line that begins there, where the next one does, and whether a line feed ends it; null at the end. */
  at(offset: number): { readonly text: string; readonly next: number; readonly isWhole: boolean } | null {
    if (offset >= this.#bytes.size) return null;
    let end = this.#endOf(offset);
    if (end === -1) {
      this.#fill(offset);
      // A line longer than the window, such as a large checkpoint, grows the window. A window that is not full ends with the file,
      // which may have become shorter since it was opened: a node rewrites its trace at each SIGUSR2.
      while ((end = this.#endOf(offset)) === -1 && this.#length === this.#window.length) {
        this.#window = Buffer.alloc(this.#window.length * 2);
        this.#fill(offset);
      }
    }
    const from = offset - this.#start;
    const to = end === -1 ? this.#length : end;
    return { text: this.#window.toString('utf8', from, to), next: this.#start + to + 1, isWhole: end !== -1 };
  }

  close(): void {
    this.#bytes.close();
  }

  #endOf(offset: number): number {
    const from = offset - this.#start;
    if (from < 0 || from >= this.#length) return -1;
    const end = this.#window.indexOf(lineFeed, from);
    return end === -1 || end >= this.#length ? -1 : end;
  }

  #fill(offset: number): void {
    this.#start = offset;
    this.#length = this.#bytes.read(this.#window, offset);
  }
}
