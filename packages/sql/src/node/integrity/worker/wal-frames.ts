/** Reads and validates the frames of SQLite's WAL: https://sqlite.org/fileformat2.html#the_write_ahead_log */
import { existsSync } from 'node:fs';
import { withFile } from '../../files/durable-files.ts';
import { checksumOf, readAt } from '../../files/pages.ts';

const fileHeaderBytes = 32;
const frameHeaderBytes = 24;
/** Its lowest bit tells the byte order of the checksums. */
const magic = 0x377f0682;
const framesPerRead = 64;

/** SQLite's running checksum, which covers the header and all frames so far. */
type Chain = readonly [number, number];

/** The end of a committed transaction. */
export interface WalPosition {
  /** It changes whenever SQLite resets the WAL. */
  readonly salt: bigint;
  readonly frames: number;
  readonly chain: Chain;
}

/** Committed frames, in order. */
export interface WalFrames {
  /** How many frames of the WAL precede them. */
  readonly first: number;
  readonly pages: readonly number[];
  readonly checksums: readonly number[];
  /** The size of the database after them; null if there are none. */
  readonly pageCount: number | null;
  /** Null: the WAL is missing or empty, or its header is invalid. */
  readonly end: WalPosition | null;
}

/** The size of a WAL with so many frames. */
export const walBytes = (frames: number, pageBytes: number): number =>
  fileHeaderBytes + frames * (frameHeaderBytes + pageBytes);

/** Where the page of a frame begins. Frames count from 0. */
export const pageOffsetOf = (frame: number, pageBytes: number): number =>
  walBytes(frame, pageBytes) + frameHeaderBytes;

/**
 * The committed frames before the first invalid one, as SQLite would recover them.
 * @param after is ignored if the WAL has been reset since.
 * @param framesMax counts from the beginning of the WAL.
 */
export function readFrames(
  path: string,
  pageBytes: number,
  after: WalPosition | null = null,
  framesMax = Infinity,
): WalFrames {
  const none = { first: 0, pages: [], checksums: [], pageCount: null, end: null };
  if (!existsSync(path)) return none;
  return withFile(path, 'r', (file) => {
    const frameBytes = frameHeaderBytes + pageBytes;
    const bytes = Buffer.allocUnsafeSlow(framesPerRead * frameBytes);
    const view = new DataView(bytes.buffer);
    readAt(file, bytes.subarray(0, fileHeaderBytes), 0);
    const isLittleEndian = view.getUint32(0) === magic;
    const salt = view.getBigUint64(16);
    let chain = extend([0, 0], view, 0, 24, isLittleEndian);
    if (view.getUint32(0) >>> 1 !== magic >>> 1 || !isStored(chain, view, 24)) return none;

    let end = after?.salt === salt ? after : { salt, frames: 0, chain };
    const first = end.frames;
    const [pages, checksums]: [number[], number[]] = [[], []];
    let pageCount: number | null = null;
    chain = end.chain;
    for (let frame = first; frame < framesMax; frame++) {
      const at = ((frame - first) % framesPerRead) * frameBytes;
      if (at === 0) readAt(file, bytes, walBytes(frame, pageBytes));
      chain = extend(chain, view, at, at + 8, isLittleEndian);
      chain = extend(chain, view, at + frameHeaderBytes, at + frameBytes, isLittleEndian);
      const page = view.getUint32(at);
      if (page === 0 || view.getBigUint64(at + 8) !== salt || !isStored(chain, view, at + 16)) break;
      pages.push(page);
      checksums.push(checksumOf(bytes.subarray(at + frameHeaderBytes, at + frameBytes)));
      // Only the last frame of a transaction has the size of the database.
      if (view.getUint32(at + 4) === 0) continue;
      pageCount = view.getUint32(at + 4);
      end = { salt, frames: frame + 1, chain };
    }
    pages.length = checksums.length = end.frames - first;
    return { first, pages, checksums, pageCount, end };
  });
}

function extend(chain: Chain, view: DataView, from: number, to: number, isLittleEndian: boolean): Chain {
  let a = chain[0] | 0;
  let b = chain[1] | 0;
  for (let at = from; at < to; at += 8) {
    a = (a + view.getInt32(at, isLittleEndian) + b) | 0;
    b = (b + view.getInt32(at + 4, isLittleEndian) + a) | 0;
  }
  return [a, b];
}

const isStored = ([a, b]: Chain, view: DataView, at: number): boolean =>
  view.getInt32(at) === a && view.getInt32(at + 4) === b;
