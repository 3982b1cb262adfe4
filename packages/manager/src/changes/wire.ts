/** Applied commands as the entries of a `ReplicationLog` message: index, term and session mark, 8 bytes each, then the command. */
import type { AppliedEntry } from '@cluster/transactions';
import { managerError } from '../errors.ts';

const headerBytes = 32;

export function encodeChange({ index, term, session, command }: AppliedEntry): Uint8Array {
  const bytes = new Uint8Array(headerBytes + command.length);
  const view = new DataView(bytes.buffer);
  const header = [index, term, session?.clientId ?? 0, session?.sequence ?? 0];
  for (const [at, value] of header.entries()) view.setBigUint64(at * 8, BigInt(value));
  bytes.set(command, headerBytes);
  return bytes;
}

/** @throws ClusterError `MANAGER_MESSAGE_REFUSED` */
export function decodeChange(bytes: Uint8Array): AppliedEntry {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const isWhole = bytes.length >= headerBytes;
  const [index = 0, term = 0, clientId = 0, sequence = 0] = isWhole
    ? [0, 8, 16, 24].map((at) => Number(view.getBigUint64(at)))
    : [];
  if (![index, term, clientId, sequence].every(Number.isSafeInteger) || index < 1)
    throw managerError('MANAGER_MESSAGE_REFUSED', 'The response contains a malformed Raft log entry.');
  return {
    index,
    term,
    session: clientId === 0 ? null : { clientId, sequence },
    command: bytes.subarray(headerBytes),
  };
}
