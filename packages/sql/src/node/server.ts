/** @packageDocumentation Serves the database to programs in any language, by libSQL's protocol over HTTP. */
import { createHash, randomBytes } from 'node:crypto';
import { createServer, type IncomingMessage, type RequestListener, type ServerResponse } from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import { type AddressInfo, BlockList, isIPv6 } from 'node:net';
import { argumentError, formatAddress, Shares } from '@cluster/core';
import { readTextFile } from '@cluster/core/node';
import type * as z from 'zod';
import { calls } from '../arguments.ts';
import { Connection, type ConnectionOptions, type SqlCluster } from './clients/connection.ts';
import { cursorRequest, errorOf, HranaStream, pipelineRequest } from './clients/hrana.ts';

export type { ConnectionOptions, SqlCluster } from './clients/connection.ts';

/** Where the server listens, and for whom. */
export interface ServeSqlOptions extends ConnectionOptions {
  /** `host:port`; port 0 takes a free one. Default `127.0.0.1:8080`. An address that other machines reach needs `tls` and `token`. */
  readonly bind?: string;
  /** What clients send as `authToken`. They may do everything with the data, and without any token so may every program of this machine. */
  readonly token?: string;
  /** Further tokens, by the names of their clients, as in `{ report: 'a secret' }`. What each may do says `clients` of the manager. */
  readonly tokens?: Readonly<Record<string, string>>;
  /** A certificate that the clients trust, and its key: PEM text, or paths of PEM files. */
  readonly tls?: { readonly cert: string; readonly key: string };
}

/** A running server. */
export interface SqlServer {
  /** What clients give as `url`. */
  readonly url: string;
  /** Rolls back what is open, and closes all connections. */
  close(): Promise<void>;
}

/** How long a stream with a transaction may wait for its next request, and one with other things that it remembers. */
const idleMaxMs = { transaction: 10_000, other: 600_000 };
/** Continues a stream that has nothing to remember. Programs keep such connections for long, and it would be no use to end them. */
const fresh = 'fresh';
const streamsMax = 10_000;
/** Characters in the texts that all streams store. */
const storedMax = 64 * 1024 * 1024;
const bodyBytesMax = 64 * 1024 * 1024;

const local = new BlockList();
local.addSubnet('127.0.0.0', 8, 'ipv4');
local.addAddress('::1', 'ipv6');

/**
 * Serves the database of a running manager. Call it at as many nodes as you like, and stop it before the manager.
 * @throws ClusterError `SQL_ARGUMENT_INVALID`, or an Error of Node if the address cannot be used
 */
export async function serveSql(manager: SqlCluster, options: ServeSqlOptions = {}): Promise<SqlServer> {
  calls.check('serveSql', { manager }, options);
  const { bind = '127.0.0.1:8080', tls } = options;
  const tokens = tokensOf(options);
  const { host, port } = checkedAddress(bind, tokens.size > 0 && tls !== undefined);
  const streams = new Streams(manager, options);
  const listener: RequestListener = (request, response) => void answer(streams, tokens, request, response);
  const server =
    tls === undefined
      ? createServer(listener)
      : createSecureServer({ cert: await pemOf(tls.cert), key: await pemOf(tls.key) }, listener);
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject);
    server.listen(port, host, resolve);
  });
  const { port: bound } = server.address() as AddressInfo;
  return {
    url: `${tls === undefined ? 'http' : 'https'}://${formatAddress({ host, port: bound })}`,
    close: async () => {
      const closed = new Promise((resolve) => server.close(resolve));
      server.closeAllConnections();
      await streams.close();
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
    'other machines would reach the database at this address without a certificate and a token',
    bind,
    'Give `tls` and `token`, or an address of this machine alone, such as 127.0.0.1:8080.',
  );
}

const pemOf = (given: string): Promise<string> | string =>
  given.includes('-----BEGIN ') ? given : readTextFile(given);

const hashOf = (text: string): string => createHash('sha256').update(text).digest('hex');

/** The name of the client with each token, by the hash of what it sends, so that the time of a look-up tells nothing. Null: it may do everything. */
type Tokens = ReadonlyMap<string, string | null>;

/** @throws ClusterError `SQL_ARGUMENT_INVALID` */
function tokensOf({ token, tokens = {} }: ServeSqlOptions): Tokens {
  const named: [string, string | null][] = Object.entries(tokens).map(([name, secret]) => [secret, name]);
  if (token !== undefined) named.push([token, null]);
  const hashes = new Map(named.map(([secret, name]) => [hashOf(`Bearer ${secret}`), name]));
  if (hashes.size === named.length) return hashes;
  throw argumentError('SQL_ARGUMENT_INVALID', 'two clients of serveSql() have the same token', undefined);
}

/** The streams that wait for their next request, by the secret that it has to bring. */
class Streams {
  readonly #cluster: SqlCluster;
  readonly #options: ConnectionOptions;
  readonly #shares = new Shares(streamsMax);
  readonly #stored = new Shares(storedMax);
  readonly #idle = new Map<string, { readonly stream: HranaStream; readonly timer: NodeJS.Timeout }>();

  constructor(cluster: SqlCluster, options: ConnectionOptions) {
    this.#cluster = cluster;
    this.#options = options;
  }

  /** Answers a client, which takes its share. */
  serve<T>(client: string, work: () => Promise<T>): Promise<T> {
    return this.#cluster.forClient?.(client, work) ?? work();
  }

  /** @throws Refusal */
  take(baton: string | undefined, client: string | null): HranaStream {
    if (baton === undefined || baton === fresh) {
      if (this.#shares.fits(client ?? ''))
        return new HranaStream(new Connection(this.#cluster, this.#options, client), this.#stored);
      const open = this.#shares.of(client ?? '');
      throw new Refusal(503, 'TOO_MANY_STREAMS', `${open} streams are open, and the rest is for others`);
    }
    const found = this.#idle.get(baton);
    if (found === undefined)
      throw new Refusal(
        400,
        'STREAM_EXPIRED',
        `The stream is over: it was closed, or waited for more than ${idleMaxMs.transaction / 1000} s. A transaction in it was rolled back.`,
      );
    clearTimeout(found.timer);
    this.#remove(baton, found.stream);
    return found.stream;
  }

  #remove(baton: string, { connection }: HranaStream): void {
    this.#idle.delete(baton);
    this.#shares.remove(connection.client ?? '');
  }

  /** @returns the secret for the next request. */
  keep(stream: HranaStream): string {
    if (stream.isFresh) return fresh;
    const baton = randomBytes(24).toString('base64url');
    const timer = setTimeout(
      () => {
        this.#remove(baton, stream);
        void stream.close();
      },
      stream.connection.isAutocommit ? idleMaxMs.other : idleMaxMs.transaction,
    );
    this.#shares.add(stream.connection.client ?? '');
    this.#idle.set(baton, { stream, timer: timer.unref() });
    return baton;
  }

  async close(): Promise<void> {
    const open = [...this.#idle.values()];
    this.#idle.clear();
    for (const { timer } of open) clearTimeout(timer);
    await Promise.all(open.map(({ stream }) => stream.close()));
  }
}

/** A request that gets an answer of HTTP, and none of the protocol. */
class Refusal extends Error {
  readonly status: number;
  readonly code: string;

  constructor(status: number, code: string, message: string) {
    super(message);
    this.status = status;
    this.code = code;
  }
}

async function answer(
  streams: Streams,
  tokens: Tokens,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const send = (status: number, lines: readonly object[]): void => {
    response.writeHead(status, { 'content-type': 'application/json' });
    response.end(lines.map((line) => JSON.stringify(line)).join('\n'));
  };
  try {
    send(200, await answerOf(streams, tokens, request));
  } catch (error) {
    if (!(error instanceof Refusal)) return send(500, [errorOf(error)]);
    // The rest of a body that is too long is not read.
    if (!request.complete) response.setHeader('connection', 'close');
    send(error.status, [{ message: error.message, code: error.code }]);
  }
}

async function answerOf(
  streams: Streams,
  tokens: Tokens,
  request: IncomingMessage,
): Promise<readonly object[]> {
  const route = `${request.method} ${request.url?.replace(/[/?]*$/, '')}`;
  // A client asks whether the server knows a version.
  if (route === 'GET /v2' || route === 'GET /v3') return [{}];
  const client = clientOf(request, tokens);
  return client === null
    ? answerRoute(streams, client, route, request)
    : streams.serve(client, () => answerRoute(streams, client, route, request));
}

async function answerRoute(
  streams: Streams,
  client: string | null,
  route: string,
  request: IncomingMessage,
): Promise<readonly object[]> {
  switch (route) {
    case 'POST /v2/pipeline':
    case 'POST /v3/pipeline': {
      const { baton, requests } = await bodyOf(request, pipelineRequest);
      const stream = streams.take(baton, client);
      const results: object[] = [];
      for (const one of requests) results.push(await stream.answer(one));
      const isOver = requests.some(({ type }) => type === 'close');
      // Further requests may have followed that one.
      if (isOver) await stream.close();
      return [{ baton: isOver ? null : streams.keep(stream), base_url: null, results }];
    }
    case 'POST /v3/cursor': {
      const { baton, batch } = await bodyOf(request, cursorRequest);
      const stream = streams.take(baton, client);
      const { step_results: results, step_errors: errors } = await stream.runBatch(batch);
      const entries = batch.steps.flatMap((_, step): readonly object[] => {
        const [result, error] = [results[step] ?? null, errors[step] ?? null];
        if (error !== null) return [{ type: 'step_error', step, error }];
        if (result === null) return [];
        const { cols, rows, ...end } = result;
        return [
          { type: 'step_begin', step, cols },
          ...rows.map((row) => ({ type: 'row', row })),
          { type: 'step_end', ...end },
        ];
      });
      return [{ baton: streams.keep(stream), base_url: null }, ...entries];
    }
    default:
      throw new Refusal(404, 'NOT_FOUND', 'This server speaks versions 2 and 3 of Hrana, in JSON.');
  }
}

/** Who sends it; null: a program that may do everything. @throws Refusal */
function clientOf({ headers }: IncomingMessage, tokens: Tokens): string | null {
  if (tokens.size === 0) {
    // Any page in a browser of this machine could send one.
    if (headers.origin === undefined) return null;
    throw new Refusal(403, 'TOKEN_REQUIRED', 'Pages in a browser need a server with a token.');
  }
  const client = tokens.get(hashOf(headers.authorization ?? ''));
  if (client !== undefined) return client;
  throw new Refusal(401, 'TOKEN_WRONG', 'The token is missing or wrong: give it as `authToken`.');
}

/** @throws Refusal */
async function bodyOf<Schema extends z.ZodType>(
  request: IncomingMessage,
  schema: Schema,
): Promise<z.output<Schema>> {
  const pieces: Buffer[] = [];
  let bytes = 0;
  for await (const piece of request as AsyncIterable<Buffer>) {
    bytes += piece.length;
    if (bytes > bodyBytesMax)
      throw new Refusal(413, 'REQUEST_TOO_LARGE', `A request has at most ${bodyBytesMax / 2 ** 20} MiB.`);
    pieces.push(piece);
  }
  let body: unknown;
  try {
    body = JSON.parse(Buffer.concat(pieces).toString());
  } catch {
    throw new Refusal(400, 'REQUEST_INVALID', 'The request is no JSON.');
  }
  const { success, data, error } = schema.safeParse(body);
  if (success) return data;
  const [issue] = error.issues;
  throw new Refusal(400, 'REQUEST_INVALID', `${issue?.path.join('.') ?? ''}: ${issue?.message ?? 'wrong'}`);
}
