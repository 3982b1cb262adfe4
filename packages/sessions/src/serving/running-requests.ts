/**
 * Identifies the request whose handler makes a call, so that call cycles are detected.
 *
 * For that, the request is propagated in an async context through everything that its handler awaits. Before Node 24, this slows
 * every promise in the process, and session calls by a quarter. So a node turns it off when its handlers have called no session for
 * a long time, and turns it on permanently at the first sign that they do. Only a cycle that starts at a non-reentrant session can
 * precede such a sign. It waits until it times out, and a long wait is a sign, too.
 */
import type { MarkShared } from '@cluster/core/support';
import type { AsyncContext } from '../async-context.ts';
import type { SessionCall, SessionHandler } from '../handler.ts';
import type { PendingRequest } from './request-queue.ts';

export type Handled = ReturnType<SessionHandler['handle']>;

const requestsWithoutCalls = 1000;

export class RunningRequests {
  readonly #context: AsyncContext<PendingRequest> | undefined;
  readonly #markShared: MarkShared | undefined;
  /** How many more requests are propagated. */
  #left = requestsWithoutCalls;
  /** The request whose handler has not returned yet, if it is not propagated. */
  #current: PendingRequest | undefined;

  /** @param context absent: call cycles are not detected. */
  constructor(context: AsyncContext<PendingRequest> | undefined, markShared?: MarkShared) {
    this.#context = context;
    this.#markShared = markShared;
  }

  /** Requests are queued and batched, so the current async context of the application may be that of another caller. */
  detached<T>(work: () => T): T {
    return this.#context?.detach === undefined ? work() : this.#context.detach(work);
  }

  run(pending: PendingRequest, handler: SessionHandler, call: SessionCall): Handled {
    return this.detached(() => this.#run(pending, handler, call));
  }

  #run(pending: PendingRequest, handler: SessionHandler, call: SessionCall): Handled {
    const { body, extras } = pending.request;
    this.#markShared?.(body.buffer);
    if (this.#context === undefined) return handler.handle(body, call);
    if (handler.reentrant === true || (extras?.callers.length ?? 0) > 0) this.carryAll();
    if (this.#left-- > 0) return this.#context.run(pending, handler.handle.bind(handler, body, call));
    if (this.#left === -1) this.#context.disable?.();
    const outer = this.#current;
    this.#current = pending;
    try {
      return handler.handle(body, call);
    } finally {
      this.#current = outer;
    }
  }

  /** The request that waits for a call that is made now. */
  caller(): PendingRequest | null {
    const request = this.#context?.getStore() ?? this.#current;
    // Work that a handler has left behind, such as a timer, is not awaited.
    if (request === undefined || request.hasRun || request.isOver) return null;
    this.carryAll();
    return request;
  }

  /** Otherwise the context would slow down every promise for as long as the process runs. */
  stop(): void {
    this.#context?.disable?.();
  }

  /** Handlers may call sessions. */
  carryAll(): void {
    this.#left = Infinity;
  }
}
