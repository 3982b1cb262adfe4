/** The bytes of an entry without its index and term, the same on the wire and in the write-ahead log. */
import { ByteReader, type ByteWriter } from './bytes.ts';
import { readConfiguration } from './configuration-codec.ts';
import { isSoundNoop } from './storages-codec.ts';
import type { Draft, Entry, EntryKind, SessionKey } from './core/types.ts';

const kinds: readonly EntryKind[] = ['noop', 'command', 'openSession', 'barrier', 'configuration'];
const sessionFlag = 0x80;

export interface EntryBody {
  readonly kind: EntryKind;
  readonly session: SessionKey | null;
  readonly command: Uint8Array;
}

/**
 * The smallest size of an entry's body. A reader refuses a count of entries that cannot fit into the rest of the
 * message, before it creates any of them.
 */
export const entryBodyBytesMin = 5;

export function writeEntryBody(writer: ByteWriter, { kind, session, command }: EntryBody): void {
  writer.u8(kinds.indexOf(kind) | (session === null ? 0 : sessionFlag));
  if (session !== null) {
    writer.u64(session.clientId);
    writer.u64(session.sequence);
  }
  writer.blob(command);
}

/** Reads the body of the entry with this index and term. */
export function readEntry(reader: ByteReader, index: number, term: number): Entry {
  const code = reader.u8();
  const kind = kinds[code & ~sessionFlag];
  const hasSession = (code & sessionFlag) !== 0;
  // Only a command can belong to a session.
  if (kind === undefined || (hasSession && kind !== 'command')) reader.fail();
  const session = hasSession ? { clientId: reader.u64(), sequence: reader.u64() } : null;
  const command = reader.blob();
  if (kind === 'configuration' && !isConfiguration(command)) reader.fail();
  if (kind === 'noop' && command.length > 0 && !isSoundNoop(command)) reader.fail();
  return { index, term, kind: kind ?? 'noop', session, command };
}

export function readDraft(reader: ByteReader): Draft {
  const { kind, session, command } = readEntry(reader, 0, 0);
  // Only the leader itself makes such entries.
  const isNoDraft = kind === 'noop' || kind === 'configuration';
  if (isNoDraft) reader.fail();
  return { kind: isNoDraft ? 'barrier' : kind, session, command };
}

/** Whether the bytes are a valid configuration. The core does not check it again. */
function isConfiguration(bytes: Uint8Array): boolean {
  const reader = new ByteReader(bytes);
  readConfiguration(reader);
  return !reader.failed && reader.remaining === 0;
}
