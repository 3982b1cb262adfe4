/**
 * Admission control: a wait queue for a limited resource. It is round-robin between callers, and by priority for each caller. Each
 * waiter is woken once: waking all of them to compete would make the cost of a burst quadratic.
 */
import type { Clock } from '@cluster/core';
import { FairQueue, onAbort, Shares, ticketOf } from '@cluster/core/support';
import type { Deadline } from './deadline.ts';
import type { ManagerErrorCode } from './errors.ts';

export class WaitQueue<T> {
  readonly #clock: Clock;
  readonly #take: () => T | null;
  readonly #waiters = new FairQueue<(item: T) => void>();
  /** Waiters that were granted an item and have not run yet. New callers queue behind them too. */
  #woken = 0;

  /** @param take acquires one item of the resource; null if none is free. */
  constructor(clock: Clock, take: () => T | null) {
    this.#clock = clock;
    this.#take = take;
  }

  /** Whether a new caller would queue behind others. */
  get hasWaiters(): boolean {
    return this.#waiters.size + this.#woken > 0;
  }

  /** Null if the caller has to wait. */
  takeNow(): T | null {
    return this.hasWaiters ? null : this.#take();
  }

  /** Waits for an item after `takeNow` has returned null. @param code of the timeout error. */
  wait(deadline: Deadline, code: ManagerErrorCode, caller = ''): Promise<T> {
    const granted = new Promise<T>((resolve, reject) => {
      deadline.check(code);
      const ticket = ticketOf(deadline.signal);
      ticket?.beginWait();
      const cleanUp = (): void => {
        ticket?.endWait();
        timer.cancel();
        stopListening();
      };
      const grant = (item: T): void => {
        cleanUp();
        resolve(item);
      };
      const cancel = (): void => {
        cleanUp();
        this.#waiters.remove(caller, grant);
        reject(deadline.error(code));
      };
      const timer = this.#clock.setTimer(deadline.leftMs, cancel);
      const stopListening = onAbort(deadline.signal, cancel);
      this.#waiters.push(caller, grant, ticket?.priority);
    });
    granted.then(this.#resumed, () => this.wake());
    return granted;
  }

  /** Call this whenever an item may have become free. */
  wake(): void {
    while (this.#waiters.size > 0) {
      const item = this.#take();
      if (item === null) return;
      this.#woken++;
      this.#waiters.shift()?.(item);
    }
  }

  readonly #resumed = (): void => {
    this.#woken--;
    this.wake();
  };
}

/** The permits of one user of a {@link SharedSemaphore}. */
export interface Permits extends Pick<WaitQueue<true>, 'takeNow' | 'wait'> {
  release(): void;
}

/** Limits the requests in flight of several users, each of which may hold as many permits as are free: see `Shares`. */
export class SharedSemaphore {
  readonly #clock: Clock;
  readonly #shares: Shares;
  /** The queues that were refused a permit since the last release. */
  #refused = new Set<WaitQueue<true>>();
  readonly #common: number;
  #users = 0;

  /** @param common up to this total, any user gets a permit. */
  constructor(clock: Clock, limit: number, common = 0) {
    this.#clock = clock;
    this.#common = common;
    this.#shares = new Shares(limit);
  }

  newUser(): Permits {
    const user = String(this.#users++);
    const queue: WaitQueue<true> = new WaitQueue(this.#clock, () => {
      if (this.#shares.total >= this.#common && !this.#shares.fits(user)) {
        this.#refused.add(queue);
        return null;
      }
      this.#shares.add(user);
      return true;
    });
    const release = (): void => {
      this.#shares.remove(user);
      const refused = this.#refused;
      if (refused.size === 0) return;
      this.#refused = new Set();
      for (const one of refused) one.wake();
    };
    return { takeNow: () => queue.takeNow(), wait: (...call) => queue.wait(...call), release };
  }
}

/** Limits the number of requests in flight. */
export class Semaphore extends WaitQueue<true> {
  /** The limit may change at any time; a higher one takes effect at the next release. */
  readonly permits: { limit: number; taken: number };

  constructor(clock: Clock, limit: number) {
    const permits = { limit, taken: 0 };
    super(clock, () => {
      if (permits.taken >= permits.limit) return null;
      permits.taken++;
      return true;
    });
    this.permits = permits;
  }

  release(): void {
    this.permits.taken--;
    this.wake();
  }
}
