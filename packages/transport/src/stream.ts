/** The public byte stream: `read` and `write`, Web Streams, or an AsyncIterable. */
import { type Clock, ClusterError, type Done, type Outcome, type TimerHandle } from '@cluster/core';
import { addCallerFrames, formatDuration, onAbort, toPromise, withReason } from '@cluster/core/support';
import { calls } from './arguments.ts';
import type { Priority } from './peer/outgoing.ts';
import type { ByteStream, StreamHandlers } from './peer/byte-stream.ts';
import {
  streamAborted,
  streamNotRead,
  streamResetHere,
  streamTimedOut,
  streamTorn,
  waitAborted,
  waitTimedOut,
  writeAfterHandler,
} from './errors.ts';
import type { HandlerOptions } from './handlers.ts';
import { Inbox } from './inbox.ts';

/** Options of `openStream`. */
export interface StreamOptions {
  readonly priority?: Priority | undefined;
  /** Resets the stream when it aborts: reads and writes fail with `TRANSPORT_ABORTED`. */
  readonly signal?: AbortSignal | undefined;
  /** Resets the stream (`TRANSPORT_TIMEOUT`) unless it has ended and been read within this time. Default: no limit. */
  readonly timeoutMs?: number | undefined;
  /** W3C trace context, passed to the peer's handler. An invalid value is omitted. */
  readonly traceparent?: string | undefined;
}

/** Limits the wait of one read or write. After a timeout or abort, the stream stays open and no data is lost. */
export interface StreamWaitOptions {
  readonly signal?: AbortSignal | undefined;
  /** Default: no limit. */
  readonly timeoutMs?: number | undefined;
}

/** Options of `handleStream`. */
export interface StreamHandlerOptions extends HandlerOptions {
  /** Keeps the stream open after an async handler returns, e.g. for a subscriber list. You must then end it yourself. Default: false. */
  readonly keepOpen?: boolean | undefined;
}

/** The peer that opened a stream, and the options it used. */
export interface StreamContext {
  readonly from: string;
  readonly typeId: number;
  readonly priority: Priority;
  /** Aborts when either side resets the stream, its session ends, or the transport stops. It does not abort on a normal end. */
  readonly signal: AbortSignal;
  /** W3C trace context, if the peer passed one. */
  readonly traceparent: string | undefined;
}

const noOptions = {};
const noWait = Promise.resolve();

/**
 * Called for each stream that a peer opens. When an async handler returns, the stream is closed in both directions, unless it is still
 * piped, locked or being iterated, or `keepOpen` is set. A synchronous handler always keeps its stream. If the handler throws, the
 * stream is reset with the code of the error.
 */
export type StreamHandler = (stream: TransportStream, context: StreamContext) => void | Promise<void>;

/** A byte ReadableStream that is compatible with both the Node and the DOM types. It has no BYOB reader. */
export interface ReadableBytes extends ReadableStream<Uint8Array<ArrayBuffer>> {
  getReader(options: { readonly mode: 'byob' }): never;
  getReader(): ReadableStreamDefaultReader<Uint8Array<ArrayBuffer>>;
  pipeThrough<R extends object>(
    through: { readonly readable: R; readonly writable: WritableStream<Uint8Array<ArrayBuffer>> },
    options?: Parameters<ReadableStream['pipeThrough']>[1],
  ): R;
  tee(): [ReadableBytes, ReadableBytes];
}

/** Closes the stream of an async handler that has returned, unless something still uses it. `onLateWrite` is called at most once. */
export let closeAfterHandler: (stream: TransportStream, onLateWrite: (error: ClusterError) => void) => void;

/** A bidirectional byte stream. It survives reconnects, and fails with `TRANSPORT_SESSION_LOST` when its session ends. */
export class TransportStream implements AsyncIterable<Uint8Array<ArrayBuffer>> {
  readonly #of: ByteStream;
  readonly #clock: Clock;
  /** Created when the signal is first used. */
  #broken: AbortController | null = null;
  /** Created when `draining` is first used. */
  #draining: AbortController | null = null;
  readonly #inbox = new Inbox();
  #ended = false;
  /** This side stopped reading before the end. */
  #isCut = false;
  /** Why the stream was reset or lost. */
  #error: ClusterError | null = null;
  /** Set when the peer has stopped reading. The other direction stays open. */
  #unread: ClusterError | null = null;
  /** Why the last write was rejected, or null. Ending the stream after that would truncate it silently. */
  #refusal: ClusterError | null = null;
  /** Resolves when there is something to read; null if no read is pending. */
  #woken: Promise<void> | null = null;
  #wakeReaders: (() => void) | null = null;
  /** Resolves when everything that was written has been sent; null if nothing is queued. */
  #drained: Promise<void> | null = null;
  #endDrained: Done<void> | null = null;
  #readable: ReadableBytes | null = null;
  #writable: WritableStream<Uint8Array> | null = null;
  /** The controllers of `readable` and `writable`, which must fail even while nothing reads or writes. */
  #source: ReadableStreamDefaultController | null = null;
  #sink: WritableStreamDefaultController | null = null;
  #hasReadToEnd = false;
  #hasEndedWriting = false;
  #openIterators = 0;
  /** The handler has returned, so this side stops reading when it ends writing. */
  #isHandlerDone = false;
  /** Set if the stream was ended automatically. Returns the error for a write. */
  #lateWrite: (() => ClusterError) | null = null;

  static {
    closeAfterHandler = (stream, onLateWrite) => stream.#closeAfterHandler(onLateWrite);
  }

  /** @param open opens the underlying stream, which calls these handlers. @internal */
  constructor(
    open: (handlers: StreamHandlers) => ByteStream,
    clock: Clock,
    { signal, timeoutMs }: StreamWaitOptions = noOptions,
  ) {
    this.#clock = clock;
    let stopWaiting = (): void => undefined;
    let deadline: TimerHandle | null = null;
    this.#of = open({
      onData: (bytes) => {
        this.#inbox.push(bytes);
        this.#wake();
      },
      onEnd: () => {
        this.#ended = true;
        this.#wake();
      },
      onReset: (error) => this.#fail(error),
      onDrain: () => this.#drain({ ok: true, value: undefined }),
      onUnread: (error) => {
        this.#unread = error;
        this.#refusal = null;
        this.#drain({ ok: false, error });
        // A handler that returns also stops reading. `Duplex.fromWeb` would drop its unread response if `writable` failed now.
        if (!(this.#of.ours && this.#ended && this.#readable?.locked === true && this.#isBeingRead))
          this.#sink?.error(error);
        this.#hasEndedWriting = true;
        if (this.#isHandlerDone) this.end();
      },
      onDraining: (reason) => this.#draining?.abort(reason),
      onGone: () => {
        stopWaiting();
        deadline?.cancel();
      },
    });
    if (timeoutMs !== undefined)
      deadline = clock.setTimer(timeoutMs, () => {
        const error = streamTimedOut(this.peer, timeoutMs);
        this.#abort(error, error.code, `it did not finish within ${formatDuration(timeoutMs)}`);
      });
    stopWaiting = onAbort(signal, () => this.#abort(withReason(streamAborted(this.peer), signal)));
  }

  get peer(): string {
    return this.#of.node;
  }

  /** Aborts when the stream is reset or lost. It does not abort on a normal end. */
  get signal(): AbortSignal {
    this.#broken ??= new AbortController();
    if (this.#error !== null) this.#broken.abort(this.#error);
    return this.#broken.signal;
  }

  /**
   * Aborts when either node begins to stop while the stream is open. The stream keeps working: end it soon, or the drain lasts for all
   * of `drainTimeoutMs`. The reason is `TRANSPORT_CLOSED` if this node stops, and `TRANSPORT_PEER_LEFT` if the peer does.
   */
  get draining(): AbortSignal {
    this.#draining ??= new AbortController();
    if (this.#of.drainReason !== null) this.#draining.abort(this.#of.drainReason);
    return this.#draining.signal;
  }

  /**
   * Writes bytes in call order, and copies them immediately. Resolves when the peer has room for more; await it for backpressure.
   * @throws ClusterError `TRANSPORT_BACKPRESSURE` if the send queue is full; later writes fail too, until it has drained.
   * `TRANSPORT_STREAM_CLOSED` after the end, `TRANSPORT_STREAM_CANCELLED` if the peer has stopped reading, or the reason for a reset.
   * If only the wait times out or is aborted, the bytes are still sent, and `retry` is `useless`.
   */
  write(bytes: Uint8Array, options: StreamWaitOptions = noOptions): Promise<void> {
    if (!(bytes instanceof Uint8Array)) return Promise.reject(calls.mistake('write', { bytes }));
    const over = this.#error ?? this.#unread;
    if (over !== null) return markHandled(Promise.reject(over));
    if (this.#lateWrite !== null) return Promise.reject(this.#lateWrite());
    if (options.signal?.aborted === true)
      return Promise.reject(withReason(waitAborted(this.peer, false), options.signal));
    if (this.#refusal !== null && this.#drained !== null) return Promise.reject(this.#refusal);
    try {
      const isSent = this.#of.write(bytes);
      this.#refusal = null;
      if (isSent) return noWait;
    } catch (error) {
      if (ClusterError.is(error) && error.code === 'TRANSPORT_BACKPRESSURE') this.#refusal = error;
      return Promise.reject(error);
    }
    this.#drained ??= markHandled(toPromise((done) => void (this.#endDrained = done)));
    return this.#within(this.#drained, options, true);
  }

  /**
   * Flushes queued writes and half-closes the stream; the peer may keep sending. If the last write was rejected, the stream is reset
   * instead, so that the reader cannot mistake truncated data for a complete stream.
   */
  end(): void {
    this.#hasEndedWriting = true;
    if (this.#refusal === null) this.#of.end();
    else if (this.#error === null)
      this.#abort(streamTorn(this.peer), 'TRANSPORT_BACKPRESSURE', 'the writer could not send all data');
    if (this.#isHandlerDone && !this.#isBeingRead) this.stopReading();
  }

  get #isBeingRead(): boolean {
    return (
      !this.#hasReadToEnd && !this.#isCut && (this.#readable?.locked === true || this.#openIterators > 0)
    );
  }

  #closeAfterHandler(onLateWrite: (error: ClusterError) => void): void {
    this.#isHandlerDone = true;
    if (this.#hasEndedWriting) return this.end();
    if (this.#isBeingRead || this.#writable?.locked === true) return;
    this.end();
    let error: ClusterError | undefined;
    this.#lateWrite = () => {
      if (error === undefined) onLateWrite((error = writeAfterHandler(this.peer)));
      return error;
    };
  }

  /** Aborts both directions. The peer's reads and writes fail with `code`, and those of this side with `TRANSPORT_STREAM_CLOSED`. */
  reset(code?: string, reason?: string): void {
    this.#abort(streamResetHere(this.peer), code, reason);
  }

  /**
   * Stops reading. Further data is dropped, and the peer's writes fail with `TRANSPORT_STREAM_CANCELLED`. This side may keep writing.
   */
  stopReading(): void {
    this.#isCut ||= !this.#ended || !this.#inbox.isEmpty;
    this.#inbox.clear();
    this.#of.stopReading();
    this.#wake();
    if (this.#isCut) this.#source?.error(streamNotRead(this.peer));
    if (this.#unread !== null) this.#sink?.error(this.#unread);
  }

  /** Settles pending writes. */
  #drain(outcome: Outcome<void>): void {
    this.#endDrained?.(outcome);
    this.#endDrained = null;
    this.#drained = null;
  }

  #fail(error: ClusterError): void {
    this.#error ??= error;
    this.#inbox.clear();
    this.#wake();
    this.#drain({ ok: false, error: this.#error });
    this.#source?.error(this.#error);
    this.#sink?.error(this.#error);
    this.#broken?.abort(this.#error);
  }

  #abort(error: ClusterError, code?: string, reason?: string): void {
    this.#error ??= error;
    this.#of.reset(code, reason);
    this.#fail(error);
  }

  /** Resolves to the next chunk, or null at the end. @throws ClusterError after a reset or `stopReading()`. */
  async read(options: StreamWaitOptions = noOptions): Promise<Uint8Array<ArrayBuffer> | null> {
    for (;;) {
      const bytes = this.#inbox.shift();
      if (bytes !== undefined) {
        this.#of.consume(bytes.length);
        return bytes;
      }
      if (this.#error !== null) throw addCallerFrames(this.#error);
      if (this.#isCut) throw streamNotRead(this.peer);
      if (this.#ended) {
        this.#hasReadToEnd = true;
        // The reader first gets a turn of the event loop to see the end.
        if (this.#unread !== null && this.#sink !== null)
          this.#clock.setTimer(0, () => this.#sink?.error(this.#unread));
        return null;
      }
      this.#woken ??= new Promise((resolve) => {
        this.#wakeReaders = resolve;
      });
      try {
        await this.#within(this.#woken, options);
      } catch (error) {
        throw addCallerFrames(error);
      }
    }
  }

  /** Waits for `what` until the deadline, or until the signal aborts. */
  #within(what: Promise<void>, { signal, timeoutMs }: StreamWaitOptions, isTaken = false): Promise<void> {
    if (signal === undefined && timeoutMs === undefined) return what;
    return new Promise((resolve, reject) => {
      let stopWaiting = (): void => undefined;
      const timer =
        timeoutMs === undefined
          ? null
          : this.#clock.setTimer(timeoutMs, () => fail(waitTimedOut(this.peer, timeoutMs, isTaken)));
      const stop = (): void => {
        timer?.cancel();
        stopWaiting();
      };
      const fail = (error: unknown): void => {
        stop();
        reject(error);
      };
      what.then(stop).then(resolve, fail);
      stopWaiting = onAbort(signal, () => fail(withReason(waitAborted(this.peer, isTaken), signal)));
    });
  }

  /** Leaving the loop early resets the stream. `return()` takes effect immediately, even while a read is pending. */
  [Symbol.asyncIterator](): AsyncGenerator<Uint8Array<ArrayBuffer>, void, void> {
    let isOpen = true;
    this.#openIterators++;
    const leave = (): void => {
      if (!isOpen) return;
      isOpen = false;
      this.#openIterators--;
      if (!this.#hasReadToEnd && this.#error === null && !this.#isCut) this.reset();
    };
    const chunks = this.#chunks(leave, () => isOpen);
    // A generator queues `return()` and `throw()` behind a pending `next()`, which may never settle.
    const [finish, fail] = [chunks.return.bind(chunks), chunks.throw.bind(chunks)];
    chunks.return = (value) => {
      leave();
      return finish(value);
    };
    chunks.throw = (error) => {
      leave();
      // A generator that waits at a `yield` would catch it.
      return finish().then(() => fail(error));
    };
    return chunks;
  }

  async *#chunks(
    leave: () => void,
    isOpen: () => boolean,
  ): AsyncGenerator<Uint8Array<ArrayBuffer>, void, void> {
    try {
      for (let bytes = await this.read(); bytes !== null; bytes = await this.read()) yield bytes;
    } catch (error) {
      // A `next()` that `return()` has interrupted is done.
      if (isOpen()) throw error;
    } finally {
      leave();
    }
  }

  /** Cancelling it calls `stopReading()`. It fails as soon as the stream is reset. */
  get readable(): ReadableBytes {
    this.#readable ??= new ReadableStream<Uint8Array<ArrayBuffer>>(
      {
        start: (controller) => {
          this.#source = controller;
          if (this.#error !== null) controller.error(this.#error);
        },
        pull: async (controller) => {
          const bytes = await this.read();
          if (bytes === null) controller.close();
          else controller.enqueue(bytes);
        },
        cancel: () => this.stopReading(),
      },
      // The stream already has a buffer.
      { highWaterMark: 0 },
    ) as ReadableBytes;
    return this.#readable;
  }

  /** Aborting it resets the stream, and so does a chunk that it rejects. It fails as soon as the stream is reset or the peer stops reading. */
  get writable(): WritableStream<Uint8Array> {
    this.#writable ??= new WritableStream<Uint8Array>({
      start: (controller) => {
        this.#sink = controller;
        const over = this.#error ?? this.#unread;
        if (over !== null) controller.error(over);
        // A sink's `abort()` is called only after its pending write, which waits for a peer that may never read.
        const { signal } = controller;
        onAbort(signal, () => {
          this.#sink = null;
          this.#abort(streamResetHere(this.peer, signal.reason));
        });
      },
      write: (bytes) =>
        this.write(bytes).catch((error: unknown) => {
          // A failed WritableStream calls neither `close()` nor `abort()`, so the peer would wait forever.
          if (!this.#hasEndedWriting) this.#abort(error as ClusterError);
          throw error;
        }),
      close: () => {
        this.end();
        if (this.#error !== null) throw this.#error;
      },
    });
    return this.#writable;
  }

  #wake(): void {
    this.#wakeReaders?.();
    this.#wakeReaders = null;
    this.#woken = null;
  }
}

/**
 * A writer that does not await its writes learns about a reset from `signal`. The ignored promise must not become an unhandled
 * rejection, or any peer could end this process by disconnecting.
 */
function markHandled(promise: Promise<void>): Promise<void> {
  promise.catch(() => undefined);
  return promise;
}
