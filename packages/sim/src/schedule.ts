/**
 * The events of a world by their time: a binary heap, in which events of the same time keep the order in which they
 * were scheduled.
 */
import type { TimerHandle } from '@cluster/core';
import type { Host } from './host.ts';

/** For an event that concerns a host whatever process runs on it, e.g. a packet that arrives. */
export const anyIncarnation = -1;

export class Scheduled implements TimerHandle {
  readonly atMs: number;
  readonly seq: number;
  /** Null once cancelled. */
  run: (() => void) | null;
  /** The host on which it happens; null: on none (a fault, a client of the world). */
  readonly host: Host | null;
  /** The process that it belongs to: a timer ends with the process that has set it. */
  readonly incarnation: number;
  /** The traced step that has caused it. */
  readonly cause: number | null;
  /** It is a timer of the process: when several events are due at the same time, an event loop handles timers first. */
  readonly isTimer: boolean;
  /** The event has already been delayed by a slow host. */
  readonly waited: boolean;

  constructor(
    atMs: number,
    seq: number,
    run: (() => void) | null,
    host: Host | null,
    incarnation: number,
    cause: number | null,
    isTimer = false,
    waited = false,
  ) {
    this.atMs = atMs;
    this.seq = seq;
    this.run = run;
    this.host = host;
    this.incarnation = incarnation;
    this.cause = cause;
    this.isTimer = isTimer;
    this.waited = waited;
  }

  cancel(): void {
    this.run = null;
  }
}

const before = (a: Scheduled, b: Scheduled): boolean =>
  a.atMs < b.atMs || (a.atMs === b.atMs && a.seq < b.seq);

export class Schedule {
  #heap: Scheduled[] = [];
  #seq = 0;

  get size(): number {
    return this.#heap.length;
  }

  add(
    atMs: number,
    run: (() => void) | null,
    host: Host | null,
    incarnation: number,
    cause: number | null,
    isTimer = false,
    waited = false,
  ): Scheduled {
    const event = new Scheduled(atMs, this.#seq++, run, host, incarnation, cause, isTimer, waited);
    const heap = this.#heap;
    let at = heap.length;
    heap.push(event);
    while (at > 0) {
      const parent = (at - 1) >> 1;
      const above = heap[parent] as Scheduled;
      if (!before(event, above)) break;
      heap[at] = above;
      at = parent;
    }
    heap[at] = event;
    return event;
  }

  removeCancelled(): void {
    // A sorted list is a heap.
    this.#heap = this.#heap.filter(({ run }) => run !== null).sort((a, b) => (before(a, b) ? -1 : 1));
  }

  /** When the next event is due, cancelled ones included; Infinity when there is none. */
  get nextAtMs(): number {
    return this.#heap[0]?.atMs ?? Infinity;
  }

  pop(): Scheduled | undefined {
    const heap = this.#heap;
    const first = heap[0];
    const last = heap.pop();
    if (first === undefined || last === undefined || heap.length === 0) return first;
    let at = 0;
    for (;;) {
      let child = 2 * at + 1;
      if (child >= heap.length) break;
      if (child + 1 < heap.length && before(heap[child + 1] as Scheduled, heap[child] as Scheduled)) child++;
      const below = heap[child] as Scheduled;
      if (!before(below, last)) break;
      heap[at] = below;
      at = child;
    }
    heap[at] = last;
    return first;
  }
}
