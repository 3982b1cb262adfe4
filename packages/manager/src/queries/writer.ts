/**
 * The writer of a process numbers its writes, so that each happens exactly once. The log gives it a client id before the first write, and another
 * one when it has forgotten the first. A program that numbers its writes itself gets a client id from `openSession()`.
 */
import { type Clock, ClusterError } from '@cluster/core';
import type { SessionMark } from '@cluster/transactions';
import { Sequencer } from '../core/sequencer.ts';
import { Deadline } from '../deadline.ts';

const openTimeoutMs = 60_000;
const heldPauseMs = 5;

/**
 * Repeats the work while a transaction holds the data.
 * @param released waits for its end. False: this node knows of no such transaction.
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

export class Writer {
  readonly #clock: Clock;
  readonly #open: (deadline: Deadline) => Promise<number>;
  readonly #slotWaiters = new Set<() => void>();
  #sequencer: Sequencer | null = null;
  #opening: Promise<Sequencer> | null = null;

  constructor(clock: Clock, open: (deadline: Deadline) => Promise<number>) {
    this.#clock = clock;
    this.#open = open;
  }

  /** Runs `work` with the next mark. When a transaction held the data, it runs again, because that refusal is the result of the first mark. */
  use<T>(deadline: Deadline, work: (mark: SessionMark) => Promise<T>): Promise<T> {
    return untilFree(deadline, () => this.useOnce(deadline, work));
  }

  /**
   * For work that is not refused because of a transaction. When the log has forgotten the client id, and `work` says that nothing can have happened
   * (`retry: safe`), it runs once more with a new one.
   */
  async useOnce<T>(deadline: Deadline, work: (mark: SessionMark) => Promise<T>): Promise<T> {
    let fresh = false;
    for (;;) {
      const sequencer = this.#sequencer ?? (await this.#opened(deadline));
      const sequence = sequencer.take() ?? (await this.#takeSequence(sequencer, deadline));
      try {
        return await work({ clientId: sequencer.clientId, sequence });
      } catch (error) {
        if (!ClusterError.is(error)) throw error;
        const expired = error.code === 'MANAGER_SESSION_EXPIRED';
        if (expired && this.#sequencer === sequencer) this.#sequencer = null;
        if (!expired || fresh || error.retry !== 'safe') throw error;
        fresh = true;
      } finally {
        sequencer.settle(sequence);
        if (this.#slotWaiters.size > 0) for (const wake of this.#slotWaiters) wake();
      }
    }
  }

  #opened(deadline: Deadline): Promise<Sequencer> {
    // All waiting calls share it, so it must not end with the deadline of the first one.
    this.#opening ??= this.#open(new Deadline(this.#clock, openTimeoutMs, undefined))
      .then((clientId) => (this.#sequencer = new Sequencer(clientId)))
      .finally(() => (this.#opening = null));
    return deadline.limit(this.#opening, 'MANAGER_NO_LEADER');
  }

  async #takeSequence(sequencer: Sequencer, deadline: Deadline): Promise<number> {
    for (;;) {
      const sequence = sequencer.take();
      if (sequence !== null) return sequence;
      deadline.check('MANAGER_OVERLOADED');
      await deadline.sleep(deadline.leftMs, (wake) => {
        this.#slotWaiters.add(wake);
        return () => this.#slotWaiters.delete(wake);
      });
    }
  }
}
