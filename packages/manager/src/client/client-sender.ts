/**
 * Session calls from a client. It sends them to any node, which forwards them to the owner.
 *
 * When a node fails or does not respond, the client retries on the next. The caller ID and request number stay the same,
 * so the session deduplicates the retry.
 */
import type { Clock, ClusterError } from '@cluster/core';
import {
  answerKinds,
  type CallListener,
  decodeSessionAnswer,
  encodeSessionRequest,
  noBytes,
  type SendSessionRequest,
  type SessionRequest,
  slotOf,
} from '@cluster/sessions/support';
import type { SendOptions } from '../network/messaging/ports.ts';
import { Deadline } from '../base/deadline.ts';
import { asClusterError, managerError, stoppedMeanwhile } from '../base/errors.ts';
import { typeOf } from '../network/messaging/message-type.ts';
import { Semaphore } from '../base/semaphore.ts';

export interface ClientSenderOptions {
  readonly clock: Clock;
  readonly messenger: {
    request(to: string, typeId: number, bytes: Uint8Array, options: SendOptions): Promise<Uint8Array>;
  };
  /** The nodes that may be asked. */
  readonly targets: () => readonly string[];
  /** How long one node may take before the client tries another one. */
  readonly attemptTimeoutMs: number;
}

const pauseMs = 25;
/** The default `inboundCallsMax`: a node refuses more. */
const callsMax = 4096;
/** Timeout of the message that cancels a call. */
const cancelTimeoutMs = 1000;

export class ClientSender {
  readonly #options: ClientSenderOptions;
  /**
   * Epochs by slot, as nodes have reported them. A first request carries one, so that its retry does not run after the slot's state
   * was lost.
   */
  readonly #epochs = new Map<number, number>();
  /** A permit covers one attempt, so a slow session does not hold it for long. */
  readonly #permits: Semaphore;
  #preferred = 0;

  constructor(options: ClientSenderOptions) {
    this.#options = options;
    this.#permits = new Semaphore(options.clock, callsMax);
  }

  readonly send: SendSessionRequest = (request, listener) => {
    void this.#send(request, listener);
    return () => this.#cancel(request);
  };

  /** Cancels a call, so that its handler can end early. If the message is lost, the handler runs to completion. */
  #cancel(request: SessionRequest): void {
    const { messenger, targets } = this.#options;
    const nodes = targets();
    const to = nodes[this.#preferred % Math.max(1, nodes.length)];
    const epoch = request.epoch === 0 ? (this.#epochs.get(slotOf(request.sessionId)) ?? 0) : request.epoch;
    if (to === undefined || epoch === 0) return;
    const givenUp = {
      ...request,
      epoch,
      isRouted: false,
      isGivenUp: true,
      timeoutMs: cancelTimeoutMs,
      body: noBytes,
    };
    const bytes = encodeSessionRequest(givenUp, givenUp);
    messenger
      .request(to, typeOf(bytes), bytes, { timeoutMs: cancelTimeoutMs, failFast: true })
      .catch(() => undefined);
  }

  async #send(request: SessionRequest, listener: CallListener): Promise<void> {
    const { signal } = listener;
    const isGivenUp = (): boolean => signal?.aborted === true;
    const { clock, attemptTimeoutMs, messenger, targets } = this.#options;
    const slot = slotOf(request.sessionId);
    const dueMs = clock.nowMs() + request.timeoutMs;
    let epoch = request.epoch === 0 ? (this.#epochs.get(slot) ?? 0) : request.epoch;
    let isRepeated = false;
    let last: ClusterError | undefined;
    // A listener gets its response when there is an event.
    const isListening = request.extras?.asks === 'events';
    const permits = isListening ? null : this.#permits;
    for (let attempt = 1; ; attempt++) {
      const hasPermit = permits?.takeNow() !== null || (await this.#awaitPermit(dueMs, signal));
      const leftMs = dueMs - clock.nowMs();
      if (!hasPermit || isGivenUp() || leftMs <= 0) {
        if (hasPermit) permits?.release();
        return isGivenUp() ? undefined : listener.onError(timedOut(request, isRepeated, last));
      }
      const nodes = targets();
      const at = this.#preferred;
      const to = nodes[at % Math.max(1, nodes.length)];
      const attemptMs = isListening ? leftMs : attemptTimeoutMs;
      try {
        if (to === undefined)
          throw managerError('MANAGER_NO_ENDPOINT', 'No node is known to send the call to.');
        const bytes = encodeSessionRequest(
          { ...request, isRouted: false },
          { epoch, isRepeated, timeoutMs: leftMs },
        );
        const timeoutMs = Math.ceil(Math.min(attemptMs, leftMs));
        const answer = decodeSessionAnswer(
          await messenger.request(to, typeOf(bytes), bytes, {
            timeoutMs,
            signal,
            failFast: true,
          }),
        );
        if (isGivenUp()) return;
        const { kind } = answer;
        const hasLostNothing =
          kind === answerKinds.lost && answer.body.length === 0 && !isRepeated && !listener.hasKnown();
        if (kind !== answerKinds.epoch && kind !== answerKinds.moved && !hasLostNothing)
          return listener.onAnswer(kind, answer.epoch, answer.body, epoch);
        if (answer.epoch > 0) this.#epochs.set(slot, answer.epoch);
        const hasLearned = answer.epoch > epoch && kind !== answerKinds.moved;
        if (hasLearned) epoch = answer.epoch;
        else await this.#pause();
      } catch (error) {
        if (isGivenUp()) return;
        last = asClusterError(error);
        if (last.code === 'TRANSPORT_CLOSED') return listener.onError(stoppedMeanwhile(last, isRepeated));
        // The request itself is invalid, for example too large, so every node would refuse it.
        if (last.fault === 'caller') return listener.onError(last);
        // A request with epoch 0 only asks for the epoch, and cannot have run.
        if (last.retry !== 'safe' && epoch > 0) isRepeated = true;
        if (this.#preferred === at) this.#preferred = (at + 1) % Math.max(1, nodes.length);
        if (attempt % Math.max(1, nodes.length) === 0) await this.#pause();
      } finally {
        permits?.release();
      }
    }
  }

  /** False: the call has timed out or was aborted. */
  #awaitPermit(dueMs: number, signal: AbortSignal | undefined): Promise<boolean> {
    const { clock } = this.#options;
    return this.#permits.wait(new Deadline(clock, dueMs - clock.nowMs(), signal), 'MANAGER_OVERLOADED').then(
      () => true,
      () => false,
    );
  }

  #pause(): Promise<void> {
    return new Deadline(this.#options.clock, pauseMs, undefined).sleep(pauseMs);
  }
}

function timedOut(
  { sessionId }: SessionRequest,
  isRepeated: boolean,
  cause: ClusterError | undefined,
): ClusterError {
  const reason = cause === undefined ? '' : ` Last error: ${cause.message}`;
  return managerError('MANAGER_SESSION_TIMEOUT', `The call to session ${sessionId} timed out.${reason}`, {
    retry: isRepeated ? 'unsafe' : 'safe',
    ...(cause === undefined ? {} : { cause }),
  });
}
