/**
 * Deadlines of calls in a timing wheel (Varghese and Lauck, 1987), with one timer for all of them. Setting or clearing
 * a deadline only changes a few pointers. Nearly all calls end in time, and then leave nothing behind.
 */
import type { Clock, TimerHandle } from '@cluster/core';

export interface Deadline {
  dueTick: number;
  previous: Deadline | null;
  next: Deadline | null;
  expire(): void;
}

const slots = 512;
/** The tick of a deadline that is not in the wheel any more. */
const removed = -1;

export class DeadlineWheel {
  size = 0;
  readonly #tickMs: number;
  readonly #heads: (Deadline | null)[] = Array.from({ length: slots }, () => null);
  #tick: number;

  constructor(tickMs: number, nowMs: number) {
    this.#tickMs = tickMs;
    this.#tick = Math.floor(nowMs / tickMs);
  }

  /** Due at the first tick at or after `dueMs`, never before. */
  add(deadline: Deadline, dueMs: number): void {
    deadline.dueTick = Math.max(this.#tick + 1, Math.ceil(dueMs / this.#tickMs));
    const slot = deadline.dueTick % slots;
    const head = this.#heads[slot] ?? null;
    deadline.previous = null;
    deadline.next = head;
    if (head !== null) head.previous = deadline;
    this.#heads[slot] = deadline;
    this.size++;
  }

  /** False: it has expired, or was removed before. */
  remove(deadline: Deadline): boolean {
    const { previous, next } = deadline;
    if (deadline.dueTick === removed) return false;
    if (previous !== null) previous.next = next;
    else this.#heads[deadline.dueTick % slots] = next;
    if (next !== null) next.previous = previous;
    deadline.previous = null;
    deadline.next = null;
    deadline.dueTick = removed;
    this.size--;
    return true;
  }

  /** A time before which nothing is due, and at most `untilMs`. */
  nextMs(untilMs: number): number {
    for (let tick = this.#tick + 1; tick * this.#tickMs < untilMs; tick++)
      if (this.#heads[tick % slots] !== null) return tick * this.#tickMs;
    return untilMs;
  }

  /** Expires what is due. */
  advance(nowMs: number): void {
    const target = Math.floor(nowMs / this.#tickMs);
    // Even after a long pause one round is enough, because it visits every slot.
    const from = Math.max(this.#tick + 1, target - slots + 1);
    if (target > this.#tick) this.#tick = target;
    for (let tick = from; tick <= target; tick++) {
      let deadline = this.#heads[tick % slots] ?? null;
      if (deadline === null) continue;
      const due: Deadline[] = [];
      for (; deadline !== null; deadline = deadline.next) if (deadline.dueTick <= target) due.push(deadline);
      // The end of one call may end another.
      for (const expired of due) if (this.remove(expired)) expired.expire();
    }
  }
}

/** Deadlines are met at most this late. */
const tickMs = 10;
/** The timer stays when the last call ends, because the next one mostly follows. It keeps the process alive for this long at most. */
const sleepMsMax = 1000;

/** The deadlines of all calls of a node: one timer for the first of them. */
export class CallDeadlines extends DeadlineWheel {
  readonly #clock: Clock;
  #timer: TimerHandle | null = null;
  /** When the timer fires. */
  #wakeMs = Infinity;

  constructor(clock: Clock) {
    super(tickMs, clock.nowMs());
    this.#clock = clock;
  }

  override add(deadline: Deadline, dueMs: number): void {
    super.add(deadline, dueMs);
    if (dueMs <= this.#wakeMs) this.#wakeBy(deadline.dueTick * tickMs);
  }

  stop(): void {
    this.#timer?.cancel();
    this.#wakeMs = -Infinity;
  }

  /**
   * A long sleep ends a tick early, and expires nothing, however late it ends. The process may have stood still meanwhile, and
   * has to read the answers that have arrived.
   */
  #wakeBy(dueMs: number): void {
    const nowMs = this.#clock.nowMs();
    const wakeMs = Math.min(Math.max(dueMs - tickMs, nowMs + tickMs), nowMs + sleepMsMax);
    if (wakeMs >= this.#wakeMs) return;
    this.#timer?.cancel();
    this.#wakeMs = wakeMs;
    const isLong = wakeMs > nowMs + tickMs;
    this.#timer = this.#clock.setTimer(wakeMs - nowMs, () =>
      this.#expire(isLong ? wakeMs : this.#clock.nowMs()),
    );
  }

  #expire(nowMs: number): void {
    this.#wakeMs = Infinity;
    this.advance(nowMs);
    if (this.size > 0) this.#wakeBy(this.nextMs(nowMs + sleepMsMax));
  }
}
