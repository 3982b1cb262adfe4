/** The threads or processes of a node for long-running work. They start on demand, serve any of its databases, and end when idle. */
import type { Clock, TimerHandle } from '@cluster/core';
import type { FairSlots, SlotRequest } from './fair-slots.ts';
import type { IdleConnections } from './idle-connections.ts';
import type { Calls } from './messages.ts';
import { type SharedFile, SharedThread } from './shared-thread.ts';
import type { Thread, ThreadPort } from './thread.ts';

/** A process costs some 60 MB, and 0.3 s to start. */
const idleMs = 30_000;

export interface PooledWorker<C extends Calls> {
  /** A connection to the file, which no other lease has. */
  readonly thread: Thread<C>;
  /** Returns the worker to the pool. */
  readonly leave: () => void;
}

export interface WorkerWithSlot<C extends Calls> extends PooledWorker<C> {
  /** Frees the slot before `leave` does. The caller keeps the worker, beyond the limit of the slots. */
  readonly freeSlot: () => void;
}

interface Worker<C extends Calls> {
  readonly thread: SharedThread<C>;
  readonly leases: Map<Thread<C>, SharedFile>;
  idleTimer: TimerHandle | null;
  /** It has served a file that is closed, and ends with its last lease. */
  isStale: boolean;
}

export class WorkerPool<C extends Calls> {
  readonly #start: (path: string) => ThreadPort;
  readonly #clock: Clock;
  readonly #max: number;
  readonly #connections: IdleConnections | undefined;
  /** In the order in which they were started. The first ones are preferred, so that the others can end. */
  readonly #workers = new Set<Worker<C>>();
  readonly #ending = new Set<Promise<unknown>>();

  /**
   * @param clock ends idle workers.
   * @param max beyond so many leases, they share workers. Processes, which may be killed, are limited by their slots instead.
   * @param connections without it, they stay open for as long as their worker runs.
   */
  constructor(
    start: (path: string) => ThreadPort,
    clock: Clock,
    max: number = Infinity,
    connections?: IdleConnections,
  ) {
    this.#connections = connections;
    this.#start = start;
    this.#clock = clock;
    this.#max = max;
  }

  /** Leases a worker once one of the slots is free. @throws as {@link FairSlots.take} */
  take(slots: FairSlots, request: SlotRequest): Promise<WorkerWithSlot<C>> {
    return slots.take(request, (free) => {
      const { thread, leave } = this.lease(request.file);
      return {
        thread,
        freeSlot: free,
        leave: () => {
          leave();
          free();
        },
      };
    });
  }

  /** The file must not be closed. */
  lease(file: SharedFile): PooledWorker<C> {
    const worker = this.#choose(file);
    worker.idleTimer?.cancel();
    const thread = worker.thread.connect(file, (connection) => !worker.leases.has(connection));
    worker.leases.set(thread, file);
    this.#connections?.use(file, thread);
    let hasLeft = false;
    const leave = (): void => {
      if (hasLeft) return;
      hasLeft = true;
      this.#connections?.release(file, thread, () => worker.thread.suspend(thread));
      this.#leave(worker, thread);
    };
    return { thread, leave };
  }

  /** Kills the processes that work for this file, and waits for its calls on threads. The work of other files continues. */
  async close(file: SharedFile): Promise<void> {
    const closing: Promise<void>[] = [];
    this.#connections?.forget(file);
    for (const worker of this.#workers) {
      if (!worker.thread.hasServed(file)) continue;
      const { leases } = worker;
      const own = [...leases.keys()].filter((connection) => leases.get(connection) === file);
      for (const connection of own) leases.delete(connection);
      worker.isStale = true;
      if (leases.size === 0) closing.push(this.#end(worker));
      else if (own.length > 0) closing.push(worker.thread.disconnect(file));
    }
    await Promise.all([...closing, ...(this.#workers.size === 0 ? this.#ending : [])]);
  }

  #choose(file: SharedFile): Worker<C> {
    for (const worker of this.#workers)
      if (worker.leases.size === 0 && worker.thread.hasFailed) void this.#end(worker);
    const usable = [...this.#workers].filter(({ isStale, thread }) => !isStale && !thread.hasFailed);
    const idle = usable.find(({ leases }) => leases.size === 0);
    if (idle !== undefined) return idle;
    // A call in flight may be a long one.
    if (usable.length >= this.#max)
      return usable.reduce((best, worker) =>
        (worker.thread.pending - best.thread.pending || worker.leases.size - best.leases.size) < 0
          ? worker
          : best,
      );
    const thread = new SharedThread<C>(this.#start(file.path));
    const worker: Worker<C> = { thread, leases: new Map(), idleTimer: null, isStale: false };
    this.#workers.add(worker);
    return worker;
  }

  #leave(worker: Worker<C>, connection: Thread<C>): void {
    if (!worker.leases.delete(connection) || worker.leases.size > 0) return;
    if (worker.isStale || worker.thread.hasFailed) void this.#end(worker);
    else worker.idleTimer = this.#clock.setTimer(idleMs, () => void this.#end(worker));
  }

  #end(worker: Worker<C>): Promise<void> {
    worker.idleTimer?.cancel();
    this.#workers.delete(worker);
    const ending: Promise<void> = worker.thread.end().then(() => void this.#ending.delete(ending));
    this.#ending.add(ending);
    return ending;
  }
}
