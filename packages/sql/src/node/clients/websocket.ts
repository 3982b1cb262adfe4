/**
 * Hrana over WebSocket, in JSON. One socket carries many streams, and they end with it.
 *
 * The requests that a socket executes concurrently are limited, but it keeps reading beyond that limit. They may all wait for the write lock, whose
 * holder sends its COMMIT through the same socket.
 */
import type { IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import { Fifo } from '@cluster/core';
import type { RawData, WebSocket, WebSocketServer } from 'ws';
import * as z from 'zod';
import { cursorRequest, errorOf, type HranaStream, type StoredSql, streamRequest } from './hrana.ts';
import { HttpError } from './http-error.ts';
import { parsed } from './http-routes.ts';
import { jsonOf } from './response-limit.ts';
import type { Streams } from './streams.ts';

/** Newest first. */
const protocols = ['hrana3', 'hrana2', 'hrana1'];
/** Requests outside a transaction that are executed, or whose response is not sent yet. Further ones wait. */
const executingMax = 128;
/** A socket whose unanswered requests take more memory is not read from. */
const unansweredBytesMax = 64 * 1024 * 1024;
/** The memory of a request, in addition to its message. */
const requestOverheadBytes = 2048;
const cursorsMax = 128;
/** A response has this many entries of a cursor at most, and ends after the one that exceeds the length. */
const fetchedMax = 1000;
const fetchedLengthMax = 1024 * 1024;
const helloMaxMs = 10_000;
const protocolError = 1002;

const id = z.int();
const message = z.discriminatedUnion('type', [
  z.object({ type: z.literal('hello'), jwt: z.string().nullish() }),
  z.object({ type: z.literal('request'), request_id: id, request: z.looseObject({ type: z.string() }) }),
]);
const ofStream = z.object({ stream_id: id });
const ofCursor = z.object({ cursor_id: id, max_count: z.int().nonnegative().optional() });
const ofSql = z.object({ sql_id: id, sql: z.string().optional() });

/** The client with this token; null: it has all permissions. @throws HttpError */
export type Authenticate = (token: string | undefined) => string | null;

export class WebSockets {
  readonly #streams: Streams;
  readonly #messageBytesMax: number;
  #server: Promise<WebSocketServer> | null = null;

  constructor(streams: Streams, messageBytesMax: number) {
    this.#streams = streams;
    this.#messageBytesMax = messageBytesMax;
  }

  async upgrade(
    request: IncomingMessage,
    socket: Duplex,
    head: Buffer,
    authenticate: Authenticate,
  ): Promise<void> {
    // Loaded on demand: most servers never see a WebSocket.
    this.#server ??= import('ws').then(
      ({ WebSocketServer: Server }) =>
        new Server({
          noServer: true,
          maxPayload: this.#messageBytesMax,
          handleProtocols: (offered) => protocols.find((one) => offered.has(one)) ?? false,
        }),
    );
    (await this.#server).handleUpgrade(
      request,
      socket,
      head,
      (opened) => new Session(opened, this.#streams, authenticate),
    );
  }

  async close(): Promise<void> {
    const server = await this.#server?.catch(() => undefined);
    server?.close();
    for (const socket of server?.clients ?? []) socket.terminate();
  }
}

interface Login {
  readonly client: string | null;
  readonly store: StoredSql;
}

interface OpenStream {
  readonly stream: HranaStream;
  /** Resolves when the response to its last request is sent. Its requests run in order. */
  last: Promise<void>;
}

/** Runs the work of a request after the earlier requests of its stream. */
type InOrder = <T>(open: OpenStream, work: () => Promise<T>) => Promise<T>;

/** One socket. */
class Session {
  readonly #socket: WebSocket;
  readonly #streams: Streams;
  readonly #authenticate: Authenticate;
  readonly #open = new Map<number, OpenStream>();
  readonly #cursors = new Map<
    number,
    { readonly open: OpenStream; readonly entries: Promise<AsyncIterator<object>> }
  >();
  readonly #helloTimer: NodeJS.Timeout;
  #login: Login | null = null;
  #unansweredBytes = 0;
  #executing = 0;
  readonly #waiting = new Fifo<() => void>();

  constructor(socket: WebSocket, streams: Streams, authenticate: Authenticate) {
    this.#socket = socket;
    this.#streams = streams;
    this.#authenticate = authenticate;
    this.#helloTimer = setTimeout(() => socket.terminate(), helloMaxMs).unref();
    socket.on('message', (data) => this.#receive(data));
    socket.on('error', () => socket.terminate());
    socket.on('close', () => this.#close());
  }

  #receive(data: RawData): void {
    const socket = this.#socket;
    if (socket.readyState !== socket.OPEN) return;
    try {
      const given = message.parse(JSON.parse((data as Buffer).toString()));
      if (given.type === 'hello') return this.#hello(given.jwt ?? undefined);
      if (this.#login === null) return socket.close(protocolError, 'the first message must be hello');
      const bytes = (data as Buffer).length + requestOverheadBytes;
      void this.#respond(given.request_id, given.request, this.#login, bytes);
    } catch {
      socket.close(protocolError, 'the message is not valid Hrana in JSON');
    }
  }

  #hello(token: string | undefined): void {
    try {
      const client = this.#authenticate(token);
      if (this.#login !== null && this.#login.client !== client)
        throw new HttpError(401, 'TOKEN_WRONG', 'The token belongs to another client.');
      this.#login ??= { client, store: this.#streams.newStore(client) };
      clearTimeout(this.#helloTimer);
      this.#socket.send(JSON.stringify({ type: 'hello_ok' }));
    } catch (error) {
      this.#socket.send(JSON.stringify({ type: 'hello_error', error: protocolErrorOf(error) }));
      this.#socket.close();
    }
  }

  async #respond(
    requestId: number,
    request: { readonly type: string },
    login: Login,
    bytes: number,
  ): Promise<void> {
    const socket = this.#socket;
    if ((this.#unansweredBytes += bytes) > unansweredBytesMax) socket.pause();
    let onSent = (): void => undefined;
    const sent = new Promise<void>((resolve) => (onSent = resolve));
    const inOrder: InOrder = (open, work) => this.#inOrder(open, work, sent);
    let response: string;
    try {
      const fields = await this.#streams.serve(login.client, () => this.#execute(request, login, inOrder));
      response = jsonOf({
        type: 'response_ok',
        request_id: requestId,
        response: { type: request.type, ...fields },
      });
    } catch (error) {
      response = JSON.stringify({
        type: 'response_error',
        request_id: requestId,
        error: protocolErrorOf(error),
      });
    }
    socket.send(response, () => {
      onSent();
      if ((this.#unansweredBytes -= bytes) <= unansweredBytesMax && socket.isPaused) socket.resume();
    });
  }

  /** @param sent resolves when the response to this request is sent. */
  async #inOrder<T>(open: OpenStream, work: () => Promise<T>, sent: Promise<void>): Promise<T> {
    const { last } = open;
    open.last = sent;
    await last;
    // Others may be waiting for this transaction.
    if (!open.stream.connection.isAutocommit) return work();
    if (this.#executing < executingMax) this.#executing++;
    else await new Promise<void>((resolve) => this.#waiting.push(resolve));
    void sent.then(() => (this.#waiting.size > 0 ? this.#waiting.shift()?.() : this.#executing--));
    return work();
  }

  /** Everything up to the first `await` runs in the order of the messages. */
  async #execute(
    request: { readonly type: string },
    { client, store }: Login,
    inOrder: InOrder,
  ): Promise<object> {
    switch (request.type) {
      case 'open_stream': {
        const { stream_id: streamId } = parsed(ofStream, request);
        if (this.#open.has(streamId)) throw invalid(`Stream ${streamId} is already open.`);
        this.#open.set(streamId, {
          stream: this.#streams.open(client, undefined, store),
          last: Promise.resolve(),
        });
        return {};
      }
      case 'close_stream': {
        const open = this.#streamOf(request);
        this.#open.delete(parsed(ofStream, request).stream_id);
        await inOrder(open, () => this.#streams.end(open.stream, true));
        return {};
      }
      case 'store_sql':
      case 'close_sql': {
        const { sql_id: sqlId, sql } = parsed(ofSql, request);
        store.set(sqlId, request.type === 'store_sql' ? sql : undefined);
        return {};
      }
      case 'open_cursor': {
        const [open, { cursor_id: cursorId }] = [this.#streamOf(request), parsed(ofCursor, request)];
        if (this.#cursors.has(cursorId) || this.#cursors.size >= cursorsMax)
          throw invalid(`Cursor ${cursorId} is already open, or exceeds the limit of ${cursorsMax} cursors.`);
        const batch = store.resolvedBatch(parsed(cursorRequest, request).batch);
        const entries = inOrder(open, async () => (await open.stream.cursor(batch))[Symbol.asyncIterator]());
        this.#cursors.set(cursorId, { open, entries });
        await entries;
        return {};
      }
      case 'fetch_cursor':
      case 'close_cursor': {
        const { cursor_id: cursorId, max_count: count = fetchedMax } = parsed(ofCursor, request);
        const cursor = this.#cursors.get(cursorId);
        if (cursor === undefined) throw invalid(`Cursor ${cursorId} is not open.`);
        if (request.type === 'fetch_cursor')
          return inOrder(cursor.open, async () => fetched(await cursor.entries, Math.min(count, fetchedMax)));
        this.#cursors.delete(cursorId);
        await inOrder(cursor.open, async () => (await cursor.entries).return?.());
        return {};
      }
      default: {
        // A later message may close stored SQL that this request uses.
        const [open, one] = [this.#streamOf(request), store.resolved(parsed(streamRequest, request))];
        return inOrder(open, () => open.stream.execute(one));
      }
    }
  }

  #streamOf(request: object): OpenStream {
    const { stream_id: streamId } = parsed(ofStream, request);
    const open = this.#open.get(streamId);
    if (open === undefined) throw invalid(`Stream ${streamId} is not open.`);
    return open;
  }

  #close(): void {
    clearTimeout(this.#helloTimer);
    for (const { entries } of this.#cursors.values())
      entries.then((open) => open.return?.()).catch(() => undefined);
    for (const { stream } of this.#open.values()) void this.#streams.end(stream, true);
    this.#open.clear();
    this.#login?.store.clear();
  }
}

async function fetched(cursor: AsyncIterator<object>, count: number): Promise<object> {
  const entries: object[] = [];
  for (let length = 0; entries.length < count && length < fetchedLengthMax;) {
    const next = await cursor.next();
    if (next.done === true) return { entries, done: true };
    length += jsonOf(next.value).length;
    entries.push(next.value);
  }
  return { entries, done: false };
}

const invalid = (problem: string): HttpError => new HttpError(400, 'REQUEST_INVALID', problem);
const protocolErrorOf = (error: unknown): object =>
  error instanceof HttpError ? { message: error.message, code: error.code } : errorOf(error);
