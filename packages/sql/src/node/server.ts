/** @packageDocumentation Serves the database to libSQL clients in any language, over HTTP and WebSocket. */
import { createHash } from 'node:crypto';
import { createServer, type IncomingMessage, type RequestListener, type ServerResponse } from 'node:http';
import { createServer as createSecureServer, type Server as SecureServer } from 'node:https';
import { type AddressInfo, BlockList, isIPv6 } from 'node:net';
import { createSecureContext } from 'node:tls';
import { pipeline } from 'node:stream/promises';
import { argumentError, formatAddress } from '@cluster/core';
import { readTextFile } from '@cluster/core/node';
import { calls } from '../arguments.ts';
import type { SqlCluster } from './clients/cluster.ts';
import type { ConnectionOptions } from './clients/connection.ts';
import { HttpError } from './clients/http-error.ts';
import { checkRoute, failure, type Response, Routes } from './clients/http-routes.ts';
import { jsonOf } from './clients/response-limit.ts';
import { Streams } from './clients/streams.ts';
import { WebSockets } from './clients/websocket.ts';

export type { SqlCluster } from './clients/cluster.ts';
export type { ConnectionOptions } from './clients/connection.ts';

/** The address of the server, and how clients authenticate. */
export interface ServeSqlOptions extends ConnectionOptions {
  /** `host:port`; port 0 picks a free one. Default `127.0.0.1:8080`. A non-loopback address needs `tls` and a token. */
  readonly bind?: string;
  /** The `authToken` of clients with all permissions. Without any token, every local process has them. */
  readonly token?: string;
  /** Further tokens by client name, as in `{ report: 'a secret' }`. The manager's `clients` setting defines their permissions. */
  readonly tokens?: Readonly<Record<string, string>>;
  /** A certificate that the clients trust, and its key: PEM strings, or paths of PEM files, which are reloaded when they change. */
  readonly tls?: { readonly cert: string; readonly key: string };
}

/** A running server. */
export interface SqlServer {
  /** The `url` for clients. */
  readonly url: string;
  /** Rolls back open transactions, and closes all connections. */
  close(): Promise<void>;
}

const reloadMs = 5000;
const bodyBytesMax = 64 * 1024 * 1024;
/** A streamed response is written in chunks of this many characters. */
const chunkLength = 64 * 1024;

const local = new BlockList();
local.addSubnet('127.0.0.0', 8, 'ipv4');
local.addAddress('::1', 'ipv6');

/**
 * Serves the database of a running manager. Run it on any number of nodes, and close it before the manager stops.
 * @throws ClusterError `SQL_ARGUMENT_INVALID`, or Node's error if the address cannot be used
 */
export async function serveSql(manager: SqlCluster, options: ServeSqlOptions = {}): Promise<SqlServer> {
  calls.check('serveSql', { manager }, options);
  const { bind = '127.0.0.1:8080', tls } = options;
  const tokens = tokensOf(options);
  const { host, port } = checkedAddress(bind, tokens.size > 0 && tls !== undefined);
  const streams = new Streams(manager, options);
  const routes = new Routes(manager, streams);
  const sockets = new WebSockets(streams, bodyBytesMax);
  const listener: RequestListener = (request, response) => void answer(routes, tokens, request, response);
  const server = tls === undefined ? createServer(listener) : await secureServer(tls, listener);
  server.on('upgrade', (request: IncomingMessage, socket, head) => {
    socket.on('error', () => socket.destroy());
    const authenticate = (token: string | undefined): string | null =>
      clientOf(request, tokens, `Bearer ${token ?? ''}`);
    sockets.upgrade(request, socket, head, authenticate).catch(() => socket.destroy());
  });
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject);
    server.listen({ port, host, exclusive: true }, resolve);
  });
  const { port: bound } = server.address() as AddressInfo;
  return {
    url: `${tls === undefined ? 'http' : 'https'}://${formatAddress({ host, port: bound })}`,
    close: async () => {
      const closed = new Promise((resolve) => server.close(resolve));
      server.closeAllConnections();
      routes.close();
      await Promise.all([sockets.close(), streams.close()]);
      await closed;
    },
  };
}

/**
 * @param isSafe whether the server has a certificate and a token.
 * @throws ClusterError `SQL_ARGUMENT_INVALID`
 */
export function checkedAddress(
  bind: string,
  isSafe: boolean,
): { readonly host: string; readonly port: number } {
  const [, six, other, port] = /^(?:\[([^\]]+)\]|([^:]+)):(\d{1,5})$/.exec(bind) ?? [];
  const host = six ?? other;
  if (host === undefined || Number(port) > 65_535)
    throw argumentError('SQL_ARGUMENT_INVALID', 'serveSql(options.bind) must be `host:port`', bind);
  const isLocal = host === 'localhost' || local.check(host, isIPv6(host) ? 'ipv6' : 'ipv4');
  if (isLocal || isSafe) return { host, port: Number(port) };
  throw argumentError(
    'SQL_ARGUMENT_INVALID',
    'a non-loopback address would expose the database without a certificate and a token',
    bind,
    'Pass `tls` and `token`, or bind to a loopback address such as 127.0.0.1:8080.',
  );
}

async function secureServer(
  { cert, key }: NonNullable<ServeSqlOptions['tls']>,
  listener: RequestListener,
): Promise<SecureServer> {
  const load = async (): Promise<{ readonly cert: string; readonly key: string }> => ({
    cert: await pemOf(cert),
    key: await pemOf(key),
  });
  let current = await load();
  const server = createSecureServer(current, listener);
  const reload = async (): Promise<void> => {
    const next = await load();
    if (next.cert === current.cert && next.key === current.key) return;
    // It throws while only one of the two files has been replaced, and the old pair stays in use.
    createSecureContext(next);
    server.setSecureContext((current = next));
  };
  return server.once('listening', () => {
    const timer = setInterval(() => void reload().catch(() => undefined), reloadMs).unref();
    server.once('close', () => clearInterval(timer));
  });
}

const pemOf = (given: string): Promise<string> | string =>
  given.includes('-----BEGIN ') ? given : readTextFile(given);

const hashOf = (text: string): string => createHash('sha256').update(text).digest('hex');

/** Client names by the hash of their Authorization header, so that the lookup time reveals nothing. Null: all permissions. */
type Tokens = ReadonlyMap<string, string | null>;

/** @throws ClusterError `SQL_ARGUMENT_INVALID` */
function tokensOf({ token, tokens = {} }: ServeSqlOptions): Tokens {
  const named: [string, string | null][] = Object.entries(tokens).map(([name, secret]) => [secret, name]);
  if (token !== undefined) named.push([token, null]);
  const hashes = new Map(named.map(([secret, name]) => [hashOf(`Bearer ${secret}`), name]));
  if (hashes.size === named.length) return hashes;
  throw argumentError('SQL_ARGUMENT_INVALID', 'two clients of serveSql() have the same token', undefined);
}

async function answer(
  routes: Routes,
  tokens: Tokens,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const { status, body } = await responseTo(routes, tokens, request)
    .then(encoded)
    .catch((error: unknown) => encoded(failure(error)));
  // The rest of an oversized body is not read.
  if (status !== 200 && !request.complete) response.setHeader('connection', 'close');
  response.writeHead(status, { 'content-type': 'application/json' });
  if (typeof body === 'string') return void response.end(body);
  // It fails when the client disconnects, which also ends the query.
  await pipeline(body, response).catch(() => undefined);
}

/** @throws HttpError */
const encoded = ({ status, lines }: Response): { status: number; body: string | AsyncGenerator<string> } => ({
  status,
  body: Array.isArray(lines) && lines.length === 1 ? jsonOf(lines[0] as object) : chunksOf(lines),
});

async function* chunksOf(lines: Response['lines']): AsyncGenerator<string> {
  let [chunk, separator] = ['', ''];
  for await (const line of lines) {
    chunk += separator + JSON.stringify(line);
    separator = '\n';
    if (chunk.length < chunkLength) continue;
    yield chunk;
    chunk = '';
  }
  yield chunk;
}

/** @throws HttpError */
async function responseTo(routes: Routes, tokens: Tokens, request: IncomingMessage): Promise<Response> {
  const { socket } = request;
  const route = `${request.method} ${request.url?.replace(/[/?]*$/, '')}`;
  // A client asks whether the server supports a version.
  if (/^GET \/v[123]$/.test(route)) return { status: 200, lines: [{}] };
  const client = clientOf(request, tokens, request.headers.authorization ?? '');
  checkRoute(route);
  const given = { route, client, body: await bodyOf(request) };
  const response = await routes.answer(given);
  // A client that timed out while it waited for the write lock would otherwise hold that lock now.
  if (!socket.writable) await routes.abandon(given, response);
  return response;
}

/** The name of the client; null: it has all permissions. @throws HttpError */
function clientOf({ headers }: IncomingMessage, tokens: Tokens, authorization: string): string | null {
  if (tokens.size === 0) {
    // Otherwise any web page in a browser on this machine could send requests.
    if (headers.origin === undefined) return null;
    throw new HttpError(403, 'TOKEN_REQUIRED', 'Requests from a browser need a server with a token.');
  }
  const client = tokens.get(hashOf(authorization));
  if (client !== undefined) return client;
  throw new HttpError(401, 'TOKEN_WRONG', 'The token is missing or invalid: pass it as `authToken`.');
}

/** @throws HttpError */
async function bodyOf(request: IncomingMessage): Promise<unknown> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of request as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > bodyBytesMax)
      throw new HttpError(
        413,
        'REQUEST_TOO_LARGE',
        `The request exceeds the limit of ${bodyBytesMax / 2 ** 20} MiB.`,
      );
    chunks.push(chunk);
  }
  try {
    return JSON.parse(Buffer.concat(chunks).toString());
  } catch {
    throw new HttpError(400, 'REQUEST_INVALID', 'The request body is not valid JSON.');
  }
}
