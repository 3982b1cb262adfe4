/**
 * The values that `engineDatabase()` adds to an engine's metadata, beside those of `EngineStateMachine`, which start with 1 to 3.
 *
 *     tag u8 · content · CRC-32
 */
import { crc32 } from 'node:zlib';
import type { MetadataChange } from '@cluster/raft/node';

export const metadataTags = { idempotencyKey: 0x6b, history: 0x77 } as const;
/** Some engines limit the size of a transaction. */
const installedMax = { values: 256, bytes: 1024 * 1024 } as const;

export function seal(tag: number, ...parts: readonly Uint8Array[]): Buffer {
  const value = Buffer.concat([Uint8Array.of(tag), ...parts, new Uint8Array(4)]);
  value.writeUInt32BE(crc32(value.subarray(0, -4)), value.length - 4);
  return value;
}

/** A corrupt value counts as other metadata, whose check then reports it. */
export const isSealed = (tag: number, value: unknown): value is Uint8Array =>
  value instanceof Uint8Array &&
  value[0] === tag &&
  value.length > 6 &&
  Buffer.from(value.subarray(-4)).readUInt32BE() === crc32(value.subarray(0, -4));

/** Groups metadata into transactions of bounded size. */
export function* inTransactions<Change extends MetadataChange>(
  metadata: Iterable<Change>,
): Generator<readonly Change[]> {
  let [changes, bytes]: [Change[], number] = [[], 0];
  for (const change of metadata) {
    changes.push(change);
    bytes += change[1]?.length ?? 0;
    if (changes.length < installedMax.values && bytes < installedMax.bytes) continue;
    yield changes;
    [changes, bytes] = [[], 0];
  }
  if (changes.length > 0) yield changes;
}
