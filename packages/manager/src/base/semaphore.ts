/**
 * A FIFO wait queue for a limited resource. Each waiter is woken once: waking all of them to compete would make the cost
 * of a burst quadratic.
 */
import { type Clock, Fifo, onAbort } from '@cluster/core';
import type { Deadline } from '../deadline.ts';
import type { ManagerErrorCode } from '../errors.ts';

interface Waiter<T> {
  /** Null if the waiter has cancelled. */
  give: ((item: T) => void) | null;
}

export class WaitingLine<T> {
  readonly #clock: Clock;
  readonly #take: () => T | null;
  readonly #waiters = new Fifo<Waiter<T>>();
  /** Waiters that were granted an item and have not run yet. New callers queue behind them too. */
  #woken = 0;

  /** @param take null: there is nothing now. */
  constructor(clock: Clock, take: () => T | null) {
    this.#clock = clock;
    this.#take = take;
  }

  /** Null: the caller has to wait. */
  takeNow(): T | null {
    return this.#waiters.size + this.#woken === 0 ? this.#take() : null;
  }

  /** For a caller that `takeNow` has turned away. @param code of the error when the time is up. */
  wait(deadline: Deadline, code: ManagerErrorCode): Promise<T> {
    const turn = new Promise<T>((resolve, reject) => {
      deadline.check(code);
      const leave = (): void => {
        waiter.give = null;
        timer.cancel();
        stopListening();
      };
      const giveUp = (): void => {
        leave();
        reject(deadline.error(code));
      };
      const waiter: Waiter<T> = {
        give: (item) => {
          leave();
          resolve(item);
        },
      };
      const timer = this.#clock.setTimer(deadline.leftMs, giveUp);
      const stopListening = onAbort(deadline.signal, giveUp);
      this.#waiters.push(waiter);
    });
    turn.then(this.#resumed, () => this.goOn());
    return turn;
  }

  /** To be called when there may be something to take again. */
  goOn(): void {
    for (let first = this.#waiters.peek(); first !== undefined; first = this.#waiters.peek()) {
      if (first.give !== null) {
        const item = this.#take();
        if (item === null) return;
        this.#woken++;
        first.give(item);
      }
      this.#waiters.shift();
    }
  }

  readonly #resumed = (): void => {
    this.#woken--;
    this.goOn();
  };
}

/**
 * Limits the requests of one kind that a client has in flight. Requests above a node's per-client limit would be
 * rejected or delayed and then retried, until the nodes did little else.
 */
export class RequestPlaces {
  readonly #line: WaitingLine<number>;
  #taken = 0;

  constructor(clock: Clock, max: number) {
    this.#line = new WaitingLine(clock, () => (this.#taken < max ? ++this.#taken : null));
  }

  /** False: the caller has to wait. */
  takeNow(): boolean {
    return this.#line.takeNow() !== null;
  }

  wait(deadline: Deadline, code: ManagerErrorCode): Promise<unknown> {
    return this.#line.wait(deadline, code);
  }

  giveBack(): void {
    this.#taken--;
    this.#line.goOn();
  }
}
