/**
 * The threads of a node for short queries: usually one, and more while queries have to wait. A node with several databases has a spare one
 * for a database that has none, so that its query does not wait for a slow query of another.
 */
import type { Clock, ClusterError, Done, TimerHandle } from '@cluster/core';
import { aborted, onAbort, Shares, ticketOf, toPromise } from '@cluster/core/support';
import { DatabaseQueue } from '../threads/database-queue.ts';
import { IdleConnections } from '../threads/idle-connections.ts';
import type { ReaderCalls } from '../threads/messages.ts';
import { type SharedFile, SharedThread } from '../threads/shared-thread.ts';
import { failed, type Thread, type ThreadPort } from '../threads/thread.ts';

/** One database gets half of them. */
const threadsMax = 8;
/**
 * How long a query waits before a further thread is started for it. To start one takes about as long, and costs 9 MB. On a machine that is
 * short of CPUs, queries wait although none is long, and a further thread would not help.
 */
const growAfterMs = 100;
/** Further threads end when none has been needed for this time. Each keeps what its largest queries have allocated. */
const shrinkAfterMs = 20_000;
/** Threads that have served a closed file are replaced after this time, once for all files that close meanwhile. */
const replaceAfterMs = 1000;
const closed = (): ClusterError => failed('it is closed');

/** The connection of one thread to one file. */
export type ReaderThread = Thread<ReaderCalls>;
type Reader = SharedThread<ReaderCalls>;

interface Waiting {
  readonly file: SharedFile;
  readonly sinceMs: number;
  readonly done: Done<ReaderThread>;
}

export class ReadPool {
  readonly #start: (path: string) => ThreadPort;
  readonly #clock: Clock;
  readonly #threadsMin: number;
  /** Null for the only database of a node. */
  readonly #connections: IdleConnections | null;
  /** The open files, each with the time when one of its queries was last served. */
  readonly #servedMs = new Map<SharedFile, number>();
  readonly #all = new Set<Reader>();
  #idle: Reader[] = [];
  /** The threads that are not ready yet. */
  readonly #starting = new Set<Reader>();
  readonly #busy = new Map<ReaderThread, { readonly reader: Reader; readonly file: SharedFile }>();
  /** Threads that have served a closed file. They continue until their replacements are ready. */
  readonly #stale = new WeakSet<Reader>();
  readonly #shares = new Shares(threadsMax);
  /** Queries without a thread. */
  readonly #waiting = new DatabaseQueue<Waiting>();
  /** When the latest thread became ready. */
  #readyMs = 0;
  #growTimer: TimerHandle | null = null;
  #shrinkTimer: TimerHandle | null = null;
  #replaceTimer: TimerHandle | null = null;
  /** When the further threads were last needed. */
  #busyMs = -Infinity;
  /** The threads that are ending. */
  readonly #retiring = new Map<Reader, Promise<void>>();

  constructor(start: (path: string) => ThreadPort, clock: Clock, hasSpare = false) {
    this.#threadsMin = hasSpare ? 2 : 1;
    this.#connections = hasSpare ? new IdleConnections(clock, threadsMax / 2) : null;
    this.#start = start;
    this.#clock = clock;
  }

  /** The first file of a node starts the threads, so that no query has to wait for them. */
  open(file: SharedFile): void {
    if (this.#servedMs.size === 0) this.#replenish(file);
    this.#servedMs.set(file, -Infinity);
  }

  waiting(file: SharedFile): number {
    return this.#waiting.sizeOf(file);
  }

  /** How long no query of this file was served while others had to wait. */
  stuckMs(file: SharedFile): number {
    return Math.min(this.queuedMs(file), this.#clock.nowMs() - (this.#servedMs.get(file) ?? -Infinity));
  }

  /** How long its oldest query has waited. */
  queuedMs(file: SharedFile): number {
    return Math.max(0, this.#clock.nowMs() - this.#waiting.oldestMs(file));
  }

  /** Waits for the running queries of this file, and refuses new ones. The last file ends all threads. */
  async close(file: SharedFile): Promise<void> {
    this.#servedMs.delete(file);
    this.#connections?.forget(file);
    for (const { done } of this.#waiting.drain(file)) done({ ok: false, error: closed() });
    for (const reader of this.#all) if (reader.hasServed(file)) this.#stale.add(reader);
    if (this.#servedMs.size === 0) return this.#endAll();
    // No call for this file is queued behind the query of another.
    const inUse = new Set(
      [...this.#busy.values()].flatMap((lease) => (lease.file === file ? [] : lease.reader)),
    );
    const closing = [...this.#all].flatMap((reader) => {
      const disconnected = reader.disconnect(file);
      return inUse.has(reader) ? [] : [disconnected];
    });
    for (const [reader, ended] of this.#retiring) if (reader.hasServed(file)) closing.push(ended);
    this.#replaceTimer ??= this.#clock.setTimer(replaceAfterMs, this.#replaceStale);
    await Promise.all(closing);
  }

  /**
   * A thread for one query. It must be a short one: a thread inside a statement cannot be ended.
   * @param signal aborts when the caller cancels, which removes the query from the queue. Its ticket has the priority.
   */
  take(file: SharedFile, caller = '', signal?: AbortSignal): Promise<ReaderThread> {
    if (!this.#servedMs.has(file)) return Promise.reject(closed());
    while (this.#idle.at(-1)?.hasFailed === true) this.#end(this.#idle.pop() as Reader);
    const idle = this.#mayTake(file) ? this.#idle.pop() : undefined;
    if (this.#idle.length < this.#threadsMin && this.#hasFurther) this.#busyMs = this.#clock.nowMs();
    if (idle !== undefined) return Promise.resolve(this.#lease(idle, file));
    return toPromise((done) => {
      const ticket = ticketOf(signal);
      const waiting: Waiting = {
        file,
        sinceMs: this.#clock.nowMs(),
        done: (outcome) => {
          stopWaiting();
          ticket?.endWait();
          done(outcome);
        },
      };
      // Starting a thread may throw.
      if (this.#all.size === 0) this.#add(file);
      this.#waiting.push(file, caller, waiting, ticket?.priority);
      ticket?.beginWait();
      const stopWaiting = onAbort(signal, () => {
        if (!this.#waiting.remove(file, caller, waiting)) return;
        ticket?.endWait();
        done({ ok: false, error: aborted(signal as AbortSignal, { retry: 'safe' }) });
      });
      this.#growTimer ??= this.#clock.setTimer(growAfterMs, this.#grow);
    });
  }

  giveBack(thread: ReaderThread): void {
    const reader = this.#release(thread);
    if (reader === undefined) return;
    if (!reader.hasFailed) return this.#setIdle(reader);
    this.#end(reader);
    this.#refill();
  }

  /** Instead of {@link giveBack}: ends the thread, which frees its memory. */
  retire(thread: ReaderThread): void {
    const reader = this.#release(thread);
    if (reader === undefined) return;
    this.#end(reader);
    const [file] = this.#servedMs.keys();
    if (file !== undefined && this.#all.size < this.#threadsMin) this.#add(file);
    this.#refill();
  }

  /** Whether more threads are ready than the pool always keeps. */
  get #hasFurther(): boolean {
    return this.#all.size - this.#starting.size > this.#threadsMin;
  }

  readonly #fits = ({ path }: SharedFile): boolean => this.#shares.fits(path);

  /** Only a database without a thread gets the spare one. */
  readonly #mayTake = (file: SharedFile): boolean =>
    this.#fits(file) && (this.#idle.length >= this.#threadsMin || this.#shares.of(file.path) === 0);

  #lease(reader: Reader, file: SharedFile): ReaderThread {
    const thread = reader.connect(file);
    this.#connections?.use(file, thread);
    this.#busy.set(thread, { reader, file });
    this.#shares.add(file.path);
    return thread;
  }

  #release(thread: ReaderThread): Reader | undefined {
    const lease = this.#busy.get(thread);
    if (lease === undefined) return undefined;
    const { reader, file } = lease;
    this.#busy.delete(thread);
    this.#shares.remove(file.path);
    this.#connections?.release(file, thread, () => reader.suspend(thread));
    if (this.#servedMs.has(file)) this.#servedMs.set(file, this.#clock.nowMs());
    return reader;
  }

  #setIdle(reader: Reader): void {
    this.#idle.push(reader);
    this.#endStale();
    this.#dispatch();
  }

  #endStale(): void {
    for (const reader of this.#idle) if (this.#stale.has(reader) && this.#hasFurther) this.#end(reader);
  }

  /** Starts threads until the minimum is reached without the stale ones. */
  #replenish(file: SharedFile): void {
    const fresh = [...this.#all].filter((reader) => !this.#stale.has(reader)).length;
    for (let count = fresh; count < this.#threadsMin; count++) this.#add(file);
  }

  readonly #replaceStale = (): void => {
    this.#replaceTimer = null;
    this.#endStale();
    const [file] = this.#servedMs.keys();
    if (file !== undefined) this.#replenish(file);
  };

  async #endAll(): Promise<void> {
    for (const timer of [this.#growTimer, this.#shrinkTimer, this.#replaceTimer]) timer?.cancel();
    this.#growTimer = this.#shrinkTimer = this.#replaceTimer = null;
    for (const thread of this.#busy.keys()) this.#release(thread);
    for (const reader of this.#all) this.#end(reader);
    await Promise.all(this.#retiring.values());
  }

  /** Gives the idle threads to the queries that wait. */
  #dispatch(): void {
    while (this.#idle.length > 0) {
      const next = this.#waiting.shift(({ file }) => this.#mayTake(file));
      if (next === undefined) return;
      this.#servedMs.set(next.file, this.#clock.nowMs());
      next.done({ ok: true, value: this.#lease(this.#idle.pop() as Reader, next.file) });
    }
  }

  /** After a thread has ended: replaces it if queries wait. */
  #refill(): void {
    this.#dispatch();
    const file = this.#waiting.files.find(this.#fits);
    if (file !== undefined && this.#starting.size === 0) this.#add(file);
  }

  #end(reader: Reader): void {
    if (!this.#all.delete(reader)) return;
    this.#starting.delete(reader);
    this.#idle = this.#idle.filter((idle) => idle !== reader);
    this.#retiring.set(
      reader,
      reader.end().then(() => void this.#retiring.delete(reader)),
    );
  }

  readonly #shrink = (): void => {
    const leftMs = this.#busyMs + shrinkAfterMs - this.#clock.nowMs();
    this.#shrinkTimer = leftMs > 0 ? this.#clock.setTimer(leftMs, this.#shrink) : null;
    if (leftMs > 0) return;
    // The thread that has been idle for longest comes first.
    for (const reader of this.#idle.slice(0, -this.#threadsMin)) this.#end(reader);
    if (this.#all.size > this.#threadsMin)
      this.#shrinkTimer = this.#clock.setTimer(shrinkAfterMs, this.#shrink);
  };

  /** Starts a thread, which serves the first waiting query when it is ready. */
  #add(file: SharedFile): void {
    const reader: Reader = new SharedThread(this.#start(file.path));
    this.#all.add(reader);
    if (this.#all.size > this.#threadsMin)
      this.#shrinkTimer ??= this.#clock.setTimer(shrinkAfterMs, this.#shrink);
    this.#starting.add(reader);
    // This call does nothing. Its response shows that the thread is ready.
    reader.connect(file).call('stop', [], (outcome) => {
      if (!this.#starting.delete(reader)) return;
      this.#readyMs = this.#clock.nowMs();
      if (outcome.ok || !reader.hasFailed) return this.#setIdle(reader);
      this.#end(reader);
      // One query gets the error, so that the attempts end.
      this.#waiting.shift((waiting) => this.#fits(waiting.file))?.done(outcome);
      this.#refill();
    });
  }

  /** Starts a further thread if a query has waited for too long, and not only because a thread was not ready. */
  readonly #grow = (): void => {
    this.#growTimer = null;
    const { files } = this.#waiting;
    if (files.length === 0) return;
    const servable = files.filter(this.#fits);
    const queuedMs = Math.max(0, ...servable.map((file) => this.queuedMs(file)));
    const waitedMs = Math.min(queuedMs, this.#clock.nowMs() - this.#readyMs);
    const isLate = waitedMs >= growAfterMs;
    this.#growTimer = this.#clock.setTimer(
      isLate ? growAfterMs : Math.max(1, growAfterMs - waitedMs),
      this.#grow,
    );
    if (isLate && this.#starting.size === 0) this.#add(servable[0] as SharedFile);
  };
}
