/**
 * A pool of threads or processes for long-running work. Each serves one caller at a time and starts on demand. Callers get fair shares of
 * the pool.
 */
import type { Clock, TimerHandle } from '@cluster/core';
import { aborted, FairQueue, onAbort, Shares } from '@cluster/core/support';
import type { Calls } from './messages.ts';
import { failed, Thread, type ThreadPort } from './thread.ts';

/** A process costs some 60 MB, and 0.3 s to start. */
const idleMs = 30_000;

export interface PooledWorker<C extends Calls> {
  readonly thread: Thread<C>;
  /** Returns the worker to the pool. */
  readonly leave: () => void;
}

interface Waiting {
  readonly sinceMs: number;
  go(): void;
}

/** How long the oldest item of a queue has waited; 0 if it is empty. */
export function longestWaitMs<T extends { readonly sinceMs: number }>(
  clock: Clock,
  queue: FairQueue<T>,
): number {
  if (queue.size === 0) return 0;
  return clock.nowMs() - Math.min(...[...queue.heads()].map(({ sinceMs }) => sinceMs));
}

export class WorkerPool<C extends Calls> {
  readonly #start: () => ThreadPort;
  readonly #clock: Clock;
  readonly #shares: Shares;
  /** Heavy work must also fit within these shares. */
  readonly #heavyShares: Shares;
  readonly #idle = new Map<Thread<C>, TimerHandle>();
  readonly #all = new Set<Thread<C>>();
  readonly #waiting = new FairQueue<Waiting>();
  readonly #heavyWaiting = new FairQueue<Waiting>();
  #isClosed = false;

  /**
   * @param clock ends idle workers.
   * @param max for all callers together; one alone gets half of them.
   * @param heavyMax for heavy work.
   */
  constructor(start: () => ThreadPort, clock: Clock, max: number, heavyMax: number = max) {
    this.#clock = clock;
    this.#start = start;
    this.#shares = new Shares(max);
    this.#heavyShares = new Shares(heavyMax);
  }

  /** How long the oldest caller has waited for a worker. */
  get queuedMs(): number {
    return Math.max(
      longestWaitMs(this.#clock, this.#waiting),
      longestWaitMs(this.#clock, this.#heavyWaiting),
    );
  }

  /** @throws ClusterError `MANAGER_ABORTED` when the signal aborts before a worker is free. */
  async take(caller = '', signal?: AbortSignal, isHeavy = false): Promise<PooledWorker<C>> {
    if (this.#fits(caller, isHeavy)) this.#add(caller, isHeavy);
    else if (!this.#isClosed) await this.#waitForWorker(caller, signal, isHeavy);
    if (this.#isClosed) throw failed('it is closed');
    const thread = this.#next();
    return { thread, leave: () => this.#leave(thread, caller, isHeavy) };
  }

  /** Kills the processes, and waits for the threads. */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (const queue of [this.#waiting, this.#heavyWaiting]) while (queue.size > 0) queue.shift()?.go();
    await Promise.all([...this.#all].map((thread) => this.#end(thread)));
  }

  #fits(caller: string, isHeavy: boolean): boolean {
    return this.#shares.fits(caller) && (!isHeavy || this.#heavyShares.fits(caller));
  }

  #add(caller: string, isHeavy: boolean, amount = 1): void {
    this.#shares.add(caller, amount);
    if (isHeavy) this.#heavyShares.add(caller, amount);
  }

  /** An idle thread, or a new one. */
  #next(): Thread<C> {
    const [idle] = this.#idle.keys();
    if (idle === undefined) {
      const thread = new Thread<C>(this.#start());
      this.#all.add(thread);
      return thread;
    }
    this.#idle.get(idle)?.cancel();
    this.#idle.delete(idle);
    return idle;
  }

  #leave(thread: Thread<C>, caller: string, isHeavy: boolean): void {
    if (thread.hasFailed || this.#isClosed) void this.#end(thread);
    else
      this.#idle.set(
        thread,
        this.#clock.setTimer(idleMs, () => void this.#end(thread)),
      );
    this.#add(caller, isHeavy, -1);
    // Heavy work comes first: there is always a worker that it may not take.
    const next = (): Waiting | undefined =>
      this.#heavyWaiting.shift((one) => this.#fits(one, true)) ??
      this.#waiting.shift((one) => this.#fits(one, false));
    for (let waiting = next(); waiting !== undefined; waiting = next()) waiting.go();
  }

  #waitForWorker(caller: string, signal: AbortSignal | undefined, isHeavy: boolean): Promise<void> {
    const queue = isHeavy ? this.#heavyWaiting : this.#waiting;
    return new Promise((resolve, reject) => {
      const waiting: Waiting = {
        sinceMs: this.#clock.nowMs(),
        go: () => {
          stopWaiting();
          this.#add(caller, isHeavy);
          resolve();
        },
      };
      queue.push(caller, waiting);
      const stopWaiting = onAbort(signal, () => {
        if (queue.remove(caller, waiting)) reject(aborted(signal as AbortSignal, { retry: 'safe' }));
      });
    });
  }

  #end(thread: Thread<C>): Promise<void> {
    this.#idle.get(thread)?.cancel();
    this.#idle.delete(thread);
    this.#all.delete(thread);
    return thread.end();
  }
}
