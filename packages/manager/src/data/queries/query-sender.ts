/**
 * Sends a batch of queries to one node, and passes on the outcome of each call as it arrives. It retries nothing.
 *
 * A node responds with the calls that have finished, so that a slow one does not delay them. The sender then collects the rest.
 */
import { type Clock, ClusterError } from '@cluster/core';
import { failureOf, LazySignal, onAbort } from '@cluster/core/support';
import { randomCaller } from '@cluster/sessions/support';
import { messageTimeoutMs } from '../../base/deadline.ts';
import { asClusterError, managerError } from '../../base/errors.ts';
import { controlTypeIds } from '../../network/messaging/control-messages.ts';
import type { MessengerComponent } from '../../network/messaging/ports.ts';
import {
  decodeResponse,
  encodeStep,
  noReport,
  type QueryCall,
  type QueryRequest,
} from '../../network/messaging/query-request.ts';
import type { Exchange, Receiver, SendQueries } from './ports.ts';
import { assertClientLimits, OlderPeers, receivedOutcome } from './query-translation.ts';

const cancelTimeoutMs = 5000;
/** What the transport may add to a request: its trace context. */
const traceBytesMax = 256;

export interface QuerySenderOptions {
  readonly clock: Clock;
  readonly messenger: Pick<MessengerComponent, 'messageBytesMax' | 'request'>;
  readonly role: 'node' | 'client';
  /** The only cluster that may run the queries. */
  readonly logId?: () => string | undefined;
}

export class QuerySender {
  readonly #options: QuerySenderOptions;
  readonly #olderPeers: OlderPeers;
  /** Random, because processes may share a certificate. */
  #nextId = randomCaller();

  constructor(options: QuerySenderOptions) {
    this.#options = options;
    this.#olderPeers = new OlderPeers(options.clock, options.messenger, options.role);
  }

  /**
   * @param group null: the default database of the actor.
   * @param onResponse learns whether the group is the sender's default database.
   */
  to(group: number | null, onResponse?: (isDefault: boolean) => void): SendQueries {
    return (to, batch, options, receiver) => {
      const { logId } = this.#options;
      const request: QueryRequest = { ...batch, group, logId: logId?.() ?? null };
      const exchange = { to, request, options, receiver, onResponse };
      return this.#olderPeers.send(exchange) ?? this.#exchange(exchange);
    };
  }

  async #exchange(exchange: Exchange): Promise<void> {
    const { clock, messenger, role } = this.#options;
    const { onResponse, options, receiver, request, to } = exchange;
    const { failFast = true, priority, signal, timeoutMs = request.timeoutMs, traceparent } = options;
    if (role === 'client') request.calls.forEach(assertClientLimits);
    const id = this.#nextId++;
    const dueMs = clock.nowMs() + timeoutMs;
    const start = encodeStep({ step: 'start', id, request });
    // The transport's own refusal comes too late: the next batch would overtake these calls.
    const bytesMax = request.calls.length > 1 ? messenger.messageBytesMax?.(to) : undefined;
    if (start.length + traceBytesMax > (bytesMax ?? Infinity)) return this.#sendSingly(exchange);
    const isOpen = request.calls.map(() => true);
    const stopCancelling = isOpen.length > 1 ? this.#followCancellations(exchange, id, isOpen) : null;
    const firstResponse = this.#olderPeers.began(to);
    let open = isOpen.length;
    try {
      let bytes: Uint8Array;
      try {
        const call = { failFast, priority, signal, timeoutMs, traceparent };
        bytes = await messenger.request(to, controlTypeIds.queries, start, call);
      } catch (error) {
        const older = firstResponse.failed(error, exchange);
        const isTooLarge = asClusterError(error).code === 'TRANSPORT_MESSAGE_TOO_LARGE';
        if (isTooLarge && open === 1) request.calls.forEach(assertClientLimits);
        if (older === null && (!isTooLarge || open === 1)) throw error;
        stopCancelling?.();
        return await (older ?? this.#sendSingly(exchange));
      }
      firstResponse.received();
      for (;;) {
        const response = decodeResponse(bytes);
        if ('refusal' in response) throw new ClusterError(response.refusal);
        onResponse?.(response.isDefault);
        if (response.finished.length === 0) throw unexpected(to);
        for (const { at, outcome } of response.finished) {
          if (isOpen[at] !== true) throw unexpected(to);
          isOpen[at] = false;
          open--;
          receiver.received(at, receivedOutcome(to, outcome), response);
        }
        if (open === 0) return;
        const call = { failFast, priority, signal, timeoutMs: messageTimeoutMs(dueMs - clock.nowMs()) };
        bytes = await messenger.request(
          to,
          controlTypeIds.queries,
          encodeStep({ step: 'collect', id }),
          call,
        );
      }
    } catch (error) {
      throw open < isOpen.length && request.kind === 'write' ? inDoubt(asClusterError(error)) : error;
    } finally {
      stopCancelling?.();
    }
  }

  /** For a batch that exceeds a low `messaging.messageBytesMax`. */
  async #sendSingly(exchange: Exchange): Promise<void> {
    const { options, receiver, request } = exchange;
    const signals = request.calls.map(() => new LazySignal());
    receiver.onCancel = (at) => signals[at]?.abort();
    const send = (call: QueryCall, at: number): Promise<void> => {
      const signal = signals[at] as LazySignal;
      const received: Receiver['received'] = (_, outcome, report) => receiver.received(at, outcome, report);
      return this.#exchange({
        ...exchange,
        request: { ...request, calls: [call] },
        options: { ...options, signal },
        receiver: { received, onCancel: null },
      })
        .catch((error: unknown) => received(0, { error }, noReport))
        .finally(signal.follow(options.signal));
    };
    await Promise.all(request.calls.map(send));
  }

  /**
   * Tells the node of cancelled calls. The transport's own cancellation is not enough even for all of them: it may cross a response.
   * @returns a function that stops it.
   */
  #followCancellations({ options, receiver, to }: Exchange, id: number, isOpen: boolean[]): () => void {
    const send = (positions: readonly number[]): void => {
      const bytes = encodeStep({ step: 'cancel', id, positions });
      const call = { failFast: true, priority: options.priority, timeoutMs: cancelTimeoutMs };
      // If it is lost, the calls end at their deadline.
      this.#options.messenger.request(to, controlTypeIds.queries, bytes, call).catch(() => null);
    };
    const cancelled: number[] = [];
    const flush = (): void => {
      const positions = cancelled.splice(0).filter((at) => isOpen[at]);
      if (positions.length > 0 && options.signal?.aborted !== true) send(positions);
    };
    const cancel = (at: number): void => {
      if (cancelled.push(at) === 1) void Promise.resolve().then(flush);
    };
    receiver.onCancel = cancel;
    const stopListening = onAbort(options.signal, () => send([]));
    return () => {
      if (receiver.onCancel === cancel) receiver.onCancel = null;
      stopListening();
    };
  }
}

const unexpected = (to: string): ClusterError =>
  managerError('MANAGER_MESSAGE_REFUSED', `The response of ${to} does not match the queries of its request.`);

/** The node has accepted the writes, so no failure to collect their results proves that they were not applied. */
function inDoubt(error: ClusterError): ClusterError {
  if (error.retry === 'unsafe') return error;
  // By this code, the caller knows that no retry can succeed.
  if (error.code === 'TRANSPORT_CLOSED')
    return new ClusterError({ ...failureOf(error), retry: 'unsafe', stateChanged: true, cause: error });
  return managerError('MANAGER_PEER_LOST', `The result of the write was lost. ${error.message}`, {
    cause: error,
    retry: 'unsafe',
    stateChanged: true,
  });
}
