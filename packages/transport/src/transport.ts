/** The transport for applications: it wraps the engine with promises, AbortSignals and asynchronous handlers. */
import {
  type Address,
  type Clock,
  ClusterError,
  type Done,
  type DumpTraceOptions,
  EventHub,
  type EventsOverflow,
  isPromise,
  type Logger,
  noRecording,
  onAbort,
  type Recording,
  toPromise,
  withReason,
} from '@cluster/core';
import { calls } from './arguments.ts';
import type { TransportConfigInput } from './generated/options.ts';
import { type Cancellable, TransportEngine } from './transport-engine.ts';
import type { EngineHandler, HandlerOptions, MessageContext } from './handlers.ts';
import type { ByteStream, StreamHandlers } from './peer/byte-stream.ts';
import type { ChannelStatus, PeerEvent, PeerStatus } from './status.ts';
import { aborted, handlerError } from './errors.ts';
import type { SendOptions } from './peer/calls.ts';
import type { TransportPorts } from './ports.ts';
import {
  closeAfterHandler,
  type StreamContext,
  type StreamHandler,
  type StreamHandlerOptions,
  type StreamOptions,
  TransportStream,
} from './stream.ts';

/**
 * Called in the order of arrival within a priority, without waiting for the last one to finish. What it returns is the answer;
 * what it throws goes to the caller as TRANSPORT_REMOTE_ERROR. The handler may keep `bytes`, unless it takes them `lent`. Its answer is copied at once.
 */
export type MessageHandler = (
  bytes: Uint8Array,
  context: MessageContext,
) => Uint8Array | void | Promise<Uint8Array | void>;

const noOptions: SendOptions = {};

/** The engine of a transport, for callers that need neither promises nor checks of their arguments. */
export let engineOf: (transport: Transport) => TransportEngine;

/** Every call checks its arguments first: `TRANSPORT_ARGUMENT_INVALID` says that one is wrong, and that nothing was sent. */
export class Transport {
  readonly #engine: TransportEngine;
  readonly #clock: Clock;
  readonly #events: EventHub<PeerEvent, EventsOverflow>;
  readonly #logger: Logger | undefined;
  readonly #recording: Recording;
  #local: Address | null = null;

  static {
    engineOf = (transport) => transport.#engine;
  }

  /** Prefer `startTransport` of `@cluster/transport/node`. @throws ClusterError `TRANSPORT_CONFIG_INVALID`. */
  constructor(config: TransportConfigInput, ports: TransportPorts) {
    this.#engine = new TransportEngine(config, ports);
    this.#clock = ports.clock;
    this.#logger = ports.logger;
    this.#recording = ports.recording ?? noRecording;
    this.#events = new EventHub({
      logger: ports.logger,
      onOverflow: (dropped) => ({ type: 'Overflow', dropped }),
    });
    this.#engine.onPeer((event) => {
      if (event.line === 'control') this.#events.publish(event);
    });
  }

  /** Listens, if there is an address to bind. */
  start(): Promise<this> {
    return toPromise((done) => {
      this.#engine.start((outcome) => {
        if (outcome.ok) this.#local = outcome.value;
        done(outcome.ok ? { ok: true, value: this } : outcome);
      });
    });
  }

  /** Where others reach this node. A transport that only dials has no address: host `''`, port 0. */
  get local(): Address {
    return this.#local ?? { host: '', port: 0 };
  }

  /** Deadline of a call that names none, in ms. */
  get requestTimeoutMs(): number {
    return this.#engine.config.requestTimeoutMs;
  }

  /** Sets the handler of a message type (1–65,535). @param options who may send it, and how often. */
  handle(
    typeId: number,
    handler: (bytes: Uint8Array<ArrayBuffer>, context: MessageContext) => ReturnType<MessageHandler>,
    options: HandlerOptions = {},
  ): void {
    calls.check('handle', { handler }, options);
    checkType(typeId, this.#engine.handles(typeId), options);
    const run: EngineHandler = (bytes, context, answer) => {
      const result = handler(bytes as Uint8Array<ArrayBuffer>, context);
      if (!isPromise(result)) {
        answer({ ok: true, value: result ?? undefined });
        return;
      }
      result.then(
        (value) => answer({ ok: true, value: value ?? undefined }),
        (error: unknown) => answer({ ok: false, error: handlerError(error) }),
      );
    };
    this.#engine.handle(typeId, run, options);
  }

  /**
   * Sends a request, and resolves to the answer of the remote handler. The bytes are copied at once. @throws ClusterError; its `retry`
   * says whether repeating is safe.
   */
  request(
    to: string,
    typeId: number,
    bytes: Uint8Array,
    options: SendOptions = noOptions,
  ): Promise<Uint8Array<ArrayBuffer>> {
    const mistake = mistakeIn('request', to, typeId, bytes, options);
    if (mistake !== null) return Promise.reject(mistake);
    return this.#call<Uint8Array>(options, to, (done) =>
      this.#engine.call(to, typeId, bytes, options, done),
    ) as Promise<Uint8Array<ArrayBuffer>>;
  }

  /**
   * Sends a message, and resolves when the remote handler has completed. With `ack: 'received'` it resolves on arrival. It rejects
   * when there is no handler.
   */
  send(
    to: string,
    typeId: number,
    bytes: Uint8Array,
    options: SendOptions & { readonly ack?: 'handled' | 'received' } = noOptions,
  ): Promise<void> {
    const mistake = mistakeIn('send', to, typeId, bytes, options);
    if (mistake !== null) return Promise.reject(mistake);
    const { priority, timeoutMs, traceparent, compress } = options;
    const until = options.ack === 'received' ? 'arrival' : 'answer';
    // Not an async function: while that waits, it would keep its arguments in memory, and with them the message.
    return this.#call<Uint8Array>(options, to, (done) =>
      this.#engine.call(to, typeId, bytes, { priority, timeoutMs, traceparent, compress, until }, done),
    ).then(toNothing);
  }

  /**
   * Sends a message, and promises nothing. Returns false when it was dropped: the queue is full, or the peer is unknown or
   * unreachable. The bytes are copied at once.
   */
  post(
    to: string,
    typeId: number,
    bytes: Uint8Array,
    options: Pick<SendOptions, 'priority' | 'traceparent' | 'compress'> = noOptions,
  ): boolean {
    const mistake = mistakeIn('post', to, typeId, bytes, options);
    if (mistake !== null) throw mistake;
    const { priority, traceparent, compress } = options;
    return this.#engine.post(to, typeId, bytes, priority, traceparent, compress);
  }

  /**
   * Whether little waits for this peer. Stop sending at false, and await `ready()`: then at most `readyBytes` and a message wait. Also
   * false for a peer that is unknown or cannot be reached.
   */
  isReady(to: string): boolean {
    return this.#engine.isReady(to);
  }

  /**
   * Resolves when little waits for this peer. A loop of `post`, with `await ready` now and then, is as fast as the peer, and takes
   * little memory. @throws ClusterError when the peer is unknown or cannot be reached, or `timeoutMs` (default: none) is over.
   */
  ready(to: string, options: Pick<SendOptions, 'signal' | 'timeoutMs'> = noOptions): Promise<void> {
    const mistake = calls.mistake('ready', { to }, options);
    if (mistake !== null) return Promise.reject(mistake);
    return this.#call<void>(options, to, (done) => {
      const stop = this.#engine.ready(to, done, options.timeoutMs);
      const cancel = (error: ClusterError): void => {
        stop();
        done({ ok: false, error });
      };
      return { peer: to, sent: false, cancel };
    });
  }

  /**
   * Opens a stream of bytes in both directions. The peer's handler of the type gets the other end.
   * @throws ClusterError when the peer is unknown, unreachable or closing, or takes no more streams.
   */
  openStream(to: string, typeId: number, options: StreamOptions = noOptions): TransportStream {
    calls.check('openStream', { to, typeId }, options);
    return new TransportStream(
      (handlers) => this.#engine.streams.open(to, typeId, handlers, options.priority, options.traceparent),
      this.#clock,
      options,
    );
  }

  /** Sets the handler of streams of a type (1-65,535), numbered apart from messages. @param options who may open them, and how often. */
  handleStream(typeId: number, handler: StreamHandler, options: StreamHandlerOptions = {}): void {
    calls.check('handleStream', { handler }, options);
    checkType(typeId, this.#engine.streams.handles(typeId), options);
    const onLateWrite = ({ code, advice }: ClusterError): void =>
      this.#logger?.log('error', 'write to a stream after its handler returned', { typeId, code, advice });
    const accept = (of: ByteStream): StreamHandlers => {
      let streamHandlers: StreamHandlers | undefined;
      const stream = new TransportStream((handlers) => {
        streamHandlers = handlers;
        return of;
      }, this.#clock);
      const { node: from, priority, traceparent } = of;
      const context: StreamContext = {
        from,
        typeId,
        priority,
        traceparent,
        get signal() {
          return stream.signal;
        },
      };
      const failed = (error: unknown): void => {
        const { code, message } = handlerError(error);
        stream.reset(code, message);
      };
      of.attended();
      const run = async (): Promise<void> => {
        const result = handler(stream, context);
        if (!isPromise(result)) return;
        await result;
        if (options.keepOpen !== true) closeAfterHandler(stream, onLateWrite);
      };
      void run()
        .catch(failed)
        .finally(() => of.released());
      return streamHandlers as StreamHandlers;
    };
    this.#engine.streams.handle(typeId, accept, options);
  }

  /** Round trip in ms. */
  ping(to: string, options: Pick<SendOptions, 'timeoutMs' | 'signal'> = {}): Promise<number> {
    const mistake = calls.mistake('ping', { to }, options);
    if (mistake !== null) return Promise.reject(mistake);
    const timeoutMs = options.timeoutMs ?? this.requestTimeoutMs;
    return this.#call(options, to, (done) => this.#engine.ping(to, timeoutMs, done));
  }

  /** Peers whose connection comes or goes, from now on. A reader more than 1,024 behind meets one `Overflow` in place of what it missed. */
  events(
    options: { readonly signal?: AbortSignal | undefined } = {},
  ): AsyncIterableIterator<PeerEvent | EventsOverflow> {
    return this.#events.subscribe(options);
  }

  /** Calls the listener when a peer's connection comes or goes. @returns a function that ends it. */
  onEvent(listener: (event: PeerEvent) => void): () => void {
    return this.#events.listen(listener);
  }

  /** @deprecated Use `onEvent`, which does the same. */
  onPeer(listener: (event: PeerEvent) => void): () => void {
    return this.onEvent(listener);
  }

  peers(): readonly PeerStatus[] {
    return this.#engine.peers();
  }

  /** Shows each peer, its connections and its streams, with their counters, times and windows. */
  channels(): readonly ChannelStatus[] {
    return this.#engine.channels();
  }

  /**
   * Replaces every connection to a node by a new one. Calls and streams go on there. A client makes its own anew.
   * @param to only those to this node, for example when the directory knows a better way.
   */
  renew(to?: string): void {
    if (to !== undefined) calls.check('renew', { to });
    this.#engine.renew(to);
  }

  /**
   * Refuses these certificates from now on, and closes their connections.
   * @param names all that are revoked: `node/<id>`, `client/<id>`, or `certificate/<SHA-256 fingerprint>` in lower case without colons.
   */
  revoke(names: ReadonlySet<string>): void {
    this.#engine.revoke(names);
  }

  /** The URL for `cluster-lab --live`; null unless the transport runs with `inspect: true`. */
  get inspectUrl(): string | null {
    return this.#recording.inspectUrl;
  }

  /**
   * Writes the recent steps to a file for `cluster-lab` and returns its path. Without a path, returns the trace as text.
   * @throws ClusterError `TRACE_DISABLED` unless the transport was started with `trace` or `inspect`.
   */
  dumpTrace(path?: string, options?: DumpTraceOptions): Promise<string> {
    return this.#recording.dump(path, options);
  }

  /** Tells the peers, lets handlers finish within `drainTimeoutMs`, and closes everything. You may call it more than once. */
  stop(): Promise<void> {
    // A class that extends this one may know the old name only.
    return this.close();
  }

  /** @deprecated Use `stop`, which does the same. */
  async close(): Promise<void> {
    await new Promise<void>((resolve) => {
      this.#engine.close(resolve);
    });
    this.#events.close();
    await this.#recording.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
  }

  #call<T>(
    { signal }: Pick<SendOptions, 'signal'>,
    to: string,
    start: (done: Done<T>) => Cancellable | null,
  ): Promise<T> {
    if (signal === undefined) return toPromise(start);
    return toPromise((done) => {
      if (signal.aborted) done({ ok: false, error: withReason(aborted(to, false), signal) });
      else this.#abortable(signal, start, done);
    });
  }

  /** A separate method: otherwise the listener would hold `start` in memory, and with it the sent message. */
  #abortable<T>(signal: AbortSignal, start: (done: Done<T>) => Cancellable | null, done: Done<T>): void {
    let call: Cancellable | null = null;
    const stopWaiting = onAbort(signal, () => {
      if (call !== null) this.#engine.cancel(call);
    });
    call = start((outcome) => {
      stopWaiting();
      if (!outcome.ok) withReason(outcome.error, signal);
      done(outcome);
    });
  }
}

const toNothing = (): void => undefined;

/**
 * The first mistake in the arguments of a call that sends a message; null: there is none. Usual arguments have a fast
 * check of their own, because there may be a million calls a second.
 */
function mistakeIn(
  call: 'request' | 'send' | 'post',
  to: string,
  typeId: number,
  bytes: Uint8Array,
  options: object,
): ClusterError | null {
  const isType = typeId > 0 && (typeId & 0xffff) === typeId;
  const isUsual = isType && typeof to === 'string' && to !== '' && bytes instanceof Uint8Array;
  if (isUsual && options === noOptions) return null;
  return calls.mistake(call, isUsual ? {} : { to, typeId, bytes }, options);
}

function checkType(typeId: number, isHandled: boolean, { limit }: HandlerOptions): void {
  if (!Number.isInteger(typeId) || typeId < 1 || typeId > 0xffff || isHandled) {
    throw new ClusterError({
      code: 'TRANSPORT_TYPE_INVALID',
      fault: 'caller',
      message: `The message type ${typeId} cannot be handled: it is not 1 to 65535, or has a handler already.`,
      advice: 'Give each message type one handler; 1-15 are raft, 16-63 the manager, 64 and up are free.',
    });
  }
  if (limit === undefined || (limit.perSecond > 0 && (limit.burst ?? 1) >= 1)) return;
  throw new ClusterError({
    code: 'TRANSPORT_CONFIG_INVALID',
    fault: 'caller',
    message: `The limit of message type ${typeId} lets nothing through.`,
    advice: 'Give perSecond above 0, and burst of at least 1.',
  });
}
