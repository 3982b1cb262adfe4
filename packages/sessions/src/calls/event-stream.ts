/**
 * The events of a session as a stream. It requests the next events when its reader is ready for them, so a slow reader blocks no
 * other.
 */
import { type Clock, ClusterError } from '@cluster/core';
import { Deadline, interruptible, onAbort } from '@cluster/core/support';
import { sessionsError } from '../errors.ts';
import { eventPollMs } from '../limits.ts';
import { answerKinds, decodeFailure, noBytes, type SessionRequest } from '../wire/call-wire.ts';
import { decodeEventPage, type EventPage } from '../wire/event-history.ts';
import { sessionCalls } from './call-arguments.ts';
import type { SendSessionRequest } from './session-calls.ts';

/** An item of a session's event stream. */
export type SessionEvent =
  /** An event that the session emitted. To resume after it, listen with `after: number`. */
  | { readonly type: 'Emitted'; readonly number: number; readonly body: Uint8Array }
  /**
   * Events up to this number were missed: the consumer fell behind the retained history, or the session ended or was
   * lost. Call the session to get its state.
   */
  | { readonly type: 'Overflow'; readonly number: number };

/** Options of `sessions.listen`. */
export interface ListenOptions {
  /** The last event number already seen. 0 replays all retained events. Default: only new events. */
  readonly after?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface EventStreamOptions {
  readonly clock: Clock;
  /** The number of this process, as in its calls. */
  readonly caller: number;
  readonly send: SendSessionRequest;
  /** How long a request may wait for events. Default 10 s. */
  readonly waitMs?: number | undefined;
}

/** A request for events. All listeners at the same position of a session share it. */
interface SharedRequest {
  /** Null: no node could respond. */
  readonly response: Promise<Uint8Array | null>;
  readonly controller: AbortController;
  listeners: number;
}

/** A listener that immediately got an empty response pauses, because too many others wait at that node. */
const pauseMs = 250;
/** These errors are transient: the next request may succeed. */
const transientCodes: ReadonlySet<string> = new Set(['MANAGER_SESSION_TIMEOUT', 'MANAGER_OVERLOADED']);
/** This process has ended the stream itself. */
const terminalCodes: ReadonlySet<string> = new Set(['MANAGER_STOPPED', 'TRANSPORT_CLOSED']);

/** The session event streams of one process. */
export class EventStreams {
  readonly #options: EventStreamOptions;
  /** The requests in flight, by position and session. */
  readonly #shared = new Map<string, SharedRequest>();
  #requestCount = 0;

  constructor(options: EventStreamOptions) {
    this.#options = options;
  }

  /** Fixes the start position immediately, then fetches events on demand. @throws ClusterError if an argument is invalid. */
  listen(sessionId: string, options: ListenOptions): AsyncIterableIterator<SessionEvent> {
    sessionCalls.check('sessions.listen', { sessionId }, options);
    const { after = null } = options;
    return interruptible(options.signal, (signal) => {
      const first = this.#ask(sessionId, after, signal);
      // The reader gets the error when it begins to read.
      first.catch(() => undefined);
      return this.#read(sessionId, first, after, signal);
    });
  }

  async *#read(
    sessionId: string,
    first: Promise<EventPage | null>,
    after: number | null,
    signal: AbortSignal | undefined,
  ): AsyncIterableIterator<SessionEvent> {
    const { clock } = this.#options;
    let known = after;
    for (let next = first; ; next = this.#ask(sessionId, known, signal)) {
      const askedMs = clock.nowMs();
      let page: EventPage | null;
      try {
        page = await next;
      } catch (error) {
        if (ClusterError.is(error) && terminalCodes.has(error.code)) return;
        throw error;
      }
      if (signal?.aborted === true) return;
      for (const [at, { number, body }] of (page?.events ?? []).entries()) {
        if (at === 0 && page?.isGap === true) yield { type: 'Overflow', number: number - 1 };
        yield { type: 'Emitted', number, body };
      }
      const isRefused = page?.events.length === 0 && known !== null && clock.nowMs() - askedMs < pauseMs;
      if (page === null || isRefused) await this.#pause(signal);
      known = page?.last ?? known;
    }
  }

  /** Null: no node could respond. */
  async #ask(
    sessionId: string,
    after: number | null,
    signal: AbortSignal | undefined,
  ): Promise<EventPage | null> {
    const bytes = await (after === null
      ? this.#request(sessionId, null, signal)
      : this.#share(sessionId, after, signal));
    return bytes && decodeEventPage(bytes);
  }

  #share(sessionId: string, after: number, signal: AbortSignal | undefined): Promise<Uint8Array | null> {
    const key = `${after} ${sessionId}`;
    const shared = this.#shared.get(key) ?? this.#startShared(key, sessionId, after);
    shared.listeners++;
    return new Promise((resolve, reject) => {
      const stopWaiting = onAbort(signal, () => {
        resolve(null);
        if (--shared.listeners > 0) return;
        this.#unshare(key, shared);
        shared.controller.abort();
      });
      void shared.response.then(resolve, reject).then(stopWaiting);
    });
  }

  #startShared(key: string, sessionId: string, after: number): SharedRequest {
    const controller = new AbortController();
    const response = this.#request(sessionId, after, controller.signal).finally(() =>
      this.#unshare(key, shared),
    );
    const shared: SharedRequest = { response, controller, listeners: 0 };
    this.#shared.set(key, shared);
    return shared;
  }

  #unshare(key: string, shared: SharedRequest): void {
    if (this.#shared.get(key) === shared) this.#shared.delete(key);
  }

  #request(
    sessionId: string,
    after: number | null,
    signal: AbortSignal | undefined,
  ): Promise<Uint8Array | null> {
    const number = ++this.#requestCount;
    const request: SessionRequest = {
      sessionId,
      caller: this.#options.caller,
      number,
      floor: number,
      epoch: 0,
      isRepeated: false,
      isRouted: true,
      isGivenUp: false,
      timeoutMs: after === null ? eventPollMs : (this.#options.waitMs ?? eventPollMs),
      actor: null,
      body: noBytes,
      extras: { asks: 'events', callers: [], after },
    };
    return new Promise((resolve, reject) => {
      const fail = (error: unknown): void => {
        stopWaiting();
        if (ClusterError.is(error) && transientCodes.has(error.code)) resolve(null);
        else reject(error);
      };
      let stopWaiting = (): void => undefined;
      const cancel = this.#options.send(request, {
        signal,
        hasKnown: () => false,
        onAnswer: (kind, _epoch, body) => {
          stopWaiting();
          try {
            if (kind === answerKinds.answered) resolve(body);
            else fail(decodeFailure(body));
          } catch (error) {
            fail(error);
          }
        },
        onError: fail,
      });
      stopWaiting = onAbort(signal, () => {
        cancel();
        resolve(null);
      });
    });
  }

  #pause(signal: AbortSignal | undefined): Promise<void> {
    return new Deadline(sessionsError, this.#options.clock, pauseMs, signal).sleep(pauseMs);
  }
}
