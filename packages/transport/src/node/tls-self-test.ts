/**
 * An in-memory TLS handshake of a node with itself, which shows whether OpenSSL on its peers will accept its certificate. It finds
 * problems that our own checks miss: a forbidden key usage, a CA constraint, an unknown critical extension.
 */
import { duplexPair } from 'node:stream';
import type { SecureContext, Server, TLSSocket } from 'node:tls';
import { ClusterError } from '@cluster/core';
import { describeError } from '@cluster/core/support';
import { connectSecurely, unsuitable } from './secure-context.ts';

/** Validity periods were already checked against the caller's clock. */
const dateErrors: ReadonlySet<string> = new Set(['CERT_HAS_EXPIRED', 'CERT_NOT_YET_VALID']);

/**
 * @param server one that does not listen yet. It is left unchanged.
 * @param listens the node accepts connections, so its certificate has to be valid for both sides of a handshake.
 * @throws ClusterError `TRANSPORT_CERTIFICATE_UNSUITABLE` with the error that peers would find.
 */
export async function selfTestHandshake(
  server: Server,
  context: SecureContext,
  listens: boolean,
): Promise<void> {
  const [near, far] = duplexPair();
  let stopAccepting = (): void => undefined;
  const accepting = new Promise<TLSSocket>((resolve, reject) => {
    server.on('secureConnection', resolve).on('tlsClientError', reject);
    stopAccepting = () => void server.off('secureConnection', resolve).off('tlsClientError', reject);
  });
  const dialler = connectSecurely(context, { socket: far });
  const dialling = new Promise<void>((resolve, reject) => {
    dialler.once('secureConnect', resolve).once('error', reject);
  });
  server.emit('connection', near);
  try {
    const [accepted] = await Promise.all([accepting, dialling]);
    // Each socket holds the verdict on the certificate of the other side.
    if (listens) assertAccepted(dialler, 'accepts a connection');
    assertAccepted(accepted, 'dials');
  } catch (error) {
    if (ClusterError.is(error)) throw error;
    throw unsuitable(`A TLS 1.3 handshake with tls.cert failed: ${describeError(error)}.`, error);
  } finally {
    stopAccepting();
    dialler.on('error', () => undefined).destroy();
    near.destroy();
    far.destroy();
  }
}

function assertAccepted({ authorizationError: fault }: TLSSocket, role: string): void {
  // Node types it as an Error, but it is OpenSSL's error name, or null.
  const reason = fault instanceof Error ? fault.message : String(fault ?? '');
  if (reason !== '' && !dateErrors.has(reason))
    throw unsuitable(`Peers would reject tls.cert when this node ${role} (${reason}).`);
}
