/** The log ID and the members' storage identities as bytes, the same in log entries and in snapshots. */
import { ByteReader, ByteWriter } from './bytes.ts';
import type { Storages } from './core/storages.ts';

const version = 1;
// Far more names than any group has. A longer list is invalid.
const namesMax = 1024;

export function writeStorages(writer: ByteWriter, { log, voters, starts }: Storages): void {
  writer.u8(version);
  writer.u64(log);
  writer.u16(voters.length);
  for (const voter of voters) writer.name(voter);
  writer.u16(starts.size);
  for (const [nodeId, start] of starts) {
    writer.name(nodeId);
    writer.u64(start);
  }
}

/** Reads storage identities. If the bytes are invalid, the reader is marked as failed. */
export function readStorages(reader: ByteReader): Storages {
  if (reader.u8() !== version) reader.fail();
  const log = reader.u64();
  const voters: string[] = [];
  for (let left = readCount(reader); left > 0 && !reader.failed; left--) voters.push(reader.name());
  const starts = new Map<string, number>();
  const count = readCount(reader);
  for (let left = count; left > 0 && !reader.failed; left--) starts.set(reader.name(), reader.u64());
  const isTwice = starts.size !== count || new Set(voters).size !== voters.length;
  if (log === 0 || isTwice || voters.includes('') || starts.has('')) reader.fail();
  return { log, voters, starts };
}

function readCount(reader: ByteReader): number {
  const count = reader.u16();
  if (count <= namesMax) return count;
  reader.fail();
  return 0;
}

/** Encodes the contents of the `noop` entry that records storages. Older releases treat it as an ordinary `noop`. */
export function encodeStorages(storages: Storages): Uint8Array {
  const writer = new ByteWriter();
  writeStorages(writer, storages);
  return writer.take();
}

/** @returns null if the entry records no storages, or was written by a later release in another format. */
export function decodeStorages(command: Uint8Array): Storages | null {
  return command[0] === version ? readStorages(new ByteReader(command)) : null;
}

/** Whether the contents of a `noop` entry are valid. The core does not check them again. */
export function isSoundNoop(command: Uint8Array): boolean {
  if (command[0] !== version) return true;
  const reader = new ByteReader(command);
  readStorages(reader);
  return !reader.failed && reader.remaining === 0;
}
