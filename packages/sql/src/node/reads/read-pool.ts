/** The pool of threads for short queries: usually one, and more while queries have to wait. */
import { type Clock, type ClusterError, type Done, type TimerHandle, toPromise } from '@cluster/core';
import { aborted, FairQueue, onAbort } from '@cluster/core/support';
import type { ReaderCalls } from '../threads/messages.ts';
import { failed, Thread, type ThreadPort } from '../threads/thread.ts';
import { longestWaitMs } from '../threads/worker-pool.ts';

const threadsMax = 4;
/**
 * How long a query waits before a further thread is started for it. To start one takes about as long, and costs 9 MB. On a machine that is
 * short of CPUs, queries wait although none is long, and a further thread would not help.
 */
const growAfterMs = 100;
/** Further threads end when none has been needed for this time. Each keeps what its largest queries have allocated. */
const shrinkAfterMs = 20_000;
const closed = (): ClusterError => failed('it is closed');

export type ReaderThread = Thread<ReaderCalls>;

interface Waiting {
  readonly sinceMs: number;
  readonly done: Done<ReaderThread>;
}

export class ReadPool {
  readonly #start: () => ThreadPort;
  readonly #clock: Clock;
  readonly #idle: ReaderThread[] = [];
  readonly #all = new Set<ReaderThread>();
  /** Queries without a thread. Callers are served round-robin. */
  readonly #waiting = new FairQueue<Waiting>();
  /** Since when queries have waited without any being served; null: none waits. */
  #stuckSinceMs: number | null = null;
  /** Number of threads that are not ready yet. */
  #starting = 0;
  /** When the latest thread became ready. */
  #readyMs = 0;
  #growTimer: TimerHandle | null = null;
  #shrinkTimer: TimerHandle | null = null;
  /** When several threads were last busy at the same time. */
  #busyMs = -Infinity;
  /** The threads that are ending. */
  readonly #retiring = new Set<Promise<unknown>>();
  #isClosed = false;

  constructor(start: () => ThreadPort, clock: Clock) {
    this.#start = start;
    this.#clock = clock;
  }

  /** Starts the first thread, so that no query has to wait for it. */
  prepare(): void {
    this.#add();
  }

  get waiting(): number {
    return this.#waiting.size;
  }

  /** How long no query was served while others had to wait. */
  get stuckMs(): number {
    return this.#stuckSinceMs === null ? 0 : this.#clock.nowMs() - this.#stuckSinceMs;
  }

  /** How long the oldest query has waited. */
  get queuedMs(): number {
    return longestWaitMs(this.#clock, this.#waiting);
  }

  /** Waits for the running queries, and refuses new ones. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#growTimer?.cancel();
    this.#shrinkTimer?.cancel();
    for (let next = this.#waiting.shift(); next !== undefined; next = this.#waiting.shift())
      next.done({ ok: false, error: closed() });
    await Promise.all([...this.#retiring, ...[...this.#all].map((thread) => thread.close())]);
    this.#all.clear();
    this.#idle.length = 0;
  }

  /**
   * A thread for one query. It must be a short one: a thread inside a statement cannot be ended.
   * @param signal aborts when the caller cancels, which removes the query from the queue.
   */
  take(caller = '', signal?: AbortSignal): Promise<ReaderThread> {
    if (this.#isClosed) return Promise.reject(closed());
    const idle = this.#idle.pop();
    if (this.#idle.length === 0 && this.#all.size - this.#starting > 1) this.#busyMs = this.#clock.nowMs();
    if (idle !== undefined) return Promise.resolve(idle);
    return toPromise((done) => {
      const waiting: Waiting = {
        sinceMs: this.#clock.nowMs(),
        done: (outcome) => {
          stopWaiting();
          done(outcome);
        },
      };
      this.#waiting.push(caller, waiting);
      this.#stuckSinceMs ??= waiting.sinceMs;
      const stopWaiting = onAbort(signal, () => {
        if (this.#waiting.remove(caller, waiting))
          done({ ok: false, error: aborted(signal as AbortSignal, { retry: 'safe' }) });
      });
      if (this.#all.size === 0) this.#add();
      this.#growTimer ??= this.#clock.setTimer(growAfterMs, this.#grow);
    });
  }

  giveBack(thread: ReaderThread): void {
    if (!this.#all.has(thread)) return;
    this.#stuckSinceMs = null;
    if (thread.hasFailed) {
      this.#all.delete(thread);
      if (this.#waiting.size > 0) this.#add();
      return;
    }
    const next = this.#waiting.shift();
    if (next === undefined) {
      this.#idle.push(thread);
      return;
    }
    if (this.#waiting.size > 0) this.#stuckSinceMs = this.#clock.nowMs();
    next.done({ ok: true, value: thread });
  }

  /** Instead of {@link giveBack}: ends the thread, which frees its memory. */
  retire(thread: ReaderThread): void {
    if (this.#isClosed || !this.#all.delete(thread)) return;
    const closing: Promise<unknown> = thread.close().then(() => this.#retiring.delete(closing));
    this.#retiring.add(closing);
    if (this.#all.size === 0 || this.#waiting.size > 0) this.#add();
  }

  readonly #shrink = (): void => {
    const leftMs = this.#busyMs + shrinkAfterMs - this.#clock.nowMs();
    this.#shrinkTimer = leftMs > 0 ? this.#clock.setTimer(leftMs, this.#shrink) : null;
    if (leftMs > 0) return;
    // The thread that has been idle for longest comes first.
    while (this.#all.size > 1 && this.#idle.length > 1) this.retire(this.#idle.shift() as ReaderThread);
    if (this.#all.size > 1) this.#shrinkTimer = this.#clock.setTimer(shrinkAfterMs, this.#shrink);
  };

  /** Starts a thread, which serves the first waiting query when it is ready. */
  #add(): void {
    const thread: ReaderThread = new Thread(this.#start());
    this.#all.add(thread);
    if (this.#all.size > 1) this.#shrinkTimer ??= this.#clock.setTimer(shrinkAfterMs, this.#shrink);
    this.#starting++;
    // This call does nothing. Its response shows that the thread is ready.
    thread.call('stop', [], () => {
      this.#starting--;
      this.#readyMs = this.#clock.nowMs();
      // The query gets the error from the failed thread.
      if (thread.hasFailed) this.#waiting.shift()?.done({ ok: true, value: thread });
      this.giveBack(thread);
    });
  }

  /** Starts a further thread if a query has waited for too long, and not only because a thread was not ready. */
  readonly #grow = (): void => {
    this.#growTimer = null;
    if (this.#waiting.size === 0 || this.#all.size >= threadsMax) return;
    const waitedMs = Math.min(this.queuedMs, this.#clock.nowMs() - this.#readyMs);
    const isDue = this.#starting === 0 && waitedMs >= growAfterMs;
    if (isDue) this.#add();
    this.#growTimer = this.#clock.setTimer(
      isDue ? growAfterMs : Math.max(1, growAfterMs - waitedMs),
      this.#grow,
    );
  };
}
