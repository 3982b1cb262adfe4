/**
 * The client session of a process, which numbers its writes so that each is applied exactly once. Raft assigns it a
 * client ID before the first write, and a new one after the session has expired. An application that numbers its own
 * writes gets a client ID from `openSession()`.
 */
import { type Clock, ClusterError } from '@cluster/core';
import type { SessionMark } from '@cluster/transactions';
import { Sequencer } from './sequencer.ts';
import { WaitQueue } from '../base/semaphore.ts';
import { Deadline } from '../deadline.ts';

const openTimeoutMs = 60_000;
const heldPauseMs = 5;

/**
 * Retries the work while a transaction holds the write lock.
 * @param released waits for the end of that transaction. False: this node knows of none.
 */
export async function untilFree<T>(
  deadline: Deadline,
  work: () => Promise<T>,
  released?: (deadline: Deadline) => Promise<boolean>,
): Promise<T> {
  for (;;) {
    try {
      return await work();
    } catch (error) {
      const isHeld = ClusterError.is(error) && error.code === 'MANAGER_DATA_HELD';
      if (!isHeld || deadline.leftMs <= heldPauseMs || deadline.signal?.aborted === true) throw error;
      if ((await released?.(deadline)) !== true) await deadline.sleep(heldPauseMs);
    }
  }
}

/** The sequence numbers of one client id, and the writes that wait for one. */
export class Marks {
  readonly #sequencer: Sequencer;
  readonly #queue: WaitQueue<SessionMark>;

  constructor(clock: Clock, clientId: number) {
    this.#sequencer = new Sequencer(clientId);
    this.#queue = new WaitQueue(clock, () => {
      const sequence = this.#sequencer.take();
      return sequence === null ? null : { clientId, sequence };
    });
  }

  /** Null: the write has to wait. */
  takeNow(): SessionMark | null {
    return this.#queue.takeNow();
  }

  wait(deadline: Deadline): Promise<SessionMark> {
    return this.#queue.wait(deadline, 'MANAGER_OVERLOADED');
  }

  /** To be called once for each mark: when its result is known, or is not needed any more. */
  settle({ sequence }: SessionMark): void {
    this.#sequencer.settle(sequence);
    this.#queue.wake();
  }
}

export class Writer {
  readonly #clock: Clock;
  readonly #open: (deadline: Deadline) => Promise<number>;
  #marks: Marks | null = null;
  #opening: Promise<Marks> | null = null;

  constructor(clock: Clock, open: (deadline: Deadline) => Promise<number>) {
    this.#clock = clock;
    this.#open = open;
  }

  /** Null: there is no client id yet. */
  get marks(): Marks | null {
    return this.#marks;
  }

  /**
   * Runs `work` with the next mark. If a transaction held the write lock, it runs again, because that refusal is the cached result
   * of the first mark.
   */
  use<T>(deadline: Deadline, work: (mark: SessionMark) => Promise<T>): Promise<T> {
    return untilFree(deadline, () => this.useOnce(deadline, work));
  }

  /**
   * For work that is not refused because of a transaction. If the client session has expired, and `work` reports that nothing can
   * have been applied (`retry: safe`), it runs once more with a new session.
   * @param taken a mark that the caller has already taken. It is settled here.
   */
  async useOnce<T>(
    deadline: Deadline,
    work: (mark: SessionMark) => Promise<T>,
    taken?: { readonly marks: Marks; readonly mark: SessionMark },
  ): Promise<T> {
    for (let isFirst = true; ; isFirst = false) {
      const given = isFirst ? taken : undefined;
      const marks = given?.marks ?? this.#marks ?? (await this.#opened(deadline));
      const mark = given?.mark ?? marks.takeNow() ?? (await marks.wait(deadline));
      try {
        return await work(mark);
      } catch (error) {
        if (!ClusterError.is(error)) throw error;
        const expired = error.code === 'MANAGER_SESSION_EXPIRED';
        if (expired && this.#marks === marks) this.#marks = null;
        if (!expired || !isFirst || error.retry !== 'safe') throw error;
      } finally {
        marks.settle(mark);
      }
    }
  }

  #opened(deadline: Deadline): Promise<Marks> {
    // All waiting calls share it, so it must not end with the deadline of the first one.
    this.#opening ??= this.#open(new Deadline(this.#clock, openTimeoutMs, undefined))
      .then((clientId) => (this.#marks = new Marks(this.#clock, clientId)))
      .finally(() => (this.#opening = null));
    return deadline.limit(this.#opening, 'MANAGER_NO_LEADER');
  }
}
