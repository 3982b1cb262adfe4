/**
 * Connections through a relay: a third node that forwards bytes between two nodes that cannot reach each other.
 *
 * The dialling node opens a stream to the relay and names its target. The relay connects to the target over TCP and forwards bytes
 * in both directions. Through it, the two nodes establish the same TLS session as over a direct connection: each verifies the
 * other's certificate. The relay has neither key, and sees only what a router would see. The target sees an ordinary connection.
 *
 * A relay serves only nodes, connects only to nodes in its own directory, and limits how many connections it relays concurrently.
 */
import { connect, type Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { ClusterError } from '@cluster/core';
import { describeError, onAbort } from '@cluster/core/support';
import type { PeerDirectory } from '../ports.ts';
import type { TransportStream } from '../stream.ts';
import type { Transport } from '../transport.ts';

// An import would keep a wrapper of each module in V8's heap, which must stay small (docs/decisions/0018-buffer-reuse.md).
const events = process.getBuiltinModule('node:events');
const streams = process.getBuiltinModule('node:stream/promises');

/** The type of these streams. Types of streams are numbered separately from those of messages. */
export const relayStreamType = 63;
const nameBytesMax = 128;
const connectTimeoutMs = 3000;

/** Opens a stream through a relay, on which the other end is the node `to` itself. */
export function openRelayed(
  transport: Pick<Transport, 'openStream'>,
  { through, to }: { readonly through: string; readonly to: string },
): Duplex {
  const stream = transport.openStream(through, relayStreamType);
  const name = new TextEncoder().encode(to);
  const duplex = asDuplex(stream);
  duplex.write(Uint8Array.of(name.length, ...name));
  return duplex;
}

/** Makes this node a relay for other nodes. @param relaysMax the limit on concurrently relayed connections. */
export function serveRelays(
  transport: Pick<Transport, 'handleStream'>,
  directory: PeerDirectory,
  relaysMax: number,
): void {
  let open = 0;
  const relay = async (stream: TransportStream): Promise<void> => {
    const { name, remainder } = await readName(stream);
    const socket = await connectToNode(directory, name);
    if (remainder.length > 0) socket.write(remainder);
    await forward(stream, socket);
  };
  transport.handleStream(
    relayStreamType,
    async (stream) => {
      if (open >= relaysMax) throw refused(`the relay has reached its limit of ${relaysMax} connections`);
      open++;
      try {
        await relay(stream);
      } finally {
        open--;
      }
    },
    { roles: ['node'] },
  );
}

/** Reads the target's name, which has a one-byte length prefix. @returns the bytes after the name as `remainder`. */
async function readName(
  stream: TransportStream,
): Promise<{ readonly name: string; readonly remainder: Uint8Array }> {
  let bytes: Uint8Array = new Uint8Array(0);
  for (;;) {
    const length = bytes[0];
    if (length !== undefined && (length === 0 || length > nameBytesMax))
      throw refused('the target node ID is invalid');
    if (length !== undefined && bytes.length > length) {
      const name = new TextDecoder().decode(bytes.subarray(1, length + 1));
      return { name, remainder: bytes.subarray(length + 1) };
    }
    const more = await stream.read({ timeoutMs: connectTimeoutMs });
    if (more === null) throw refused('the stream ended before the target node ID');
    bytes = Buffer.concat([bytes, more]);
  }
}

/** Tries a second address, if the directory has one after it was told that the first failed. */
async function connectToNode(directory: PeerDirectory, name: string): Promise<Socket> {
  const first = directory.lookup(name);
  if (first === undefined) throw refused(`the relay has no address for ${JSON.stringify(name)}`);
  const { host, port } = first;
  try {
    return await connectTo(host, port);
  } catch (error) {
    directory.missed?.(name, { host, port });
    const second = directory.lookup(name);
    if (second === undefined || (second.host === host && second.port === port)) throw error;
    return connectTo(second.host, second.port);
  }
}

async function connectTo(host: string, port: number): Promise<Socket> {
  const socket = connect({ host, port, noDelay: true });
  try {
    await events.once(socket, 'connect', { signal: AbortSignal.timeout(connectTimeoutMs) });
    return socket;
  } catch (error) {
    socket.destroy();
    throw refused(`the relay cannot reach the node: ${describeError(error)}`);
  }
}

/**
 * Forwards bytes between the two, and resolves when both directions have ended. When one of the two fails, the other is destroyed as
 * well.
 */
async function forward(stream: TransportStream, socket: Socket): Promise<void> {
  const duplex = asDuplex(stream);
  try {
    await streams.pipeline(duplex, socket, duplex);
  } catch {
    // Both ends have been notified.
  }
}

/** A transport stream as a Node Duplex. */
function asDuplex(stream: TransportStream): Duplex {
  const duplex = new Duplex({
    read() {
      stream.read().then(
        (bytes) => this.push(bytes),
        (error: Error) => this.destroy(error),
      );
    },
    write(bytes: Uint8Array, _encoding, written) {
      stream.write(bytes).then(() => written(), written);
    },
    final(done) {
      stream.end();
      done();
    },
    destroy(error, done) {
      // A stream that has ended in both directions is not reset: its last bytes may not have arrived yet.
      if (!this.readableEnded || !this.writableFinished) stream.reset();
      done(error);
    },
  });
  // A Duplex that is paused, or has read to the end, has no pending read that could fail.
  onAbort(stream.signal, () => duplex.destroy(stream.signal.reason as Error));
  return duplex;
}

const refused = (reason: string): ClusterError =>
  new ClusterError({
    code: 'TRANSPORT_RELAY_REFUSED',
    fault: 'environment',
    message: `Cannot connect through a relay: ${reason}.`,
    advice: 'Try another relay.',
  });
