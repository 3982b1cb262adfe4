import type { Transport } from '@cluster/transport';
import { engineOf, handlerError } from '@cluster/transport/internal';
import type { MessengerComponent, SendOptions } from '../components.ts';
import { managerError } from '../errors.ts';
import {
  CallbackList,
  complete,
  type Done,
  type MetricsRegistry,
  onAbort,
  toPromise,
  withReason,
} from '@cluster/core';
import { controlTypeIds, messageTypeIds } from '../messages/messages.ts';
import type { IsFar } from './directory.ts';
import type { Loopback } from './loopback.ts';

/** Statements and rows. Not sessions and messages of the application: the compressed length could give away a secret in them. */
const compressible: ReadonlySet<number> = new Set([messageTypeIds.Query, controlTypeIds.rows]);

/**
 * @param scope label of the transport's series in the registry.
 * @param loopback delivers messages of a node to itself; null for a client.
 * @param isFar statements and rows for these nodes are compressed, where the transport finds that it pays.
 */
export function messengerComponent(
  transport: Transport,
  registry: MetricsRegistry,
  scope: Readonly<Record<string, string>>,
  loopback: Loopback | null = null,
  isFar?: IsFar,
): MessengerComponent {
  const connected = new Set(
    transport
      .peers()
      .filter(({ session }) => session === 'up')
      .map(({ peer }) => peer),
  );
  /** Peers whose connection was closed because it was idle: the next message opens another. */
  const closedIdle = new Set<string>();
  const onLost = new Map<string, CallbackList>();
  transport.onEvent(({ type, peer, reason }) => {
    if (type === 'up') connected.add(peer);
    else connected.delete(peer);
    if (reason === 'TRANSPORT_CONNECTION_IDLE') closedIdle.add(peer);
    else closedIdle.delete(peer);
    if (type === 'down') onLost.get(peer)?.runAll();
  });

  /** It makes no signal of its own, because that would cost several times as much as the request. */
  const requestOrLose = async (
    to: string,
    typeId: number,
    bytes: Uint8Array,
    options: SendOptions = {},
  ): Promise<Uint8Array> => {
    const { signal } = options;
    if (signal?.aborted === true) return transport.request(to, typeId, bytes, options);
    const engine = engineOf(transport);
    let call: ReturnType<typeof engine.call> = null;
    let isLost = false as boolean;
    const cancel = (): void => void (call && engine.cancel(call));
    const lost = (): void => {
      isLost = true;
      cancel();
    };
    let waiting = onLost.get(to);
    if (waiting === undefined) onLost.set(to, (waiting = new CallbackList()));
    const link = waiting.add(lost);
    const stopWaiting = onAbort(signal, cancel);
    try {
      return await toPromise((done) => (call = engine.call(to, typeId, bytes, options, done)));
    } catch (error) {
      if (!isLost || signal?.aborted) throw withReason(error as Error, signal);
      throw managerError('MANAGER_PEER_LOST', `The connection to ${to} was lost before its answer came.`, {
        cause: error,
      });
    } finally {
      stopWaiting();
      waiting.delete(link);
      if (waiting.isEmpty) onLost.delete(to);
    }
  };

  const { requestTimeoutMs } = transport;
  const request: MessengerComponent['request'] = (
    to,
    typeId,
    bytes,
    { failFast, priority, signal, timeoutMs, traceparent },
  ) => {
    if (loopback?.isFor(to) === true)
      return loopback.request(typeId, bytes, { signal, timeoutMs: timeoutMs ?? requestTimeoutMs });
    const compress = isFar?.(to) === true ? compressible.has(typeId) : undefined;
    const isPlain = (priority ?? signal ?? timeoutMs ?? traceparent ?? compress) === undefined;
    const options = isPlain ? undefined : { priority, signal, timeoutMs, traceparent, compress };
    const answer =
      failFast === true
        ? requestOrLose(to, typeId, bytes, options)
        : transport.request(to, typeId, bytes, options);
    // The first message shows whether the peer can still be reached.
    if (closedIdle.has(to)) answer.catch(() => closedIdle.delete(to));
    return answer;
  };
  const requestFor = (done: Done<Uint8Array>, ...sent: Parameters<typeof request>): void =>
    void complete(() => request(...sent), done);

  return {
    address: transport.local,
    requestTimeoutMs,
    handle: (typeId, roles, handler, { lent } = { lent: false }) => {
      transport.handle(typeId, handler, { roles, lent, compress: compressible.has(typeId) && isFar });
      loopback?.handle(typeId, roles, handler);
    },
    request,
    direct: {
      errorOf: handlerError,
      request: (to, typeId, bytes, options, done) => {
        const { failFast, priority, signal, timeoutMs, traceparent } = options;
        const isPlain =
          (signal ?? traceparent) === undefined && failFast !== true && !compressible.has(typeId);
        if (!isPlain || loopback?.isFor(to) === true || closedIdle.has(to))
          requestFor(done, to, typeId, bytes, options);
        else engineOf(transport).call(to, typeId, bytes, { priority, timeoutMs, lent: true }, done);
      },
      handle: (typeId, handler) => {
        engineOf(transport).handle(typeId, handler, { roles: ['node'], lent: true });
        loopback?.handle(typeId, ['node'], (bytes, context) =>
          toPromise((done) =>
            handler(bytes, context, (outcome) =>
              done(outcome.ok ? { ok: true, value: outcome.value?.slice() } : outcome),
            ),
          ),
        );
      },
    },
    deliver: (to, typeId, bytes, { priority, signal, timeoutMs }) => {
      if (loopback?.isFor(to) !== true)
        return transport.send(to, typeId, bytes, { ack: 'received', priority, signal, timeoutMs });
      loopback.deliver(typeId, bytes);
      return Promise.resolve();
    },
    ping: (to, { signal, timeoutMs }) =>
      loopback?.isFor(to) === true ? Promise.resolve(0) : transport.ping(to, { signal, timeoutMs }),
    isConnected: (peer) => connected.has(peer) || closedIdle.has(peer),
    onPeer: (listener) =>
      void transport.onEvent(({ type, peer, reason }) => listener({ up: type === 'up', peer, reason })),
    close: () => transport.stop(),
    metrics: () => {
      const value = (name: string): number => registry.value(name, scope);
      return {
        messages_sent: value('messages_sent'),
        messages_received: value('messages_received'),
        bytes_sent: value('bytes_sent'),
        bytes_received: value('bytes_received'),
        messages_dropped: value('messages_dropped'),
        failed_sends: value('failed_sends'),
        connection_errors: value('connection_errors'),
        active_connections: value('active_connections'),
        messages_resent: value('resends'),
        reconnects: value('reconnects'),
        handler_errors: value('handler_errors'),
        peers_connected: connected.size,
        relayed_connections: transport.channels().filter(({ connection }) => connection?.isRelayed === true)
          .length,
        queue_depth: value('queue_depth'),
        request_duration_ms: value('request_duration_ms'),
      };
    },
  };
}
