/** Keeps the route of a response open until its body ends. The body is observed but not wrapped, so no chunk is copied. */
import { finished, Readable } from 'node:stream';
import type { Clock } from '@cluster/core';
import type { Route } from '../route.ts';
import { abortOutcome } from '../run.ts';
import type { FetchRequest } from './fetch-request.ts';

/** A body that the caller has not begun to read by then is no longer in flight. Many callers read only the status. */
const unreadMs = 1000;

/** Closes the route of a body that was abandoned halfway. */
const abandoned = new FinalizationRegistry<Route>((route) => route.done({ ok: true }));

export class OpenBodies {
  readonly #clock: Clock;
  readonly #stopped: AbortSignal;
  /** Those of the last `unreadMs`, oldest first. One timer serves them all, which is cheaper than one for each. */
  readonly #recent = new Map<Route, { readonly body: ReadableStream; readonly dueMs: number }>();
  #timer: ReturnType<Clock['setTimer']> | undefined;

  constructor(clock: Clock, stopped: AbortSignal) {
    this.#clock = clock;
    this.#stopped = stopped;
    stopped.addEventListener('abort', () => {
      this.#timer?.cancel();
      this.#recent.clear();
    });
  }

  /** Must not hold the response: Node cancels an unread body when its response is garbage-collected. */
  add(route: Route, { body, headers }: Response, request: FetchRequest): void {
    if (body === null || headers.get('content-length') === '0') return route.done({ ok: true });
    route.streaming();
    // It holds the request, whose signal must work until the body ends.
    finished(body as never, (error) => {
      this.#recent.delete(route);
      const { signal } = request.init;
      route.done(error && signal?.aborted ? abortOutcome(signal) : { ok: !error });
    });
    if (this.#stopped.aborted) return;
    this.#recent.set(route, { body, dueMs: this.#clock.nowMs() + unreadMs });
    this.#timer ??= this.#clock.setTimer(unreadMs, this.#closeUnread);
  }

  readonly #closeUnread = (): void => {
    const nowMs = this.#clock.nowMs();
    for (const [route, { body, dueMs }] of this.#recent) {
      if (dueMs > nowMs) {
        this.#timer = this.#clock.setTimer(dueMs - nowMs, this.#closeUnread);
        return;
      }
      this.#recent.delete(route);
      if (Readable.isDisturbed(body as never)) abandoned.register(body, route);
      else route.done({ ok: true });
    }
    this.#timer = undefined;
  };
}
