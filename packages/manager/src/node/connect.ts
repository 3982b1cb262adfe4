/** The client on Node. It connects with a certificate of role `client`, and opens no listening socket. */
import { randomInt } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import { parseBalancerConfig } from '@cluster/balancer/support';
import { type AnyLogger, type Address, type ClusterError, MetricsRegistry } from '@cluster/core';
import { systemClock } from '@cluster/core/node';
import { guardedLogger, withCallerFrames, withoutUndefined } from '@cluster/core/support';
import { startTransport } from '@cluster/transport/node';
import { MemberDirectory } from '../network/membership/directory.ts';
import { messengerComponent } from '../network/messaging/transport-adapter.ts';
import { followAddresses } from '../network/membership/announce-addresses.ts';
import { codecHashes } from '../wiring/open-node.ts';
import { calls } from '../network/arguments.ts';
import { PortableClient } from '../client/client.ts';
import { ClusterPin } from '../client/cluster-pin.ts';
import { parseAddress } from '../base/config.ts';
import { Deadline } from '../base/deadline.ts';
import { asClusterError, managerError } from '../base/errors.ts';
import type { BalancerSettings } from '../data/queries/balancer-adapter.ts';
import type { RoutingStrategy } from '../base/types.ts';
import { afterCallback, afterTurn } from './event-loop-turns.ts';
import { discoverNodes } from './discover.ts';
import { classifierOf, type EngineDatabaseOptions } from './engine-database.ts';
import { checkParts } from './given-parts.ts';
import { CertificateRenewal } from './renewal.ts';
import { hasFiles, identityIn, type LoadedTls, loadTls, type TlsInput } from './tls.ts';

/** What a client needs to reach the cluster. */
export interface ConnectOptions {
  readonly clusterName: string;
  /** CA, client certificate and key, as PEM text or paths of PEM files. */
  readonly tls: TlsInput;
  /**
   * Transport addresses of some nodes; the client learns the others from them. A string is `host:port`, where a DNS name stands for all
   * its addresses, or `dns+srv:name`. `{ nodeId, address }` also pins the identity of the node at that address.
   */
  readonly nodes:
    | string
    | readonly (string | { readonly nodeId: string; readonly address: string | Address })[];
  /** Datacenter of this client: reads prefer replicas there. Default: measured latency decides. */
  readonly datacenter?: string | undefined;
  /** Rack of this client, within its datacenter. */
  readonly rack?: string | undefined;
  /** Load balancing strategy for reads. Default `adaptive`. */
  readonly strategy?: RoutingStrategy | undefined;
  /** Further settings of `@cluster/balancer`, such as `ejection` and `hedging`. */
  readonly balancer?: BalancerSettings | undefined;
  /**
   * The `classify` of the nodes' `engineDatabase()`. With it, the client sends each write directly to the leader, and balances every read.
   * Without it, the client learns from a node's rejection which statements write. It applies to the queries of all groups.
   */
  readonly classify?: EngineDatabaseOptions['classify'] | undefined;
  /** Timeout of the initial connection. Default 5,000 ms. */
  readonly connectTimeoutMs?: number | undefined;
  /** Default timeout of a query. Default 10,000 ms. */
  readonly queryTimeoutMs?: number | undefined;
  /** How long a node may be unresponsive before a query is retried on another one. Default 2,000 ms. */
  readonly attemptTimeoutMs?: number | undefined;
  readonly logger?: AnyLogger | undefined;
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
  static async connect(
    options: ConnectOptions,
    ports?: Pick<ConnectOptions, 'logger'>,
  ): Promise<ClusterClient> {
    calls.check('connect', { clusterName: options?.clusterName, nodes: options?.nodes }, options);
    const { clusterName, connectTimeoutMs = 5000 } = options;
    const givenLogger = ports?.logger ?? options.logger;
    checkParts('connect', { logger: givenLogger });
    const logger = guardedLogger(givenLogger);
    const { datacenter, rack, strategy, queryTimeoutMs = 10_000, attemptTimeoutMs = 2000 } = options;
    const given = Object.entries({ datacenter, rack, strategy }).filter(
      ([, value]) => value !== undefined && value !== '',
    );
    const settings: BalancerSettings = {
      ...Object.fromEntries(given),
      ...withoutUndefined(options.balancer),
    };
    parseBalancerConfig(settings);
    const entries = typeof options.nodes === 'string' ? [options.nodes] : options.nodes;
    const seeds = entries.filter((entry) => typeof entry === 'string');
    for (const seed of seeds) if (!seed.startsWith('dns+srv:')) parseAddress(seed.replace(/^dns:/, ''));
    const addresses = entries
      .filter((entry) => typeof entry !== 'string')
      .map(
        ({ nodeId, address }) =>
          [nodeId, typeof address === 'string' ? parseAddress(address) : address] as const,
      );
    const directory = new MemberDirectory(Object.fromEntries(addresses), true);
    if (entries.length === 0)
      throw managerError('MANAGER_CONNECT_FAILED', '`nodes` must list at least one node.', {
        retry: 'useless',
      });
    const tls = await loadTls(options.tls);
    const identity = identityIn(tls);
    // With a node certificate, this process would take over that node's ID, and the node would fail.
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
    const closed = new AbortController();
    setMaxListeners(0, closed.signal);
    const discover = (onFound = directory.configure.bind(directory)): Promise<void> =>
      discoverNodes(seeds, { tls, timeoutMs: attemptTimeoutMs, signal: closed.signal, onFound });
    const rediscover = seeds.length > 0 ? discover : undefined;
    const pin = new ClusterPin({
      clock: systemClock,
      logger,
      messenger,
      directory,
      attemptTimeoutMs,
      rediscover,
    });
    const stopFollowing = followAddresses(
      transport,
      directory,
      systemClock,
      (nodeId) => pin.admit(nodeId),
      rediscover,
    );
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
      closed.abort();
      stopFollowing();
      renewal.stop();
      await messenger.close();
    };
    const deadline = new Deadline(systemClock, connectTimeoutMs, undefined);
    const ping = (ids: readonly string[]): Promise<string>[] =>
      ids.map(async (id) => {
        await messenger.ping(id, { timeoutMs: Math.max(1, deadline.leftMs) });
        await pin.checkRelease(id);
        return id;
      });
    const pingDiscovered = async (): Promise<string> => {
      await deadline.limit(discover(), 'MANAGER_CONNECT_FAILED');
      return Promise.any(ping(directory.nodes));
    };
    let firstNode: string;
    for (;;) {
      try {
        firstNode = await Promise.any([
          ...ping(addresses.map(([id]) => id)),
          ...(seeds.length > 0 ? [pingDiscovered()] : []),
        ]);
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
    // Clients with the same list should not all send their first write or session call to the same node.
    const first = randomInt(directory.nodes.length);
    let rotated = { of: [] as readonly string[], nodes: [] as readonly string[] };
    const client = new ClusterClient({
      clock: systemClock,
      messenger: { ...messenger, request: pin.request, close },
      get nodes() {
        const { nodes } = directory;
        if (nodes !== rotated.of)
          rotated = { of: nodes, nodes: [...nodes.slice(first), ...nodes.slice(0, first)] };
        return rotated.nodes;
      },
      queryTimeoutMs,
      attemptTimeoutMs,
      routing: {
        settings,
        seed: randomInt(2 ** 32),
        logger,
        metrics: registry,
        classifier: options.classify && classifierOf(options.classify),
        scheduling: { afterCallback, afterTurn },
      },
    });
    client.#renewal = renewal;
    withCallerFrames(client, { except: ['assertOpen'] });
    withCallerFrames(client.sessions);
    await client.connected(firstNode, options);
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

const causesOf = (error: unknown): readonly unknown[] =>
  error instanceof AggregateError ? error.errors.flatMap(causesOf) : [error];

function connectFailed(error: unknown): ClusterError {
  const errors = causesOf(error).map((one) => asClusterError(one, 'MANAGER_CONNECT_FAILED'));
  const [first] = errors;
  // An error that all nodes return is the cause. Refused certificates have a code of their own.
  if (first !== undefined && first.fault === 'peer' && errors.every(({ code }) => code === first.code))
    return first;
  const reasons = errors.map(({ message }) => message).join(' ');
  return managerError('MANAGER_CONNECT_FAILED', `Could not connect to any node. ${reasons}`, {
    cause: first,
  });
}
