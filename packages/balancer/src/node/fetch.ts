/** `balancer.fetch`: Node's `fetch` over the endpoints. The caller gets Node's own `Response`, so `url` and `clone()` work as usual. */
import { type Clock, ClusterError } from '@cluster/core';
import { addCallerFrames } from '@cluster/core/support';
import { calls } from '../arguments.ts';
import { attemptTimedOut } from '../errors.ts';
import { fetchFaultOf } from '../request-errors.ts';
import type { Route } from '../route.ts';
import { abortOutcome, type Runner, type RunOptions } from '../run.ts';
import { followRedirect, isRedirect } from './fetch-redirect.ts';
import { FetchRequest } from './fetch-request.ts';
import { OpenBodies } from './open-bodies.ts';

/** The options of `fetch`, and those of `run` that say how to route and retry. `priority` has the meaning that `fetch` gives it. */
export interface FetchOptions
  extends RequestInit, Omit<RunOptions, 'idempotent' | 'isEndpointError' | 'priority' | 'signal'> {
  /** Whether the request may be executed twice. Default: true for GET, HEAD, OPTIONS, PUT, DELETE and QUERY. */
  readonly idempotent?: boolean | undefined;
}

/** An attempt that the endpoint has failed: with a 5xx response, or with an error. */
type Failure = { readonly mayRetry: boolean } & (
  | { readonly response: Response }
  | { readonly error: unknown }
);

/** Frees the connection of a response that the caller will not get. */
const discard = (response: Response | undefined): void => void response?.body?.cancel().catch(() => {});

export class Fetcher {
  readonly #runner: Runner;
  readonly #clock: Clock;
  readonly #bodies: OpenBodies;
  /** Read once, so that a program may assign the balancer's `fetch` to the global one. */
  readonly #send = globalThis.fetch;

  constructor(runner: Runner, clock: Clock) {
    this.#runner = runner;
    this.#clock = clock;
    this.#bodies = new OpenBodies(clock, runner.stopped);
  }

  readonly fetch = async (input: string | URL | Request, init?: FetchOptions): Promise<Response> => {
    const options = init ?? {};
    /** The last 5xx response. It tells the caller more than a later connection error. */
    let response: Response | undefined;
    try {
      calls.check('fetch', {}, options);
      const request = new FetchRequest(input, options);
      const loading = request.loadBody();
      if (loading !== undefined) await loading;
      request.init.signal?.throwIfAborted();
      const routing = 'priority' in options ? { ...options, priority: undefined } : options;
      const tried: string[] = [];
      for (let route = this.#runner.first(routing); ;) {
        const result = await this.#attempt(route, request, options);
        if (!('mayRetry' in result)) return (discard(response), result);
        if ('response' in result) {
          discard(response);
          response = result.response;
        }
        tried.push(route.nodeId);
        const next = this.#runner.retry(
          routing,
          tried,
          result.mayRetry && request.upload?.isUnread !== false,
        );
        if (next !== null) route = next;
        else if ('response' in result) return result.response;
        else if (response !== undefined) return response;
        else throw result.error;
      }
    } catch (error) {
      discard(response);
      throw addCallerFrames(error);
    }
  };

  /** Closes the route, or leaves that to the end of the body. Throws an error that is not the endpoint's fault. */
  async #attempt(route: Route, request: FetchRequest, options: FetchOptions): Promise<Response | Failure> {
    const { attemptTimeoutMs = Infinity, idempotent = request.isIdempotent } = options;
    const { init, upload } = request;
    const { nodeId } = route;
    const timeout = attemptTimeoutMs === Infinity ? undefined : new AbortController();
    const timer =
      timeout &&
      this.#clock.setTimer(attemptTimeoutMs, () => timeout.abort(attemptTimedOut(nodeId, attemptTimeoutMs)));
    let signal = init.signal ?? null;
    if (timeout) signal = signal ? AbortSignal.any([signal, timeout.signal]) : timeout.signal;
    const redirectsItself = !idempotent && (init.redirect ?? 'follow') === 'follow';
    let isRedirected = false;
    try {
      const url = request.urlAt(nodeId);
      const sent = { ...init, signal };
      if (upload !== undefined) sent.body = upload.open();
      if (redirectsItself) sent.redirect = 'manual';
      const send = this.#send;
      let response = await send(url, sent);
      if (redirectsItself && isRedirect(response)) {
        isRedirected = true;
        discard(response);
        response = await followRedirect(send, response, request, signal);
      }
      // The endpoint is not responsible for another server to which it has redirected.
      if (response.redirected && new URL(response.url).origin !== new URL(url).origin)
        route.done({ ok: true });
      else if (response.status < 500) this.#bodies.add(route, response, request);
      else {
        route.done({ ok: false, error: { status: response.status } });
        return { response, mayRetry: idempotent };
      }
      return response;
    } catch (error) {
      if (init.signal?.aborted) {
        route.done(abortOutcome(init.signal));
        throw init.signal.reason;
      }
      const isTimeout = ClusterError.is(error) && error === timeout?.signal.reason;
      const fault = isTimeout ? 'unknown' : fetchFaultOf(error, nodeId);
      if (fault === null || upload?.hasFailed === true) {
        route.done();
        throw error;
      }
      route.done({ ok: false, error });
      return { error, mayRetry: idempotent || (fault === 'connect' && !isRedirected) };
    } finally {
      timer?.cancel();
    }
  }
}
