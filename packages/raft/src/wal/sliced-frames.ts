/** Encodes, verifies and decodes a frame of any size in small steps. The bytes are those of `format.ts`. */
import { ByteReader, type ByteWriter } from '../bytes.ts';
import { crc32c } from '../crc32c.ts';
import {
  beginFrame,
  type Chain,
  endFrame,
  endRecords,
  type FrameHeader,
  frameHeaderBytes,
  frameHeaderCrc,
  frameTrailerBytes,
  hasTrailer,
  readRecord,
  type RecordVisitor,
  writeEntryRecord,
  writeRecords,
} from './format.ts';
import type { GroupWrite } from './obsolete-segments.ts';
import { recordCostBytes, type Work } from './slices.ts';

const checksumStepBytes = 4096;

/** As `writeFrame`. The writer needs the capacity for the frame, because growing copies it in one step. */
export function* encodeFrame(writer: ByteWriter, chain: Chain, writes: readonly GroupWrite[]): Work<Chain> {
  const start = beginFrame(writer, chain);
  for (const { groupId, write } of writes) {
    writeRecords(writer, groupId, { ...write, entries: [] });
    yield recordCostBytes;
    for (const entry of write.entries) {
      writeEntryRecord(writer, groupId, entry);
      yield recordCostBytes + entry.command.length;
    }
  }
  return endFrame(writer, start, chain, yield* checksum(endRecords(writer, start)));
}

/** As `isSoundFrame`. */
export function* verifyFrame(frame: Uint8Array, { crc }: FrameHeader): Work<boolean> {
  return hasTrailer(frame, crc) && (yield* checksum(frame.subarray(0, -frameTrailerBytes))) === crc;
}

/** As `readRecords`. */
export function* decodeRecords(records: Uint8Array, visitor: RecordVisitor): Work<boolean> {
  const reader = new ByteReader(records, true);
  while (reader.remaining > 0 && !reader.failed) {
    const start = reader.at;
    readRecord(reader, visitor);
    yield recordCostBytes + reader.at - start;
  }
  return !reader.failed;
}

function* checksum(frame: Uint8Array): Work<number> {
  let crc = frameHeaderCrc(frame);
  for (let at = frameHeaderBytes; at < frame.length; at += checksumStepBytes) {
    const end = Math.min(at + checksumStepBytes, frame.length);
    crc = crc32c(frame, crc, at, end);
    yield end - at;
  }
  return crc;
}
