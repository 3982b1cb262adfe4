/** Reads trace lines on demand, by offset: a file may exceed memory or the maximum string length. */
import { closeSync, fstatSync, openSync, readFileSync, readSync } from 'node:fs';
import { constants, gunzipSync } from 'node:zlib';
import { decodeText } from '@cluster/core/node/support';

export interface Bytes {
  readonly size: number;
  /** Whether they were decompressed from a file that ends too early. */
  readonly isTruncated?: boolean;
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

/** @throws what node:fs throws, and for a file that is neither UTF-8, UTF-16 nor valid gzip. */
export function fileBytes(path: string): Bytes {
  const file = openSync(path, 'r');
  const stats = fstatSync(file);
  // What comes through a pipe cannot be read twice.
  if (!stats.isFile()) return decoded(readFileSync(file));
  const { size } = stats;
  const bytes: Bytes = {
    size,
    read: (into, offset) => readSync(file, into, 0, into.length, offset),
    close: () => closeSync(file),
  };
  const start = new Uint8Array(2);
  bytes.read(start, 0);
  if (!isGzip(start) && !isUtf16(start)) return bytes;
  try {
    return decoded(readFileSync(file));
  } finally {
    bytes.close();
  }
}

const isGzip = ([first, second]: Uint8Array): boolean => first === 0x1f && second === 0x8b;

/** `{"` with a zero byte in it, or a UTF-16 byte order mark: PowerShell has written it with `>`. */
const isUtf16 = (bytes: Uint8Array): boolean =>
  bytes.subarray(0, 2).some((byte) => byte === 0 || byte === 0xff);

/** A compressed or UTF-16 file cannot be read by offset, so it is kept in memory. */
function decoded(file: Uint8Array): Bytes {
  if (!isGzip(file)) return memoryBytes(isUtf16(file) ? new TextEncoder().encode(decodeText(file)) : file);
  try {
    return memoryBytes(gunzipSync(file));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'Z_BUF_ERROR') throw error;
    return { ...memoryBytes(gunzipSync(file, { finishFlush: constants.Z_SYNC_FLUSH })), isTruncated: true };
  }
}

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
