/** Settings for node:tls: TLS 1.3 only, no resumed sessions, and the chain in the order that OpenSSL expects. */
import { constants, type X509Certificate } from 'node:crypto';
import type { ConnectionOptions, SecureContext, SecureContextOptions, Server, TLSSocket } from 'node:tls';
import { ClusterError } from '@cluster/core';
import { describeError, StallMeter } from '@cluster/core/support';
import type { TlsCredentials } from './credentials.ts';

// An import of the module would also load the root certificates that come with Node: 230 KiB of V8's heap.
const { connect, createSecureContext, createServer } = process.getBuiltinModule('node:tls');

/**
 * What servers and diallers need for TLS. It is made once for all connections, because parsing the certificates takes
 * milliseconds.
 */
export interface SecureSetup {
  /** For a server, which makes a context of its own from them. */
  readonly settings: SecureContextOptions;
  /** For connections that this node dials. */
  readonly context: SecureContext;
  /** A server that does not listen yet. */
  readonly server?: Server;
}

/**
 * @param chain the certificate of the node, and the intermediate ones.
 * @throws ClusterError `TRANSPORT_CERTIFICATE_UNSUITABLE` for a certificate that the local OpenSSL rejects, e.g. for a
 * weak signature.
 */
export function secureSetupWithServer(
  credentials: TlsCredentials,
  chain: readonly X509Certificate[],
  handshakeTimeoutMs: number,
): Required<SecureSetup> {
  const settings = secureSettings(credentials, chain);
  const server = orUnsuitable(() => secureServer(settings, handshakeTimeoutMs));
  // The connections that this node dials share the server's context, which takes milliseconds to make.
  return {
    settings,
    server,
    context: contextOf(server) ?? orUnsuitable(() => createSecureContext(settings)),
  };
}

/** The context that Node has made for a server. Node has no public name for it, so it may be missing in another version. */
const contextOf = (server: Server): SecureContext | undefined =>
  (server as { readonly _sharedCreds?: SecureContext })._sharedCreds;

/** Accepts connections with any certificate, or none: `TlsStreams` validates the certificate afterwards. */
export const secureServer = (settings: SecureContextOptions, handshakeTimeoutMs: number): Server =>
  createServer({
    ...settings,
    requestCert: true,
    rejectUnauthorized: false,
    // Only a backstop: `TlsStreams` times the handshake itself.
    handshakeTimeout: StallMeter.extendedMsMax(handshakeTimeoutMs) + handshakeTimeoutMs,
    noDelay: true,
  });

/**
 * Dials with any certificate of the server: `certified` of the stream has the verdict. A peer is identified by its SAN URI, which the
 * engine compares on both sides, and not by its host name.
 */
export function connectSecurely(secureContext: SecureContext, where: ConnectionOptions): TLSSocket {
  const options = {
    ...where,
    secureContext,
    rejectUnauthorized: false,
    checkServerIdentity: () => undefined,
  };
  // Node would convert the server's whole chain for `checkServerIdentity`, which takes a tenth of the handshake.
  return Object.assign(connect(options), { getPeerCertificate: () => ({}) });
}

const secureSettings = (
  { ca, key }: TlsCredentials,
  chain: readonly X509Certificate[],
): SecureContextOptions => ({
  ca: [ca].flat(),
  // OpenSSL treats the first certificate in the PEM text as the leaf.
  cert: chain.join(''),
  key,
  minVersion: 'TLSv1.3',
  maxVersion: 'TLSv1.3',
  ciphers: 'TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256',
  // A resumed session would skip the certificates.
  secureOptions: constants.SSL_OP_NO_TICKET,
});

/** Builds something from the certificates, which OpenSSL may reject. */
function orUnsuitable<T>(make: () => T): T {
  try {
    return make();
  } catch (error) {
    throw unsuitable(`tls.cert cannot be used: ${describeError(error)}.`, error);
  }
}

export const unsuitable = (message: string, cause?: unknown): ClusterError =>
  new ClusterError({
    code: 'TRANSPORT_CERTIFICATE_UNSUITABLE',
    fault: 'caller',
    message,
    advice: 'Inspect it with `openssl x509 -noout -text`, and compare it with the certificates guide.',
    retry: 'useless',
    cause,
  });
