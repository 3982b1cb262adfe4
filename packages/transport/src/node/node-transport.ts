import type { WallClock } from '@cluster/core';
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

  /** @param tls as the caller gave them, or already parsed. */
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
    const { clock, logger, metrics } = ports;
    this.#watch = new CertificateWatch({ warnMs: certificateWarnMs, clock, wallClock, logger, metrics });
    this.#watch.watch('chain' in tls ? tls : readTls(tls));
  }

  /** When the certificate of this node expires, in ms since 1970. */
  get certificateExpiresAtMs(): number {
    return this.#watch.expiresAtMs;
  }

  /**
   * Replaces certificate, key and authorities for all future connections. A new connection replaces each existing one,
   * and continues its session and streams. Only a peer that none of the new authorities has certified is disconnected
   * at once, and needs another certificate.
   *
   * To change the authority of a cluster, first give both authorities to all nodes, then new certificates. When all
   * connections have been renewed, give only the new authority.
   *
   * @throws ClusterError as `startTransport`; then nothing has changed.
   */
  rotate(tls: TlsCredentials): void {
    const read = inspectCredentials(tls, this.#expected, this.#wallClock);
    this.#streams.rotate(tls);
    this.#watch.watch(read);
    this.renew();
  }

  /** As `rotate`, but first finds out what peers would refuse, by a handshake of the node with itself. */
  async rehearseAndRotate(tls: TlsCredentials): Promise<void> {
    const { chain } = inspectCredentials(tls, this.#expected, this.#wallClock);
    const { server, context } = secureSetupWithServer(tls, chain, this.#handshakeTimeoutMs);
    await selfTestHandshake(server, context, this.#expected.listens);
    this.rotate(tls);
  }

  override async close(): Promise<void> {
    this.#watch.stop();
    await super.close();
  }
}
