/**
 * Makes a TLS socket reuse one read buffer instead of allocating one per record. At a gigabyte a second, Node
 * would allocate sixty thousand buffers a second, and V8 runs a full collection for every few megabytes of them.
 *
 * The option `onread` of node:net does the same, but only for sockets that dial. Sockets that a server has accepted
 * have the same internal fields, which are found here by their names. If a later version of Node lacks one of them,
 * nothing is changed, and each record still comes in a buffer of its own.
 */
import type { TLSSocket } from 'node:tls';

/** The largest content of a record (RFC 8446, 5.1). Node passes records on one by one. */
const recordBytes = 16_384;

type Internals = Record<symbol, unknown> & {
  readonly _handle?: { readonly useUserBuffer?: (buffer: Uint8Array) => void } | null;
};

/**
 * @param onBytes called with what was read; the bytes are valid until it returns.
 * @returns true when `onBytes` is called from now on; false when the socket still emits 'data'.
 */
export function reuseReadBuffer(socket: TLSSocket, onBytes: (bytes: Uint8Array) => void): boolean {
  const internals = socket as unknown as Internals;
  const symbols = Object.getOwnPropertySymbols(socket);
  const find = (name: string): symbol | undefined => symbols.find(({ description }) => description === name);
  const [buffer, callback] = [find('kBuffer'), find('kBufferCb')];
  const { _handle: handle } = internals;
  if (buffer === undefined || callback === undefined || typeof handle?.useUserBuffer !== 'function')
    return false;
  // Bytes that were read before will be emitted as 'data', and later bytes must not overtake them.
  if (socket.readableLength > 0) return false;
  const memory = Buffer.allocUnsafeSlow(recordBytes);
  internals[buffer] = memory;
  internals[callback] = (length: number): boolean => {
    const bytes = new Uint8Array(memory.buffer, 0, length);
    // The socket was paused with data already read: that stays buffered in the socket, and is emitted as 'data'.
    if (socket.isPaused() || socket.readableLength > 0) return socket.push(bytes.slice());
    onBytes(bytes);
    return true;
  };
  handle.useUserBuffer(memory);
  return true;
}
