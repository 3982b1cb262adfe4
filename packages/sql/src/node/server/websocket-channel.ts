/**
 * The messages of one WebSocket, with flow control in both directions. It closes the socket if the peer is gone, or holds memory that
 * others wait for.
 *
 * It keeps reading while requests wait, up to a limit. They may all wait for the write lock, whose holder sends its COMMIT through the same
 * socket.
 */
import type { Socket } from 'node:net';
import type { WebSocket } from 'ws';
import { chunksOf } from './json-output.ts';
import type { Lease } from './memory-budget.ts';
import { requestBytesMax, requestOverheadBytes, type ServerLimits, stalledMaxMs, stallMs } from './limits.ts';

/** What a client may send before it has authenticated. A token in an HTTP header has the same limit. */
const helloBytesMax = 16 * 1024;
const helloMaxMs = 10_000;
/** A socket with more unsent bytes is not read from. */
const unsentBytesMax = 1024 * 1024;
/** A longer response is sent in fragments of about this size. */
const frameBytesMax = 16 * 1024 * 1024;
/** A silent client is pinged, and later disconnected. */
const silence = { pingMs: 30_000, maxMs: 90_000 };
/** The header of a control frame from a client. */
const controlHeaderBytes = 6;

export interface ChannelOwner {
  onMessage(message: Buffer, isBinary: boolean): void;
  /** Whether it keeps results that the client has not asked for yet. */
  hasCursors(): boolean;
  isInTransaction(): boolean;
}

export class WebSocketChannel {
  readonly socket: Socket;
  readonly #webSocket: WebSocket;
  readonly #limits: ServerLimits;
  readonly #owner: ChannelOwner;
  readonly #helloTimer: NodeJS.Timeout;
  /** For the requests; null until the client has authenticated. */
  #lease: Lease | null = null;
  /** The bytes read since the last complete message. */
  #partialBytes = 0;
  #hasCompleted = false;
  #unansweredBytes = 0;
  #isWaitingForMemory = false;
  /** Responses that wait for a large one, which must not be interleaved. */
  #queued = 0;
  #lastQueued: Promise<void> = Promise.resolve();
  /** Since the client has last sent a byte, or the system has taken a part of a response. */
  #silentMs = 0;

  constructor(webSocket: WebSocket, socket: Socket, limits: ServerLimits, owner: ChannelOwner) {
    this.socket = socket;
    this.#webSocket = webSocket;
    this.#limits = limits;
    this.#owner = owner;
    this.#helloTimer = setTimeout(() => webSocket.terminate(), helloMaxMs).unref();
    webSocket.on('message', (message: Buffer, isBinary) => {
      if (webSocket.readyState !== webSocket.OPEN) return;
      this.#hasCompleted = true;
      owner.onMessage(message, isBinary);
    });
    const onControl = (payload: Buffer): void => {
      if (this.#lease !== null) this.#partialBytes -= payload.length + controlHeaderBytes;
    };
    webSocket.on('ping', onControl).on('pong', onControl);
    webSocket.on('error', () => webSocket.terminate());
    webSocket.on('close', () => {
      clearTimeout(this.#helloTimer);
      this.#partialBytes = 0;
      this.#regulate();
    });
    // This listener comes after that of `ws`, which has then parsed the chunk.
    socket.on('data', (chunk: Buffer) => this.#count(chunk.length));
    socket.on('drain', () => this.#regulate());
    socket.setTimeout(stallMs).on('timeout', () => this.#stalled());
  }

  get isIdle(): boolean {
    return this.#unansweredBytes === 0;
  }

  /** @throws HttpError `TOO_MANY_CONNECTIONS` */
  authenticate(client: string | null, database?: string): void {
    this.#limits.authenticate(this.socket, client);
    clearTimeout(this.#helloTimer);
    this.#lease ??= this.#limits.requests.lease(this.socket, client, database);
    this.#lease.isInTransaction = () => this.#owner.isInTransaction();
  }

  /** Keeps the memory of a request. @returns a function to call when it is answered. */
  hold(messageBytes: number): () => void {
    const bytes = messageBytes + requestOverheadBytes;
    this.#unansweredBytes += bytes;
    return () => {
      this.#unansweredBytes -= bytes;
      this.#regulate();
    };
  }

  /** Resolves when the system has taken the message, or the socket has closed. */
  send(message: object, isSmall = true): Promise<void> {
    if (isSmall && this.#queued === 0) return this.#sendFrame(JSON.stringify(message), true);
    this.#queued++;
    this.#lastQueued = this.#lastQueued
      .then(() => this.#sendInFragments(message))
      .catch(() => this.#webSocket.terminate())
      .finally(() => {
        this.#queued--;
        this.#regulate();
      });
    return this.#lastQueued;
  }

  /** @param code as of RFC 6455, 7.4.1. */
  close(code?: number, reason?: string): void {
    this.#webSocket.close(code, reason?.slice(0, 120));
  }

  async #sendInFragments(message: object): Promise<void> {
    const chunks: Buffer[] = [];
    let bytes = 0;
    if (this.socket.destroyed) return;
    for await (const chunk of chunksOf([message])) {
      if (bytes >= frameBytesMax) {
        await this.#sendFrame(Buffer.concat(chunks.splice(0)), false);
        if (this.socket.destroyed) return;
        bytes = 0;
      }
      chunks.push(Buffer.from(chunk));
      bytes += chunk.length;
    }
    await this.#sendFrame(
      chunks.length === 1 ? (chunks[0] as Buffer) : Buffer.concat(chunks.splice(0)),
      true,
    );
  }

  #sendFrame(data: Buffer | string, fin: boolean): Promise<void> {
    return new Promise((resolve) =>
      this.#webSocket.send(data, { binary: false, fin }, () => {
        this.#silentMs = 0;
        resolve();
      }),
    );
  }

  #count(bytes: number): void {
    this.#silentMs = 0;
    const isOpen = this.#webSocket.readyState === this.#webSocket.OPEN;
    // The start of the next message in the same chunk is not counted.
    this.#partialBytes =
      this.#hasCompleted && this.#lease !== null ? 0 : Math.max(0, this.#partialBytes + bytes);
    this.#hasCompleted = false;
    if (this.#lease !== null) return this.#regulate();
    if (this.#partialBytes <= helloBytesMax) return;
    if (isOpen) this.close(1009, `the first message must be a hello of at most ${helloBytesMax} bytes`);
    this.#webSocket.terminate();
  }

  /** Charges the requests to the budget, and reads only while they fit. */
  #regulate(): void {
    const [lease, webSocket] = [this.#lease, this.#webSocket];
    if (lease === null) return;
    const bytes = this.#partialBytes + this.#unansweredBytes;
    const mayResize = bytes <= lease.bytes || !this.#isWaitingForMemory;
    if (mayResize && !lease.tryResize(bytes) && !this.socket.destroyed) {
      this.#isWaitingForMemory = true;
      const retry = (): void => {
        this.#isWaitingForMemory = false;
        this.#regulate();
      };
      lease.resize(bytes, Infinity).then(retry, retry);
    }
    const isFull =
      this.#isWaitingForMemory ||
      this.#unansweredBytes > requestBytesMax ||
      this.socket.writableLength > unsentBytesMax;
    if (isFull) webSocket.pause();
    else if (webSocket.isPaused) webSocket.resume();
  }

  /** Nothing was read or written for a while. */
  #stalled(): void {
    const { socket } = this;
    const { requests, responses } = this.#limits;
    const isWriting = socket.writableLength > 0;
    const isListening = !isWriting && !this.#webSocket.isPaused;
    this.#silentMs += stallMs;
    const blocksOthers =
      (isListening && this.#partialBytes > 0 && requests.hasWaiterBesides(socket)) ||
      (isWriting && requests.hasWaiterBesides(socket) && this.#unansweredBytes > unsentBytesMax) ||
      ((isWriting || (this.isIdle && this.#owner.hasCursors())) && responses.hasWaiterBesides(socket));
    // A client need not answer pings while it waits for a response.
    const maxMs = isWriting ? stalledMaxMs : isListening && this.isIdle ? silence.maxMs : Infinity;
    if (blocksOthers || this.#silentMs >= maxMs) return this.#webSocket.terminate();
    if (!isWriting && this.#silentMs % silence.pingMs === 0) this.#webSocket.ping();
    socket.setTimeout(stallMs);
  }
}
