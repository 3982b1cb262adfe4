import type { WallClock } from '@cluster/core';
import { guardedLogger } from '@cluster/core/support';
import type { TransportConfig } from '../config.ts';
import type { TransportConfigInput } from '../generated/options.ts';
import type { TransportPorts } from '../ports.ts';
import { Transport } from '../transport.ts';
import { CertificateWatch } from './certificate-watch.ts';
import {
  type Expected,
  inspectCredentials,
  type ReadTls,
  readTls,
  type TlsCredentials,
} from './credentials.ts';
import { selfTestHandshake } from './tls-self-test.ts';
import { secureSetupWithServer } from './secure-context.ts';
import type { TlsStreams } from './tls-streams.ts';

/** A transport over TLS whose certificate can be replaced while it runs. */
export class NodeTransport extends Transport {
  readonly #streams: TlsStreams;
  readonly #wallClock: WallClock;
  readonly #watch: CertificateWatch;
  readonly #expected: Expected;
  readonly #handshakeTimeoutMs: number;

  /** @param tls as the caller gave them, or already parsed. @internal */
  constructor(
    input: TransportConfigInput,
    config: TransportConfig,
    tls: TlsCredentials | ReadTls,
    streams: TlsStreams,
    ports: TransportPorts,
    wallClock: WallClock,
  ) {
    super(input, ports);
    const { nodeId, clusterName, bind, certificateWarnMs, handshakeTimeoutMs } = config;
    this.#handshakeTimeoutMs = handshakeTimeoutMs;
    this.#expected = { nodeId, clusterName, listens: bind !== null };
    this.#streams = streams;
    this.#wallClock = wallClock;
    const { clock, metrics } = ports;
    const logger = guardedLogger(ports.logger);
    this.#watch = new CertificateWatch({ warnMs: certificateWarnMs, clock, wallClock, logger, metrics });
    this.#watch.watch('chain' in tls ? tls : readTls(tls));
  }

  /** When the certificate of this node expires, in ms since 1970. */
  get certificateExpiresAtMs(): number {
    return this.#watch.expiresAtMs;
  }

  /**
   * Replaces the certificate, key and trusted CAs without downtime. Each peer that can be dialled gets a new connection, which continues
   * its session and streams. A peer whose CA is no longer trusted is disconnected immediately.
   *
   * To rotate the CA of a cluster, first trust both CAs on all nodes, then install new certificates, and finally remove the old CA.
   *
   * @throws ClusterError as `startTransport`; nothing has changed in that case.
   */
  rotate(tls: TlsCredentials): void {
    const read = inspectCredentials(tls, this.#expected, this.#wallClock);
    this.#streams.rotate(tls);
    this.#watch.watch(read);
    this.renew();
  }

  /** Like `rotate`, but first tests the credentials with an in-memory TLS handshake. */
  async rehearseAndRotate(tls: TlsCredentials): Promise<void> {
    const { chain } = inspectCredentials(tls, this.#expected, this.#wallClock);
    const { server, context } = secureSetupWithServer(tls, chain, this.#handshakeTimeoutMs);
    await selfTestHandshake(server, context, this.#expected.listens);
    this.rotate(tls);
  }

  override async stop(): Promise<void> {
    this.#watch.stop();
    await super.stop();
  }
}
