/**
 * Hedged requests (Dean and Barroso, The Tail at Scale, 2013): when a response is late, the same request is sent to a second node.
 * The first response wins, and the other request is aborted.
 *
 * A response is late when it takes four times the 95th percentile. Hedging at the 95th percentile itself adds few requests but much
 * work: slow responses are mostly those to large requests, which are then executed twice. Simulated at 90% load, the slowest per
 * cent took twice as long with it. A request that hangs takes many times longer than either limit.
 *
 * It is different at a node that has often been late recently. There, a request without a response at the 95th percentile probably
 * hangs.
 */
import { type Clock, ClusterError, ControllerPool, onAbort, type TimerHandle } from '@cluster/core';
import { LatencyHistogram } from './latency-histogram.ts';

/** When a request is hedged, and how many may be. */
export interface HedgingOptions {
  /** The maximum number of hedged requests per original request. */
  readonly ratio: number;
  readonly quantile: number;
  readonly times: number;
  readonly delayMinMs: number;
}

/** Sends the request to one endpoint. The signal aborts when another endpoint has responded. */
export type Ask<T> = (signal: AbortSignal) => Promise<T>;

/** Options of one hedged request. */
export interface HedgeOptions {
  /** Aborts the requests in flight. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Hedges after this time even without latency history or beyond `hedging.ratio`, unless requests usually take that long. The caller must
   * limit such requests itself.
   */
  readonly stuckMs?: number | undefined;
  /** Reuses the signal of a request once it has responded, which is faster. Set it only if nothing keeps the signal longer. */
  readonly reuseSignals?: boolean | undefined;
}

/** The burst of hedged requests that is allowed after a quiet period. */
const budgetMax = 20;
/** With a smaller factor on the percentile, large requests alone would make many responses late, and their nodes suspect. */
const lateTimesMin = 2;

/** Knows which nodes were often late. */
export interface Lateness {
  /** Whether more of the node's recent responses were late than large requests explain. */
  hangsOften(nodeId: string): boolean;
  observe(nodeId: string, tookMs: number, isLate: boolean): void;
}

/** Decides when a response is late, and whether the request may be hedged. */
export class Hedging {
  /** @internal */
  readonly controllers = new ControllerPool();
  readonly #options: HedgingOptions;
  readonly #latencies = new LatencyHistogram();
  readonly #lateness: Lateness | undefined;
  /** Empty at first, so that the ratio of hedged requests is never exceeded, counted from the start. */
  #budget = 0;
  /** A response that takes this long counts against its node. */
  #lateMs = Infinity;

  constructor(options: HedgingOptions, lateness?: Lateness) {
    this.#options = options;
    this.#lateness = lateness;
  }

  /** An original request is sent. */
  deposit(): void {
    this.#budget = Math.min(budgetMax, this.#budget + this.#options.ratio);
  }

  /** Records the latency of a response. Cancelled requests are not recorded, or hanging nodes would raise the limit. */
  observe(latencyMs: number): void {
    this.#latencies.add(latencyMs);
  }

  /** Records how long a node took to respond to an original request. */
  answered(nodeId: string | undefined, tookMs: number): void {
    if (nodeId !== undefined) this.#lateness?.observe(nodeId, tookMs, tookMs >= this.#lateMs);
  }

  /** Records that an original request was cancelled, because the second node responded first. */
  givenUp(nodeId: string | undefined, afterMs: number): void {
    if (nodeId === undefined) return;
    // At a node that often hangs, requests are cancelled before they are late.
    if (afterMs >= this.#lateMs || this.#lateness?.hangsOften(nodeId) === true)
      this.#lateness?.observe(nodeId, afterMs, true);
  }

  /** How long to wait for this node's response before hedging; null = do not hedge. */
  delayMs(nodeId?: string): number | null {
    const { ratio, quantile, times, delayMinMs } = this.#options;
    if (ratio === 0) return null;
    const latencyMs = this.#latencies.quantile(quantile);
    if (latencyMs === null) return null;
    this.#lateMs = Math.max(delayMinMs, Math.max(lateTimesMin, times) * latencyMs);
    const isSuspect = nodeId !== undefined && this.#lateness?.hangsOften(nodeId) === true;
    return Math.max(delayMinMs, isSuspect ? latencyMs : times * latencyMs);
  }

  get hasBudget(): boolean {
    return this.#budget >= 1;
  }

  /** A hedged request is sent. */
  withdraw(): void {
    this.#budget--;
  }
}

/**
 * @param nodeId the node that `ask` sends to, if it is known.
 * @param askAnother called when the first response is late; null = there is no other node. It runs in a timer, and must not throw.
 * @returns the first response. An error that is the caller's fault counts as a response: every node would return it.
 */
export function hedge<T>(
  hedging: Hedging,
  clock: Clock,
  ask: Ask<T>,
  askAnother: () => Ask<T> | null,
  nodeId?: string,
  { reuseSignals, signal, stuckMs }: HedgeOptions = {},
): Promise<T> {
  return new Promise((resolve, reject) => {
    const open = new Set<AbortController>();
    let timer: TimerHandle | null = null;
    let firstError: unknown;
    const end = (): void => {
      timer?.cancel();
      removeListener();
      for (const stop of open) {
        open.delete(stop);
        stop.abort();
      }
    };
    const removeListener = onAbort(signal, end);
    const start = async (work: Ask<T>): Promise<void> => {
      const stop = reuseSignals === true ? hedging.controllers.take() : new AbortController();
      const startMs = clock.nowMs();
      open.add(stop);
      try {
        const answer = await work(stop.signal);
        if (!open.delete(stop)) return;
        if (reuseSignals === true) hedging.controllers.release(stop);
        const nowMs = clock.nowMs();
        hedging.observe(nowMs - startMs);
        const isFirstGivenUp = work !== ask && open.size > 0;
        end();
        resolve(answer);
        if (work === ask) hedging.answered(nodeId, nowMs - startMs);
        else if (isFirstGivenUp) hedging.givenUp(nodeId, nowMs - beganMs);
      } catch (error) {
        if (!open.delete(stop)) return;
        const isAnswer = ClusterError.is(error) && error.fault === 'caller';
        firstError ??= error;
        if (open.size > 0 && !isAnswer) return;
        end();
        reject(isAnswer ? error : firstError);
      }
    };
    const beganMs = clock.nowMs();
    hedging.deposit();
    const delayMs = hedging.delayMs(nodeId);
    void start(ask);
    // A request that throws synchronously has ended already.
    if (open.size === 0) return;
    const hedgeIfStuck = (afterMs: number): void => {
      if (stuckMs === undefined) return;
      timer = clock.setTimer(Math.max(0, stuckMs - afterMs), () => {
        const another = askAnother();
        if (another !== null) void start(another);
      });
    };
    if (delayMs === null) return hedgeIfStuck(0);
    timer = clock.setTimer(delayMs, () => {
      const another = hedging.hasBudget ? askAnother() : null;
      if (another === null) return hedgeIfStuck(delayMs);
      hedging.withdraw();
      void start(another);
    });
  });
}
