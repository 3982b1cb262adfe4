import type { LoadReport } from './core/endpoint.ts';
import type { RouteReason } from './core/explanation.ts';

/** The outcome of a routed request. */
export interface Outcome {
  /**
   * False if the endpoint failed (connection refused, timeout, server error). An application error such as "no such table" is ok. Null:
   * unknown.
   */
  readonly ok: boolean | null;
  /**
   * With `ok: false`: what the request threw. If it is the endpoint's response, the endpoint is ejected only once its requests have
   * succeeded elsewhere.
   */
  readonly error?: unknown;
  /**
   * Default, also for an invalid value: the time since the pick. If `ok` is null, the request was cancelled after this time, and counts as
   * slow.
   */
  readonly latencyMs?: number | undefined;
  /** The load that the endpoint reported in its response. */
  readonly load?: LoadReport | undefined;
  /**
   * With `ok: null`: the caller's deadline (`timeout`) or the caller itself ended the request. Its time counts as slow, but never ejects
   * the endpoint. An endpoint with only timeouts is skipped.
   */
  readonly abortedBy?: 'timeout' | 'caller' | undefined;
}

/** Ends the route that a slot had at its n-th use. */
export type Close = (outcome: Outcome, slot: number, uses: number) => void;

/** Exempts a route from expiry. @returns the time since its pick; undefined if it is closed. */
export type BeginStream = (slot: number, uses: number) => number | undefined;

const unknownOutcome: Outcome = { ok: null };

/** The endpoint picked for a request. It counts as one request in flight until `done`, disposal or expiry. */
export class Route {
  readonly nodeId: string;
  /** `probe`: the request tests an endpoint that was ejected or is failing; `panic`: no candidate is healthy. */
  readonly reason: RouteReason;
  // Two small integers: one combined number would be too large to be stored unboxed.
  readonly #slot: number;
  readonly #uses: number;
  #close: Close | null;
  #beginStream: BeginStream | undefined;
  /** The latency of a stream. */
  #firstByteMs: number | undefined;

  /** @param close all routes of a balancer share it, so it gets the slot and use count of the route that ends. @internal */
  constructor(
    nodeId: string,
    reason: RouteReason,
    close: Close,
    slot: number = 0,
    uses: number = 0,
    beginStream?: BeginStream,
  ) {
    this.nodeId = nodeId;
    this.reason = reason;
    this.#close = close;
    this.#slot = slot;
    this.#uses = uses;
    this.#beginStream = beginStream;
  }

  /**
   * Call it when the headers of a streamed response arrive, or when a WebSocket opens. The latency is measured up to this call. The route
   * stays in flight until `done`, and no longer expires.
   */
  streaming(): void {
    if (this.#close !== null) this.#firstByteMs ??= this.#beginStream?.(this.#slot, this.#uses);
  }

  /** Only the first call counts. Without an argument, the outcome counts as unknown. */
  done(outcome?: Outcome | null): void {
    const close = this.#close;
    if (close === null) return;
    this.#close = null;
    const given = outcome ?? unknownOutcome;
    // With an unknown outcome, a latency would mean that the request was cancelled for being slow.
    const hasStreamed = this.#firstByteMs !== undefined && typeof given.ok === 'boolean';
    close(
      hasStreamed ? { ...given, latencyMs: given.latencyMs ?? this.#firstByteMs } : given,
      this.#slot,
      this.#uses,
    );
  }

  /** Closes a route that was not reported. Its outcome counts as unknown. */
  [Symbol.dispose](): void {
    this.done();
  }
}
