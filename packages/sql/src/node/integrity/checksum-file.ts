/**
 * The sidecar file with a CRC-32 of every database page.
 *
 * It consists of blocks of 4 KiB, each of which begins with its own CRC-32, seeded with its number. Block 0 is the header, and each further
 * one has the checksums of 1,023 pages. Numbers are big-endian. A block that is torn or corrupt only loses its checksums, so it never
 * raises an alarm.
 */
import { constants, fsyncSync, ftruncateSync, readFileSync, writeSync } from 'node:fs';
import { crc32 } from 'node:zlib';
import { withFile } from '../files/durable-files.ts';
import type { FileVersion } from '../files/file-inspection.ts';
import { noChecksum, readAt } from '../files/pages.ts';

const blockBytes = 4096;
const pagesPerBlock = blockBytes / 4 - 1;
const magic = 'SQLSUMS1';
const field = { magic: 4, pageBytes: 12, pageCount: 16, schemaVersion: 20, appliedIndex: 24 } as const;

export const checksumFileOf = (path: string): string => `${path}-checksums`;

/** The checksums of a database as of one commit. */
export interface Checksums {
  readonly version: FileVersion;
  readonly pageBytes: number;
  /** That of page 1 comes first. */
  readonly ofPages: number[];
}

/** @param path of the database. @returns null if the file is missing, or its header is invalid. */
export function readChecksums(path: string): Checksums | null {
  let file: Buffer;
  try {
    file = readFileSync(checksumFileOf(path));
  } catch (error) {
    if (/^(ENOENT|EIO)$/.test((error as NodeJS.ErrnoException).code ?? '')) return null;
    throw error;
  }
  const blockAt = (number: number): Buffer | null => {
    const block = file.subarray(number * blockBytes, (number + 1) * blockBytes);
    return block.length === blockBytes && block.readUInt32BE(0) === crcOf(block, number) ? block : null;
  };
  const header = blockAt(0);
  if (header?.toString('latin1', field.magic, field.pageBytes) !== magic) return null;
  const pageCount = header.readUInt32BE(field.pageCount);
  const ofPages: number[] = [];
  for (let number = 1; ofPages.length < pageCount; number++) {
    const block = blockAt(number);
    for (let at = 4; at < blockBytes && ofPages.length < pageCount; at += 4)
      ofPages.push(block?.readUInt32BE(at) ?? noChecksum);
  }
  const version = {
    appliedIndex: Number(header.readBigUInt64BE(field.appliedIndex)),
    schemaVersion: header.readUInt32BE(field.schemaVersion),
  };
  return { version, pageBytes: header.readUInt32BE(field.pageBytes), ofPages };
}

/** The number of the block that has the checksum of this page. */
const blockOf = (page: number): number => Math.ceil(page / pagesPerBlock);

/** The whole file. */
export const encodeChecksums = (checksums: Checksums): Buffer =>
  Buffer.concat(
    Array.from({ length: blockOf(checksums.ofPages.length) + 1 }, (_, at) => encodeBlock(checksums, at)),
  );

/** Updates the file of a database in place. */
export class ChecksumFile {
  readonly #path: string;
  /** As it was last written. Null: the whole file has to be written. */
  #header: Buffer | null = null;
  readonly #changedBlocks = new Set<number>();

  /** @param path of the database. */
  constructor(path: string) {
    this.#path = checksumFileOf(path);
  }

  /** @param page null: all pages. */
  changed(page: number | null): void {
    if (page === null) this.#header = null;
    else this.#changedBlocks.add(blockOf(page));
  }

  get isOutdated(): boolean {
    return this.#header === null || this.#changedBlocks.size > 0;
  }

  /** Makes the changes durable. The header comes last: its version says that all blocks are at least as new. */
  save(checksums: Checksums): void {
    withFile(this.#path, constants.O_RDWR | constants.O_CREAT, (file) => {
      const write = (number: number): Buffer => {
        const block = encodeBlock(checksums, number);
        for (let at = 0; at < blockBytes;)
          at += writeSync(file, block, at, blockBytes - at, number * blockBytes + at);
        return block;
      };
      // It may have been deleted or rolled back meanwhile.
      const isOurs = this.#header?.equals(readAt(file, Buffer.alloc(blockBytes), 0)) === true;
      const lastBlock = blockOf(checksums.ofPages.length);
      this.#header = null;
      for (let number = 1; number <= lastBlock; number++)
        if (!isOurs || this.#changedBlocks.has(number)) write(number);
      fsyncSync(file);
      const header = write(0);
      ftruncateSync(file, (lastBlock + 1) * blockBytes);
      fsyncSync(file);
      this.#header = header;
      this.#changedBlocks.clear();
    });
  }
}

function encodeBlock({ version, pageBytes, ofPages }: Checksums, number: number): Buffer {
  const block = Buffer.alloc(blockBytes);
  if (number === 0) {
    block.write(magic, field.magic, 'latin1');
    block.writeUInt32BE(pageBytes, field.pageBytes);
    block.writeUInt32BE(ofPages.length, field.pageCount);
    block.writeUInt32BE(version.schemaVersion, field.schemaVersion);
    block.writeBigUInt64BE(BigInt(version.appliedIndex), field.appliedIndex);
  } else {
    const view = new DataView(block.buffer, block.byteOffset);
    const first = (number - 1) * pagesPerBlock;
    for (let at = 0; at < pagesPerBlock; at++) view.setUint32(4 + 4 * at, ofPages[first + at] ?? noChecksum);
  }
  block.writeUInt32BE(crcOf(block, number));
  return block;
}

const crcOf = (block: Buffer, number: number): number => crc32(block.subarray(4), number);
