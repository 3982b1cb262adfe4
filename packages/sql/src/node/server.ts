/** @packageDocumentation Serves the database to libSQL clients in any language, over HTTP and WebSocket. */
import { createServer, IncomingMessage, type ServerOptions } from 'node:http';
import { createServer as createSecureServer, type Server as SecureServer } from 'node:https';
import type { AddressInfo, Socket } from 'node:net';
import { formatAddress } from '@cluster/core';
import { listenOptions, withoutAsyncContext } from '@cluster/core/node/support';
import { calls } from '../arguments.ts';
import { drainDefaults, serverDefaults } from '../defaults.ts';
import { hostOf, type SqlCluster } from './clients/cluster.ts';
import type { ConnectionOptions } from './clients/connection.ts';
import { HttpRequests } from './server/http-requests.ts';
import { Routes } from './server/http-routes.ts';
import { type KeyPair, ServerCertificate } from './server/certificate.ts';
import { ServerLimits, stallMs } from './server/limits.ts';
import { checkedAddress } from './server/option-checks.ts';
import { drain } from './server/shutdown.ts';
import { Streams } from './server/streams.ts';
import { Tokens } from './server/tokens.ts';
import { WebSockets } from './server/websocket.ts';

export type { SqlCluster } from './clients/cluster.ts';
export type { ConnectionOptions } from './clients/connection.ts';

/** The address of the server, and how clients authenticate. */
export interface ServeSqlOptions extends ConnectionOptions {
  /**
   * Binds a float parameter without a fraction as INTEGER. `@libsql/client` sends every number as a float, so a TEXT column
   * then stores `4711` instead of `4711.0`. Give all servers the same value. Default false, as in libSQL.
   */
  readonly integralFloatsAsIntegers?: boolean | undefined;
  /**
   * Reports a constraint violation with its extended code, such as `SQLITE_CONSTRAINT_UNIQUE`, instead of `SQLITE_CONSTRAINT`. Payload
   * needs that to recognise a duplicate. Give all servers the same value. Default false.
   */
  readonly extendedErrorCodes?: boolean | undefined;
  /** `host:port`; port 0 picks a free one. Default `127.0.0.1:8080`. A non-loopback address needs `tls` and a token. */
  readonly bind?: string | undefined;
  /** The `authToken` of clients with all permissions. The server needs this, `tokens` or `allowAnonymous`. */
  readonly token?: string | undefined;
  /** Serves without any token, on a loopback address only. Every user of this machine can then read and write the database. */
  readonly allowAnonymous?: boolean | undefined;
  /** Further tokens by client name, as in `{ report: 'a secret' }`. The manager's `clients` setting defines their permissions. */
  readonly tokens?: Readonly<Record<string, string>> | undefined;
  /**
   * Names from `tokens`, for migration tools. All streams of such a token share `foreign_keys` and `legacy_alter_table` as one SQLite
   * connection does: per database, on every node, and without expiry. Give all servers the same value. Default: none.
   */
  readonly sharedPragmas?: readonly string[] | undefined;
  /** A certificate that the clients trust, and its key: PEM strings, or paths of PEM files, which are reloaded when they change. */
  readonly tls?: { readonly cert: string; readonly key: string } | undefined;
  /** Maximum number of connections. Default: 4096, or three quarters of the process's file descriptors if that is less. */
  readonly connectionsMax?: number | undefined;
  /**
   * How long an idle HTTP connection stays open, in milliseconds. It must exceed the idle timeout of a load balancer in front. Default
   * 75,000.
   */
  readonly idleTimeoutMs?: number | undefined;
  /**
   * Set it behind a load balancer, so that `drain()` rejects no HTTP request. The server then keeps serving for so many milliseconds, in
   * which the load balancer notices that the node is not ready; 0 is enough for one without health checks. Next it stops listening, and
   * ends each connection with its next response. Open transactions continue through other nodes. Default: none, and `drain()` responds with
   * HTTP 503.
   */
  readonly drainDelayMs?: number | undefined;
}

/** A running server. */
export interface SqlServer {
  /** The `url` for clients. */
  readonly url: string;
  /**
   * Closes gracefully; call it before `manager.leave()`. New requests fail with HTTP 503 (but see `drainDelayMs`), or with `SQLITE_BUSY`
   * over WebSocket. Requests in flight and open transactions get `timeoutMs` (default 10,000) to finish. A call of `close()` ends the wait.
   */
  drain(options?: { readonly timeoutMs?: number | undefined }): Promise<void>;
  /** Rolls back open transactions, and closes all connections. */
  close(): Promise<void>;
}

/** Connections that the system queues during a burst. Beyond that, clients retry after a second. */
const backlog = 4096;

/**
 * Ignores an offer of any protocol but WebSocket, such as `h2c` (RFC 9110, 7.8). Node would hand every such request to the `upgrade`
 * listener.
 */
class HttpRequest extends IncomingMessage {
  declare private isUpgradeOffered: boolean;

  get upgrade(): boolean {
    return this.isUpgradeOffered && this.headers.upgrade?.toLowerCase() === 'websocket';
  }

  set upgrade(isOffered: boolean) {
    this.isUpgradeOffered = isOffered;
  }
}

const httpOptions: ServerOptions = {
  IncomingMessage: HttpRequest,
  keepAlive: true,
  keepAliveInitialDelay: 30_000,
};

/**
 * Serves the database of a running manager. Run it on any number of nodes, and drain or close it before the manager stops.
 * @throws ClusterError `SQL_ARGUMENT_INVALID`, or Node's error if the address cannot be used
 */
export async function serveSql(manager: SqlCluster, options: ServeSqlOptions = {}): Promise<SqlServer> {
  calls.check('serveSql', { manager }, options);
  const { bind = serverDefaults.bind, tls } = options;
  const tokens = new Tokens(options);
  const { host, port } = checkedAddress(bind, tokens.areRequired && tls !== undefined);
  tokens.checkAccess();
  const certificate = tls && (await ServerCertificate.load(tls));
  const server =
    certificate === undefined
      ? createServer(httpOptions)
      : createSecureServer({ ...certificate.current, ...httpOptions, handshakeTimeout: stallMs });
  server.keepAliveTimeout = options.idleTimeoutMs ?? serverDefaults.idleTimeoutMs;
  const limits = new ServerLimits(server, options.connectionsMax);
  const streams = new Streams(manager, options);
  const routes = new Routes(manager, streams, limits.responses);
  const requests = new HttpRequests({ routes, streams, limits, tokens });
  const sockets = new WebSockets({ streams, limits, tokens });
  server.on('request', (request, response) => requests.take(request, response));
  server.setTimeout(stallMs, (socket: Socket) => requests.stalled(socket));
  server.on('upgrade', (request: IncomingMessage, socket, head) => {
    socket.on('error', () => socket.destroy());
    sockets.upgrade(request, head).catch(() => socket.destroy());
  });
  await new Promise<void>((resolve, reject) => {
    // The listener stays: a later failure to accept a connection must not end the node.
    server.on('error', reject);
    withoutAsyncContext(() => server.listen({ ...listenOptions({ host, port }), backlog }, resolve));
  });
  const { port: bound } = server.address() as AddressInfo;
  const { logger, metrics } = hostOf(manager) ?? {};
  const onRenewed = (pair: KeyPair): void => (server as SecureServer).setSecureContext(pair);
  const stopWatching = certificate?.watch({ port: bound, logger, metrics, onRenewed });
  let closing: Promise<void> | null = null;
  const closeAll = async (): Promise<void> => {
    const closed = new Promise((resolve) => server.close(resolve));
    server.closeAllConnections();
    limits.connections.closeAnonymous();
    stopWatching?.();
    routes.close();
    await Promise.all([sockets.close(), streams.close()]);
    await closed;
  };
  const close = (): Promise<void> => (closing ??= closeAll());
  const parts = { server, requests, sockets, streams, isClosed: () => closing !== null };
  return {
    url: `${tls === undefined ? 'http' : 'https'}://${formatAddress({ host, port: bound })}`,
    drain: async (given = {}) => {
      calls.check('drain', {}, given);
      await drain(parts, options.drainDelayMs, given.timeoutMs ?? drainDefaults.timeoutMs);
      await close();
    },
    close,
  };
}
