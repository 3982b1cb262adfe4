/** `Balancer.run`: picks an endpoint, calls the user's function, reports the outcome, and retries on another endpoint. */
import { type Clock, ClusterError } from '@cluster/core';
import { onAbort } from '@cluster/core/support';
import type { LoadReport } from './core/endpoint.ts';
import type { PickRequest } from './pick-request.ts';
import { aborted, attemptTimedOut, balancerStopped, noEndpoint } from './errors.ts';
import { wasNotSent } from './request-errors.ts';
import type { Outcome, Route } from './route.ts';

/** One attempt of {@link Balancer.run}. */
export interface Attempt {
  /** The endpoint to send the request to. */
  readonly nodeId: string;
  /** 1 for the first attempt. */
  readonly number: number;
  /** Aborts if the attempt times out, or if the caller's signal aborts while the attempt is in flight. */
  readonly signal: AbortSignal;
  /** Passes on the load that the endpoint reported in its response. */
  readonly reportLoad: (load: LoadReport) => void;
  /**
   * Call it when you begin to pass on a streamed response or a WebSocket, and return only when that has ended. The latency is measured up
   * to this call, and `attemptTimeoutMs` and `routeTtlMs` no longer apply. A later error counts against the endpoint, but is not retried.
   */
  readonly streaming: () => void;
}

/** How {@link Balancer.run} routes and retries a request. */
export interface RunOptions extends PickRequest {
  /** The maximum number of attempts, each on another endpoint. Default: 3. */
  readonly attempts?: number | undefined;
  /** An attempt that takes longer fails with `BALANCER_ATTEMPT_TIMEOUT`, and is retried if `idempotent`. Default: no timeout. */
  readonly attemptTimeoutMs?: number | undefined;
  /**
   * Declares that the request may be executed twice, so that it is retried after any error of an endpoint. Default false: it is retried
   * only after a refused connection, a failed DNS lookup, a connect timeout, or a `ClusterError` with `retry: 'safe'`.
   */
  readonly idempotent?: boolean | undefined;
  /**
   * Whether an error may be the endpoint's fault. If not, it is rethrown without a retry and does not count towards ejection.
   * Default: every error except a `ClusterError` with `fault: 'caller'`.
   */
  readonly isEndpointError?: ((error: unknown) => boolean | Promise<boolean>) | undefined;
  /**
   * Cancels the call with `BALANCER_ABORTED`, which is not an error of the endpoint. An endpoint that keeps running into
   * `AbortSignal.timeout()` is skipped, but not ejected.
   */
  readonly signal?: AbortSignal | undefined;
}

const attemptsDefault = 3;
/** Failed retries that are allowed in a burst, and that each request earns. */
const [budgetMax, budgetPerRequest] = [100, 0.1];

const isEndpointErrorByDefault = (error: unknown): boolean =>
  !(ClusterError.is(error) && error.fault === 'caller');

/** The outcome of a request that its caller's signal has ended. */
export const abortOutcome = ({ reason }: AbortSignal): Outcome => ({
  ok: null,
  abortedBy: (reason as Partial<Error> | null)?.name === 'TimeoutError' ? 'timeout' : 'caller',
});

export class Runner {
  readonly #clock: Clock;
  readonly #pick: (request: PickRequest) => Route | null;
  /**
   * The retry budget prevents a retry storm when all endpoints fail. Only a failed retry spends from it, so any number of requests can fail
   * over from one dead endpoint.
   */
  #budget = budgetMax;
  readonly #stop = new AbortController();
  /** Aborts when the balancer stops. */
  readonly stopped: AbortSignal = this.#stop.signal;

  constructor(clock: Clock, pick: (request: PickRequest) => Route | null) {
    this.#clock = clock;
    this.#pick = pick;
  }

  async run<T>(send: (attempt: Attempt) => T | PromiseLike<T>, options: RunOptions): Promise<T> {
    const { idempotent = false, signal } = options;
    if (signal?.aborted && !this.stopped.aborted) throw aborted(signal);
    const tried: string[] = [];
    for (let route = this.first(options); ;) {
      const result = await this.#attempt(route, tried.length + 1, send, options);
      if (result.ok) return result.value;
      tried.push(route.nodeId);
      const next = this.retry(options, tried, idempotent || wasNotSent(result.error, route.nodeId));
      if (next === null) throw result.error;
      route = next;
    }
  }

  /** The route of a request's first attempt. */
  first(request: PickRequest): Route {
    if (this.stopped.aborted) throw balancerStopped();
    this.#budget = Math.min(budgetMax, this.#budget + budgetPerRequest);
    const route = this.#pick(request);
    if (route === null) throw noEndpoint();
    return route;
  }

  /**
   * Call it after each failed attempt.
   * @param tried the endpoints of all attempts so far.
   * @returns the route of the next attempt, or null if there is none.
   */
  retry(
    request: PickRequest & Pick<RunOptions, 'attempts'>,
    tried: readonly string[],
    isSafe: boolean,
  ): Route | null {
    const { attempts = attemptsDefault, exclude = [] } = request;
    if (tried.length > 1) this.#budget = Math.max(0, this.#budget - 1);
    if (!isSafe || tried.length >= attempts || this.#budget < 1) return null;
    return this.#pick({ ...request, exclude: [...exclude, ...tried] });
  }

  stop(): void {
    this.#stop.abort();
  }

  /** Always closes the route. Returns the error of a failed endpoint if it may be retried, and throws any other. */
  async #attempt<T>(
    route: Route,
    number: number,
    send: (attempt: Attempt) => T | PromiseLike<T>,
    { attemptTimeoutMs, isEndpointError = isEndpointErrorByDefault, signal }: RunOptions,
  ): Promise<{ readonly ok: true; readonly value: T } | { readonly ok: false; readonly error: unknown }> {
    const { nodeId } = route;
    const controller = new AbortController();
    let load: LoadReport | undefined;
    let interrupt: (error: ClusterError) => void;
    const interrupted = new Promise<never>((_resolve, reject) => {
      interrupt = (error) => {
        reject(error);
        controller.abort(error);
      };
    });
    const removeListener = onAbort(signal, () => interrupt(aborted(signal, true)));
    const timer =
      attemptTimeoutMs === undefined || attemptTimeoutMs === Infinity
        ? undefined
        : this.#clock.setTimer(attemptTimeoutMs, () => interrupt(attemptTimedOut(nodeId, attemptTimeoutMs)));
    const reportLoad = (reported: LoadReport): void => void (load = reported);
    let isStreaming = false;
    const streaming = (): void => {
      isStreaming = true;
      timer?.cancel();
      route.streaming();
    };
    const start = async (): Promise<T> =>
      send({ nodeId, number, signal: controller.signal, reportLoad, streaming });
    try {
      const value = await Promise.race([interrupted, start()]);
      route.done({ ok: true, load });
      return { ok: true, value };
    } catch (error) {
      if (signal?.aborted) {
        route.done({ ...abortOutcome(signal), load });
        throw aborted(signal, true);
      }
      const hasFailed = controller.signal.aborted || (await isEndpointError(error));
      // A stream that is cut has no error response.
      route.done({ ok: !hasFailed, load, error: isStreaming ? undefined : error });
      if (hasFailed && !isStreaming) return { ok: false, error };
      throw error;
    } finally {
      // Has no effect if an outcome was reported.
      route.done();
      timer?.cancel();
      removeListener();
    }
  }
}
