/** The pages of a SQLite file, which count from 1: https://sqlite.org/fileformat2.html */
import { readSync } from 'node:fs';
import { crc32 } from 'node:zlib';
import { CorruptFile } from '../sqlite/node-failures.ts';

/** Files are read and written in chunks of this size. It is a multiple of every page size. */
export const chunkBytes = 1024 * 1024;
export const headerBytes = 100;

/** In place of a checksum: SQLite has never written the page, such as the lock-byte page at 1 GiB, or its checksum is lost. */
export const noChecksum = 0;

export const checksumOf = (page: Uint8Array): number => crc32(page) || 1;

export function pageBytesOf(header: Buffer): number {
  const size = header.readUInt16BE(16);
  return size === 1 ? 65_536 : size;
}

export const isPageSize = (bytes: number): boolean => bytes >= 512 && (bytes & (bytes - 1)) === 0;

/** Sets the journal mode in the header of the file. */
export const setJournalMode = (header: Buffer, mode: 'wal' | 'rollback'): void =>
  void header.fill(mode === 'wal' ? 2 : 1, 18, 20);

export function* pagesIn(chunk: Buffer, pageBytes: number): Generator<Buffer> {
  for (let at = 0; at < chunk.length; at += pageBytes) yield chunk.subarray(at, at + pageBytes);
}

/** Fills the buffer, with zeros beyond the end of the file. @throws CorruptFile for an unreadable sector */
export function readAt(descriptor: number, into: Buffer, offset: number): Buffer {
  for (let filled = 0; filled < into.length;) {
    try {
      const bytes = readSync(descriptor, into, filled, into.length - filled, offset + filled);
      if (bytes === 0) return into.fill(0, filled);
      filled += bytes;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EIO') throw error;
      throw new CorruptFile(`the disk cannot read one of its files at offset ${offset + filled}`);
    }
  }
  return into;
}
