/** The HTTP endpoints of Hrana, and the forwarding of a request to the node that keeps its stream. */
import { ClusterError } from '@cluster/core';
import * as z from 'zod';
import type { SqlCluster } from './cluster.ts';
import { batchRequest, cursorRequest, errorOf, executeRequest, pipelineRequest } from './hrana.ts';
import { HttpError } from './http-error.ts';
import { jsonOf, ResponseLimit, responseBytesMax, responseTooLarge } from './response-limit.ts';
import { expired, ownerOf, type Streams } from './streams.ts';

/** A request of an authenticated client. */
const request = z.object({ route: z.string(), client: z.string().nullable(), body: z.unknown() });
export type Request = z.output<typeof request>;

export interface Response {
  readonly status: number;
  /** The body: one JSON value per line. */
  readonly lines: Iterable<object> | AsyncIterable<object>;
}

const routes = /^POST \/(?:v1\/(?:execute|batch)|v[23]\/pipeline|v3\/cursor)$/;
/** A migration may take hours. A forwarded request fails earlier if its node does. */
const forwardTimeoutMs = 24 * 3_600_000;
/** The servers of each manager. */
const servers = new WeakMap<SqlCluster, Set<Routes>>();

/** @throws HttpError */
export function checkRoute(route: string): void {
  if (!routes.test(route))
    throw new HttpError(404, 'NOT_FOUND', 'This server supports Hrana 1, 2 and 3, in JSON.');
}

export const failure = (error: unknown): Response =>
  error instanceof HttpError
    ? { status: error.status, lines: [{ message: error.message, code: error.code }] }
    : { status: 500, lines: [errorOf(error)] };

export class Routes {
  readonly #cluster: SqlCluster;
  readonly #streams: Streams;

  constructor(cluster: SqlCluster, streams: Streams) {
    this.#cluster = cluster;
    this.#streams = streams;
    const all = servers.get(cluster) ?? new Set();
    servers.set(cluster, all.add(this));
    cluster.sqlStreams?.serve(async (bytes) => {
      const forwarded = request.parse(JSON.parse(Buffer.from(bytes).toString()));
      return this.#atOwner(forwarded)
        .then(encoded)
        .catch((error: unknown) => encoded(failure(error)));
    });
  }

  /** @throws HttpError */
  async answer(given: Request): Promise<Response> {
    const owner = ownerOf(batonIn(given));
    if (owner === null) return this.#answer(given);
    const { nodeId, sqlStreams } = this.#cluster;
    if (sqlStreams === undefined || owner === nodeId) return this.#atOwner(given);
    try {
      const answer = await sqlStreams.forward(owner, Buffer.from(JSON.stringify(given)), forwardTimeoutMs);
      return JSON.parse(Buffer.from(answer).toString()) as Response;
    } catch (error) {
      if (!ClusterError.is(error) || error.retry === 'safe') throw expired();
      const message = `Forwarding the request to node ${owner} failed, and it may have been executed. ${error.message}`;
      throw new HttpError(502, 'STREAM_UNREACHABLE', message);
    }
  }

  /** Rolls back the transaction of a client that has disconnected before this response, and so lacks its baton. */
  async abandon({ client }: Request, { lines }: Response): Promise<void> {
    const baton = Array.isArray(lines) ? batonIn({ body: lines[0] }) : undefined;
    if (ownerOf(baton) === null) return;
    const body = { baton, requests: [{ type: 'close' }] };
    // After a failure, the stream expires.
    await this.answer({ route: 'POST /v2/pipeline', client, body }).catch(() => undefined);
  }

  close(): void {
    servers.get(this.#cluster)?.delete(this);
  }

  async #atOwner(given: Request): Promise<Response> {
    const baton = batonIn(given) ?? '';
    for (const server of servers.get(this.#cluster) ?? [])
      if (server.#streams.has(baton)) return server.#answer(given);
    throw expired();
  }

  #answer(given: Request): Promise<Response> {
    return this.#streams.serve(given.client, async () => ({
      status: 200,
      lines: await this.#linesOf(given),
    }));
  }

  async #linesOf({ route, client, body }: Request): Promise<Response['lines']> {
    const streams = this.#streams;
    if (route.endsWith('/cursor')) {
      const { baton, batch } = parsed(cursorRequest, body);
      const stream = streams.take(baton, client);
      const entries = await stream.cursor(batch);
      const head = { baton: streams.keep(stream), base_url: null };
      return (async function* () {
        yield head;
        yield* entries;
      })();
    }
    if (route.endsWith('/pipeline')) {
      const { baton, requests } = parsed(pipelineRequest, body);
      const stream = streams.take(baton, client);
      const results: object[] = [];
      const limit = new ResponseLimit();
      for (const one of requests) results.push(await stream.answer(one, limit));
      const isOver = requests.some(({ type }) => type === 'close');
      if (isOver) await streams.end(stream);
      return [{ baton: isOver ? null : streams.keep(stream), base_url: null, results }];
    }
    // Version 1 has a connection for each request.
    const one = route.endsWith('/execute') ? parsed(executeRequest, body) : parsed(batchRequest, body);
    const stream = streams.open(client);
    const answer = await stream.answer(
      'stmt' in one ? { type: 'execute', ...one } : { type: 'batch', ...one },
    );
    await streams.end(stream);
    if (answer.type === 'error') throw new HttpError(400, answer.error.code, answer.error.message);
    return [{ result: answer.response.result }];
  }
}

/** The response to a forwarded request, which is one message. @throws HttpError */
async function encoded({ status, lines }: Response): Promise<Uint8Array> {
  let body = '';
  for await (const line of lines) {
    const json = jsonOf(line);
    // A cursor may have any number of rows.
    if (body.length + json.length > responseBytesMax) throw responseTooLarge();
    body += body === '' ? json : `,${json}`;
  }
  return Buffer.from(`{"status":${status},"lines":[${body}]}`);
}

function batonIn({ body }: Pick<Request, 'body'>): string | undefined {
  const baton = (body as { readonly baton?: unknown } | null)?.baton;
  return typeof baton === 'string' ? baton : undefined;
}

/** @throws HttpError */
export function parsed<Schema extends z.ZodType>(schema: Schema, body: unknown): z.output<Schema> {
  const { success, data, error } = schema.safeParse(body);
  if (success) return data;
  const [issue] = error.issues;
  throw new HttpError(
    400,
    'REQUEST_INVALID',
    `${issue?.path.join('.') ?? ''}: ${issue?.message ?? 'invalid'}`,
  );
}
