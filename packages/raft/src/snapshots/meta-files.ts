/**
 * The metadata of a log that was compacted without a snapshot: a snapshot's header, followed by `stateIndex` (u64) and
 * a snapshot's trailer.
 *
 * No other replica can replace it before this one knows the configuration, so it is stored twice, and either file is
 * enough. Older releases ignore both names.
 */
import type { Disk, DiskFile } from '@cluster/core';
import { type Task, wait } from '@cluster/core/support';
import { ByteReader, ByteWriter } from '../bytes.ts';
import { crc32c } from '../crc32c.ts';
import type { CompactionMeta } from '../ports.ts';
import { decodeTrailer, encodeHead, encodeTrailer, trailerBytes } from './format.ts';
import { tryReadHead } from './reading.ts';

const indexBytes = 8;

export const metaNames = (group: string): readonly string[] => [`meta-${group}-a`, `meta-${group}-b`];

/** The file, in chunks. */
export function* encodeMeta(groupId: number, { stateIndex, ...meta }: CompactionMeta): Generator<Uint8Array> {
  let crc = 0;
  for (const part of encodeHead(groupId, meta)) {
    crc = crc32c(part, crc);
    yield part;
  }
  const writer = new ByteWriter();
  writer.u64(stateIndex);
  writer.raw(encodeTrailer(crc32c(writer.view(), crc)));
  yield writer.take();
}

/** @returns null if the file is corrupt. */
export function* readMeta(disk: Disk, path: string, groupId: number): Task<CompactionMeta | null> {
  const file = yield* wait<DiskFile>((done) => disk.open(path, { create: false }, done));
  try {
    const head = yield* tryReadHead(file, groupId);
    const size = yield* wait<number>((done) => file.size(done));
    if (head === null || size !== head.bytes + indexBytes + trailerBytes) return null;
    const rest = yield* wait<Uint8Array>((done) => file.read(head.bytes, size - head.bytes, done));
    const isIntact =
      decodeTrailer(rest.subarray(indexBytes)) === crc32c(rest.subarray(0, indexBytes), head.crc);
    return isIntact ? { ...head.meta, stateIndex: new ByteReader(rest).u64() } : null;
  } finally {
    yield* wait<void>((done) => file.close(done));
  }
}
