/**
 * The request to open a client session contains the owner's identity as a string; empty = the sender. The response is the client id,
 * 8 bytes, big-endian.
 *
 * An identity consists of role and name, as in the certificate: `client/app` or `node/a`.
 */
import { managerError } from '../errors.ts';

/** @param id as the transport names a peer: a node by its plain id, which contains no slash, a client as `client/…`. */
export const identityOf = (role: 'node' | 'client', id: string): string =>
  id.startsWith(`${role}/`) ? id : `${role}/${id}`;

const identityPattern = /^(node|client)\/[A-Za-z0-9._-]{1,128}$/;

export const encodeWriterRequest = (owner: string | null): Uint8Array =>
  new TextEncoder().encode(owner ?? '');

/** @throws ClusterError `MANAGER_MESSAGE_REFUSED` */
export function decodeWriterRequest(bytes: Uint8Array): string | null {
  if (bytes.length === 0) return null;
  const owner = new TextDecoder().decode(bytes.subarray(0, 256));
  if (bytes.length <= 256 && identityPattern.test(owner)) return owner;
  throw managerError('MANAGER_MESSAGE_REFUSED', 'The request to open a session has an invalid owner name.');
}

export function encodeWriterAnswer(clientId: number): Uint8Array {
  const bytes = new Uint8Array(8);
  new DataView(bytes.buffer).setBigUint64(0, BigInt(clientId));
  return bytes;
}

/** @throws ClusterError `MANAGER_MESSAGE_REFUSED` */
export function decodeWriterAnswer(bytes: Uint8Array): number {
  const clientId =
    bytes.length === 8 ? Number(new DataView(bytes.buffer, bytes.byteOffset, 8).getBigUint64(0)) : 0;
  if (!Number.isSafeInteger(clientId) || clientId < 1) {
    throw managerError('MANAGER_MESSAGE_REFUSED', 'The response does not contain a client ID.');
  }
  return clientId;
}
