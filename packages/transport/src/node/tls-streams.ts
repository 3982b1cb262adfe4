/**
 * Secure streams over node:tls (mTLS): TLS 1.3 only, a certificate from both sides, no resumed sessions.
 *
 * Node finishes a TLS 1.3 handshake before it validates the peer's chain, with or without `rejectUnauthorized`. That option only
 * makes Node close the socket without an explanation. This module uses the same verdict (`authorized`, which Node sets from
 * OpenSSL's verification), but passes the stream on with the reason why there is no identity. So the engine can tell the peer the
 * reason before it closes. An identity exists only where `authorized` is true. Without one, the engine sends nothing but a refusal.
 */
import type { X509Certificate } from 'node:crypto';
import { isIP, type Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import type { Server, TLSSocket } from 'node:tls';
import {
  type Address,
  ClusterError,
  type Done,
  type DuplexHandlers,
  type DuplexListener,
  type TimerHandle,
} from '@cluster/core';
import { systemClock } from '@cluster/core/node';
import { listenOptions, markShared, withoutAsyncContext } from '@cluster/core/node/support';
import { describeError, formatDuration, StallMeter } from '@cluster/core/support';
import { type Attempt, dialPlace, type Stop } from '../staggered-dial.ts';
import { identityOf, isRefusal } from '../peer/lifecycle/identity.ts';
import type { Certified } from '../peer/lifecycle/protocol.ts';
import type { Refusal } from '../peer/lifecycle/refusal.ts';
import type { Place, Relay, SecureStream, SecureStreamPort } from '../ports.ts';
import { Handshakes } from '../handshakes.ts';
import { connectFirst } from './happy-eyeballs.ts';
import { reuseReadBuffer } from './read-buffer.ts';
import { isCertified, readAuthorities, readChain, sansOf, type TlsCredentials } from './credentials.ts';
import { DialQueue } from './dial-queue.ts';
import { withTimeSlices } from './fair-reads.ts';
import { connectSecurely, type SecureSetup, secureServer, secureSetupWithServer } from './secure-context.ts';

/** The handshake limits of {@link TlsStreams}. */
export interface TlsStreamOptions {
  readonly handshakeTimeoutMs: number;
  /** Accepted sockets whose TLS handshake is not finished. */
  readonly handshakesMax: number;
}

/**
 * With this many bytes in the socket, `write` signals backpressure until the socket has drained. One more TLS record would reach
 * `socketBytesMax` of `connection.ts`.
 */
const pauseBytes = 114_688;
/**
 * After this many reads, or one of this size, a connection gets its own read buffer. An idle connection needs none. A busy one gets
 * it before V8 has compiled the other code path.
 */
const lendAfter = { reads: 64, bytes: 4096 } as const;

/** Streams of bytes over TLS 1.3. */
export class TlsStreams implements SecureStreamPort {
  #setup: SecureSetup;
  readonly #servers = new Set<Server>();
  readonly #open = new Set<TlsStream>();
  readonly #options: TlsStreamOptions;
  readonly #dials = new DialQueue();
  /** Cancels each dial, by its callback. */
  readonly #cancels = new WeakMap<Done<SecureStream>, Stop>();
  #revoked: ReadonlySet<string> = new Set();
  /** Opens a stream to a node through a relay; null: relays are off. */
  openRelayed: ((relay: Relay) => Duplex) | null = null;

  /** @param credentials as the caller gave them, or already prepared. */
  constructor(credentials: TlsCredentials | SecureSetup, options: TlsStreamOptions) {
    this.#options = options;
    this.#setup = 'context' in credentials ? credentials : this.#setupOf(credentials);
  }

  /** Uses these credentials for all future streams, and ends those to peers that the new CAs have not certified. */
  rotate(credentials: TlsCredentials): void {
    // First, because it may throw: then nothing has changed.
    this.#setup = this.#setupOf(credentials);
    for (const server of this.#servers) server.setSecureContext(this.#setup.settings);
    const authorities = readAuthorities(credentials);
    for (const stream of this.#open) stream.revokeIfUntrusted(authorities);
  }

  revoke(names: ReadonlySet<string>): void {
    this.#revoked = names;
    for (const stream of this.#open) {
      const refusal = revocationOf(stream, names);
      if (refusal !== null) stream.revoke(refusal);
    }
  }

  #setupOf(credentials: TlsCredentials): SecureSetup {
    return secureSetupWithServer(credentials, readChain(credentials), this.#options.handshakeTimeoutMs);
  }

  #opened(socket: TLSSocket, handlers: DuplexHandlers, relay?: string): TlsStream {
    // Read only once: a dialled socket of Node returns the certificate only at the first call.
    const certificate = socket.getPeerX509Certificate();
    const certified = certify(socket, certificate);
    const refusal = revocationOf({ certified, certificate: certificate?.fingerprint256 }, this.#revoked);
    const verified = refusal === null ? certified : { identity: null, refusal };
    const stream = new TlsStream(socket, certificate, verified, handlers, relay);
    this.#open.add(stream);
    socket.once('close', () => this.#open.delete(stream));
    return stream;
  }

  listen(
    local: Address,
    accept: (stream: SecureStream) => void,
    reject: (refusal: Refusal) => void,
    done: Done<DuplexListener>,
  ): void {
    const { handshakeTimeoutMs, handshakesMax } = this.#options;
    const { server = secureServer(this.#setup.settings, handshakeTimeoutMs), ...setup } = this.#setup;
    // The prepared server can be used only once.
    this.#setup = setup;
    const handshakes = new Handshakes<Socket>(handshakesMax);
    // A TLS socket does not reveal the TCP socket below it, but has the same remote address and port.
    const sockets = new Map<string, Socket>();
    const begun = new WeakMap<Socket, { readonly atMs: number; readonly timer: TimerHandle }>();
    server.on('connection', (socket: Socket) => {
      const { remoteAddress = '' } = socket;
      const key = remoteOf(socket);
      sockets.set(key, socket);
      const timer = new StallMeter(systemClock).setTimer(handshakeTimeoutMs, () =>
        socket.destroy(timedOut()),
      );
      begun.set(socket, { atMs: systemClock.nowMs(), timer });
      socket.once('close', () => {
        timer.cancel();
        if (sockets.get(key) === socket) sockets.delete(key);
        handshakes.delete(remoteAddress, socket);
      });
      // Errors are handled on the TLS socket, which emits them too.
      socket.on('error', () => undefined);
      const surplus = handshakes.add(remoteAddress, socket);
      if (surplus === null) return;
      surplus.destroy();
      reject({
        code: 'TRANSPORT_TOO_MANY_CONNECTIONS',
        reason: `the limit of ${handshakesMax} concurrent handshakes is reached`,
      });
    });
    server.on('secureConnection', (socket: TLSSocket) => {
      const key = remoteOf(socket);
      const plain = sockets.get(key);
      sockets.delete(key);
      if (plain !== undefined) handshakes.delete(socket.remoteAddress ?? '', plain);
      const handshake = plain && begun.get(plain);
      handshake?.timer.cancel();
      const stream = this.#opened(socket, noHandlers);
      stream.handshakeMs = handshake && systemClock.nowMs() - handshake.atMs;
      accept(stream);
    });
    server.on('tlsClientError', (error: Error, socket: TLSSocket) => {
      socket.destroy();
      reject({ code: tlsCode(error), reason: `the TLS handshake failed: ${describeError(error)}` });
    });
    const failed = (error: NodeJS.ErrnoException): void =>
      done({ ok: false, error: listenError(local, error) });
    server.once('error', failed);
    this.#servers.add(server);
    server.once('close', () => this.#servers.delete(server));
    server.listen(listenOptions(local), () => {
      server.off('error', failed);
      // When an accept fails (e.g. no descriptors are left), only that connection is lost, and the server keeps running.
      server.on('error', (error) => reject({ code: 'TRANSPORT_TLS_FAILED', reason: describeError(error) }));
      const address = server.address();
      const port = typeof address === 'object' && address !== null ? address.port : local.port;
      const close = (): void => {
        server.close();
        for (const socket of sockets.values()) socket.destroy();
      };
      done({ ok: true, value: { local: { host: local.host, port }, close } });
    });
  }

  dial(remote: Place, handlers: DuplexHandlers, timeoutMs: number, done: Done<SecureStream>): void {
    let isCancelled = false;
    this.#cancels.set(done, () => void (isCancelled = true));
    const begin = (): void => {
      if (!isCancelled) this.#cancels.set(done, this.#dial(remote, handlers, timeoutMs, done));
    };
    // A socket keeps the async context of the call that opened it, and every handler on the connection would see that context.
    withoutAsyncContext(() => this.#dials.add(begin));
  }

  cancelDial(done: Done<SecureStream>): void {
    this.#cancels.get(done)?.();
  }

  #dial(remote: Place, handlers: DuplexHandlers, timeoutMs: number, done: Done<SecureStream>): Stop {
    const { openRelayed } = this;
    const where = `${remote.host}:${remote.port}`;
    const connect: Attempt<TLSSocket, Error> = (end) =>
      connectFirst({ host: remote.host, open: (address) => this.#connect(address, remote) }, end);
    const direct: Attempt<SecureStream, ClusterError> = (end) =>
      this.#secure({ where, timeoutMs, handlers, relay: undefined }, connect, end);
    const relayed =
      (open: NonNullable<typeof openRelayed>) =>
      (relay: Relay): Attempt<SecureStream, ClusterError> => {
        const plan = {
          where: `${relay.to} via ${relay.through}`,
          timeoutMs,
          handlers,
          relay: relay.through,
        };
        return (end) =>
          this.#secure(
            plan,
            this.#relayed(() => open(relay)),
            end,
          );
      };
    return dialPlace(remote, { direct, relayed: openRelayed && relayed(openRelayed) }, systemClock, done);
  }

  #relayed(open: () => Duplex): Attempt<TLSSocket, Error> {
    return (end) => {
      const socket = open();
      // Without this listener, a failure of the relayed stream would go unnoticed.
      socket.once('error', (error) => end({ ok: false, error }));
      end({ ok: true, value: connectSecurely(this.#setup.context, { socket }) });
      return () => socket.destroy();
    };
  }

  /**
   * Completes the TLS handshake of a dialled connection.
   * @param connect opens the socket.
   */
  #secure(
    { where, timeoutMs, handlers, relay }: DialPlan,
    connect: Attempt<TLSSocket, Error>,
    done: Done<SecureStream>,
  ): Stop {
    let socket: TLSSocket | null = null;
    let stopConnecting: Stop | null = null;
    let finished = false;
    const finish = (run: () => void): void => {
      if (finished) return;
      finished = true;
      timer.cancel();
      socket?.off('error', failed).off('close', closed);
      run();
    };
    const abandon = (): void => {
      stopConnecting?.();
      socket?.on('error', () => undefined).destroy();
    };
    const fail = (code: string, reason: string, cause?: unknown): void =>
      finish(() => {
        abandon();
        done({ ok: false, error: dialError(code, `${where} ${reason}.`, cause) });
      });
    const failed = (error: NodeJS.ErrnoException): void => {
      const code = error.code?.startsWith('ERR_SSL') === true ? tlsCode(error) : 'TRANSPORT_CONNECT_FAILED';
      fail(code, `cannot be reached (${describeError(error)})`, error);
    };
    const closed = (): void =>
      fail('TRANSPORT_CONNECT_FAILED', 'closed the connection during the TLS handshake');
    const timer = new StallMeter(systemClock).setTimer(timeoutMs, () =>
      fail('TRANSPORT_CONNECT_FAILED', `did not answer within ${formatDuration(timeoutMs)}`),
    );
    try {
      stopConnecting = connect((outcome) => {
        if (!outcome.ok) return failed(outcome.error);
        socket = outcome.value;
        socket.once('error', failed);
        socket.once('close', closed);
        socket.once('secureConnect', () =>
          finish(() => done({ ok: true, value: this.#opened(outcome.value, handlers, relay) })),
        );
      });
    } catch (error) {
      failed(error as Error);
    }
    return () => finish(abandon);
  }

  #connect(address: string, { host, port }: Address): TLSSocket {
    const socket = connectSecurely(this.#setup.context, {
      host: address,
      port,
      // For servers that choose their certificate by name. An IP address is not allowed here (RFC 6066).
      ...(isIP(host) === 0 ? { servername: host } : {}),
    });
    return socket.setNoDelay(true);
  }
}

interface DialPlan {
  /** The target, for error messages. */
  readonly where: string;
  readonly timeoutMs: number;
  readonly handlers: DuplexHandlers;
  readonly relay: string | undefined;
}

/** The error of Node's own handshake timeout, which would also count the stalls of this process. */
const timedOut = (): Error =>
  Object.assign(new Error('TLS handshake timeout'), { code: 'ERR_TLS_HANDSHAKE_TIMEOUT' });

const remoteOf = (socket: Socket): string => `${socket.remoteAddress ?? ''} ${socket.remotePort ?? 0}`;

const noHandlers: DuplexHandlers = {
  onData: () => undefined,
  onEnd: () => undefined,
  onClose: () => undefined,
};

/** One TLS connection, dialled or accepted. */
class TlsStream implements SecureStream {
  readonly certified: Certified;
  readonly remote: Address;
  handlers: DuplexHandlers;
  readonly relay: string | undefined;
  onRevoked: ((refusal: Refusal) => void) | undefined;
  handshakeMs: number | undefined;
  readonly #socket: TLSSocket;
  readonly #certificate: X509Certificate | undefined;
  /** Until it gets a buffer of its own. */
  #readsLeft: number = lendAfter.reads;
  #lendsReads = false;

  constructor(
    socket: TLSSocket,
    certificate: X509Certificate | undefined,
    certified: Certified,
    handlers: DuplexHandlers,
    relay: string | undefined,
  ) {
    this.#socket = socket;
    this.#certificate = certificate;
    this.certified = certified;
    this.handlers = handlers;
    this.relay = relay;
    this.remote = { host: socket.remoteAddress ?? '', port: socket.remotePort ?? 0 };
    let failure: ClusterError | null = null;
    const handle = withTimeSlices(socket, (bytes) => this.handlers.onData(bytes));
    socket.on('data', (chunk: Uint8Array) => {
      // From Node 26.10 on, socket reads share their memory.
      if (chunk.length < chunk.buffer.byteLength) markShared(chunk.buffer);
      // As a plain array: methods of Buffer differ from it in what they copy.
      handle(new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.length));
      // Only a TCP socket can read into a given buffer, and not a stream through a relay.
      if (this.#readsLeft === 0 || relay !== undefined || socket.readableLength > 0) return;
      this.#readsLeft = chunk.length >= lendAfter.bytes ? 0 : this.#readsLeft - 1;
      if (this.#readsLeft === 0) this.#lendsReads = reuseReadBuffer(socket, handle);
    });
    socket.on('end', () => this.handlers.onEnd());
    socket.on('drain', () => this.handlers.onDrain?.());
    socket.on('error', (error) => {
      failure ??= dialError('TRANSPORT_CONNECTION_LOST', `${describeError(error)}.`, error);
    });
    socket.on('close', () => this.handlers.onClose(failure));
  }

  /** Ends the stream unless one of these CAs has certified its peer. */
  revokeIfUntrusted(authorities: readonly X509Certificate[]): void {
    if (this.#certificate !== undefined && isCertified(this.#certificate, authorities)) return;
    this.revoke(revoked('the CA of the peer is no longer trusted'));
  }

  /** Ends the stream, and tells the peer why. */
  revoke(refusal: Refusal): void {
    if (this.onRevoked === undefined) this.#socket.destroy(new Error(refusal.reason));
    else this.onRevoked(refusal);
  }

  get lendsReads(): boolean {
    return this.#lendsReads;
  }

  get certificate(): string | undefined {
    return this.#certificate?.fingerprint256;
  }

  get unsentBytes(): number {
    return this.#socket.writableLength;
  }

  write(bytes: Uint8Array): boolean {
    // Node returns false from 16 KiB on, which would cause a pause after every block.
    return this.#socket.write(bytes) || this.#socket.writableLength < pauseBytes;
  }

  end(): void {
    this.#socket.end();
  }

  destroy(): void {
    this.#socket.destroy();
  }
}

const revoked = (reason: string): Refusal => ({ code: 'TRANSPORT_CERTIFICATE_REVOKED', reason });

/** @param names as for `revoke` of the transport. */
function revocationOf(
  { certified, certificate = '' }: Pick<SecureStream, 'certified' | 'certificate'>,
  names: ReadonlySet<string>,
): Refusal | null {
  const { identity } = certified;
  if (identity === null) return null;
  const known = [
    `${identity.role}/${identity.id}`,
    `certificate/${certificate.replaceAll(':', '').toLowerCase()}`,
  ];
  const name = known.find((one) => names.has(one));
  return name === undefined ? null : revoked(`the cluster has revoked ${name}`);
}

/** The identity of the peer, if its chain is valid. */
function certify(socket: TLSSocket, certificate: X509Certificate | undefined): Certified {
  if (socket.isSessionReused()) {
    return refused('TRANSPORT_CERTIFICATE_MISSING', 'a resumed TLS session presents no certificate');
  }
  if (certificate === undefined)
    return refused('TRANSPORT_CERTIFICATE_MISSING', 'the peer presented no certificate');
  if (!socket.authorized) {
    const why = String(socket.authorizationError);
    return refused(chainCode(why), `the certificate of the peer was not accepted (${why})`);
  }
  const { uris, dnsNames } = sansOf(certificate);
  const identity = identityOf(uris, dnsNames);
  return isRefusal(identity) ? { identity: null, refusal: identity } : { identity, refusal: null };
}

const refused = (code: string, reason: string): Certified => ({ identity: null, refusal: { code, reason } });

/** The error code for OpenSSL's name of a chain verification error. */
function chainCode(why: string): string {
  if (why.includes('CERT_HAS_EXPIRED')) return 'TRANSPORT_CERTIFICATE_EXPIRED';
  return why.includes('CERT_NOT_YET_VALID')
    ? 'TRANSPORT_CERTIFICATE_NOT_YET_VALID'
    : 'TRANSPORT_CERTIFICATE_UNTRUSTED';
}

function tlsCode(error: NodeJS.ErrnoException): string {
  if (error.code === 'ERR_TLS_HANDSHAKE_TIMEOUT') return 'TRANSPORT_HANDSHAKE_TIMEOUT';
  if (error.code === 'ECONNRESET') return 'TRANSPORT_HANDSHAKE_CLOSED';
  return 'TRANSPORT_TLS_FAILED';
}

const dialError = (code: string, message: string, cause?: unknown): ClusterError =>
  new ClusterError({
    code,
    fault: 'environment',
    message,
    advice: 'Check that the peer is running and that its address is correct.',
    cause,
  });

function listenError({ host, port }: Address, error: NodeJS.ErrnoException): ClusterError {
  const where = `${host}:${port}`;
  const inUse = error.code === 'EADDRINUSE';
  return new ClusterError({
    code: inUse ? 'TRANSPORT_PORT_IN_USE' : 'TRANSPORT_BIND_FAILED',
    fault: 'environment',
    message: inUse
      ? `The address ${where} is in use.`
      : `Cannot listen on ${where}: ${describeError(error)}.`,
    advice: inUse
      ? 'Stop the process that uses the port, or choose another port (0 picks a free one).'
      : 'Choose an address of this host, and a port that this user may bind.',
    cause: error,
  });
}
