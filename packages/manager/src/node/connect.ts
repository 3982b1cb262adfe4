/** The client on Node. It connects with a certificate of role `client`, and opens no listening socket. */
import { randomInt } from 'node:crypto';
import { type Address, type ClusterError, type Logger, MetricsRegistry, silentLogger } from '@cluster/core';
import { systemClock } from '@cluster/core/node';
import { startTransport } from '@cluster/transport/node';
import { MemberDirectory } from '../membership/directory.ts';
import { messengerComponent } from '../messaging/transport-adapter.ts';
import { followAddresses } from '../membership/announce-addresses.ts';
import { codecHashes } from '../open-node.ts';
import { calls } from '../arguments.ts';
import { PortableClient } from '../client/client.ts';
import { parseAddress } from '../config.ts';
import { Deadline } from '../deadline.ts';
import { asClusterError, managerError } from '../errors.ts';
import { checkParts } from './given-parts.ts';
import { CertificateRenewal } from './renewal.ts';
import { hasFiles, identityIn, type LoadedTls, loadTls, type TlsInput } from './tls.ts';

/** What a client needs to reach the cluster. */
export interface ConnectOptions {
  readonly clusterName: string;
  /** CA, client certificate and key, as PEM text or paths of PEM files. */
  readonly tls: TlsInput;
  /** The nodes to connect to, with their transport addresses (`host:port` or `{ host, port }`). */
  readonly nodes: readonly { readonly nodeId: string; readonly address: string | Address }[];
  /** Timeout of the initial connection. Default 5,000 ms. */
  readonly connectTimeoutMs?: number;
  /** Default timeout of a query. Default 10,000 ms. */
  readonly queryTimeoutMs?: number;
  /** Timeout of one attempt, after which the next node is tried. Default 2,000 ms. */
  readonly attemptTimeoutMs?: number;
  readonly logger?: Logger;
}

/** Delay before the nodes are retried. */
const pauseMs = 200;

/** A client of the cluster: `connect()` with a client certificate. It is not a member and stores no data. */
export class ClusterClient extends PortableClient {
  /**
   * Connects to at least one of the nodes, retrying until `connectTimeoutMs`.
   * @throws ClusterError `MANAGER_CONNECT_FAILED`, `MANAGER_CERTIFICATE_UNREADABLE`, `MANAGER_CERTIFICATE_MISMATCH`, or
   * the error with which all nodes rejected the client.
   */
  static async connect(options: ConnectOptions): Promise<ClusterClient> {
    calls.check('connect', { clusterName: options?.clusterName, nodes: options?.nodes }, options);
    const { clusterName, connectTimeoutMs = 5000, logger = silentLogger } = options;
    checkParts('connect', { logger });
    const addresses = new Map(
      options.nodes.map(({ nodeId, address }) => [
        nodeId,
        typeof address === 'string' ? parseAddress(address) : address,
      ]),
    );
    const directory = new MemberDirectory(Object.fromEntries(addresses), true);
    if (addresses.size === 0)
      throw managerError('MANAGER_CONNECT_FAILED', '`nodes` must list at least one node.', {
        retry: 'useless',
      });
    const tls = await loadTls(options.tls);
    const identity = identityIn(tls);
    // With it, this process would take the name of that node, which then ends.
    if (identity?.role === 'node')
      throw managerError(
        'MANAGER_CERTIFICATE_MISMATCH',
        `A client needs a client certificate, but this one belongs to node ${identity.id}.`,
        {
          advice: 'Issue a client certificate: `cluster certs <directory> --clients <name>`.',
          retry: 'useless',
        },
      );
    const registry = new MetricsRegistry();
    const transport = await startTransport(
      {
        nodeId: identity?.id ?? 'client',
        clusterName,
        tls,
        bind: null,
        codecHashes: { manager: codecHashes.manager },
      },
      { directory, logger, metrics: registry },
    );
    const messenger = messengerComponent(transport, registry, {});
    const stopFollowing = followAddresses(transport, directory, systemClock);
    const renewal = new CertificateRenewal({
      what: 'of this client',
      load: () => loadTls(options.tls),
      current: tls,
      areFiles: hasFiles(options.tls),
      clock: systemClock,
      logger,
    });
    renewal.start((renewed) => transport.rehearseAndRotate(renewed));
    const close = async (): Promise<void> => {
      stopFollowing();
      renewal.stop();
      await messenger.close();
    };
    const deadline = new Deadline(systemClock, connectTimeoutMs, undefined);
    for (;;) {
      try {
        const timeoutMs = Math.max(1, deadline.leftMs);
        await Promise.any(directory.nodes.map((id) => messenger.ping(id, { timeoutMs })));
        break;
      } catch (error) {
        const failure = connectFailed(error);
        // The nodes may be starting or briefly overloaded. A rejection is final.
        if (failure.code === 'MANAGER_CONNECT_FAILED' && deadline.leftMs > pauseMs) {
          await deadline.sleep(pauseMs);
          continue;
        }
        await close();
        throw failure;
      }
    }
    const { queryTimeoutMs = 10_000, attemptTimeoutMs = 2000 } = options;
    // Clients with the same list should not all ask the same node first.
    const first = randomInt(addresses.size);
    const client = new ClusterClient({
      clock: systemClock,
      messenger: { ...messenger, close },
      get nodes() {
        const { nodes } = directory;
        return [...nodes.slice(first), ...nodes.slice(0, first)];
      },
      queryTimeoutMs,
      attemptTimeoutMs,
    });
    client.#renewal = renewal;
    return client;
  }

  #renewal: CertificateRenewal<LoadedTls> | null = null;

  /**
   * Rotates the certificate to the given one, or to the current contents of the files. The client also reloads it
   * automatically a few seconds after the files change.
   * @throws ClusterError if the certificate is invalid; the old one stays in use.
   */
  async rotate(tls?: TlsInput): Promise<void> {
    this.assertOpen();
    await this.#renewal?.renew(tls === undefined ? undefined : () => loadTls(tls));
  }
}

function connectFailed(error: unknown): ClusterError {
  const errors = (error instanceof AggregateError ? error.errors : [error]).map((one) => asClusterError(one));
  const [first] = errors;
  // An error that all nodes return is the cause. Refused certificates have a code of their own.
  if (first !== undefined && first.fault === 'peer' && errors.every(({ code }) => code === first.code))
    return first;
  const reasons = errors.map(({ message }) => message).join(' ');
  return managerError('MANAGER_CONNECT_FAILED', `Could not connect to any node. ${reasons}`, {
    cause: first,
  });
}
