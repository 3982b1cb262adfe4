/**
 * Moves the callers of a replica to the other hosts, before the shard's leader removes it. A single write survives the removal, but an
 * open transaction or result stream exists only on this node.
 *
 * Interactive transactions end first, because they take the write lock through a distributed transaction of their own node. Safety does
 * not depend on any of this. The handoff lapses unless the leader keeps asking, so a cancelled move needs no message.
 */
import type { Clock } from '@cluster/core';
import { Deadline } from '../deadline.ts';

/** Covers the leader's last check of the voters, and the commit of the removal. */
const lapseMs = 30_000;
/** Three times the default time limit of a transaction. Whatever is open then fails. */
const waitMaxMs = 30_000;
const requestMs = 1000;
/** Lets the release of a lock, and the calls that were just admitted, reach the Raft log. */
const pollMs = 100;

export class Handoff {
  readonly #clock: Clock;
  #holds = 0;
  #current: { readonly beganMs: number; lapsesMs: number; isComplete: boolean } | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get #isActive(): boolean {
    return this.#current !== null && this.#clock.nowMs() < this.#current.lapsesMs;
  }

  /** Whether a distributed transaction may begin here. */
  get takesTransactions(): boolean {
    return this.#holds > 0 || !this.#isActive;
  }

  /** Whether all calls go to other hosts. */
  get isComplete(): boolean {
    return this.#current?.isComplete === true && this.#isActive;
  }

  /** Delays a handoff until the returned function is called, once. Null: the work has to begin at another host. */
  hold(): (() => void) | null {
    if (this.#isActive) return null;
    this.#holds++;
    return () => void this.#holds--;
  }

  /** Begins or continues the handoff. @returns whether the replica may be removed. */
  async request(hasTransactions: () => boolean): Promise<boolean> {
    const nowMs = this.#clock.nowMs();
    if (!this.#isActive) this.#current = null;
    const current = (this.#current ??= { beganMs: nowMs, lapsesMs: 0, isComplete: false });
    current.lapsesMs = nowMs + lapseMs;
    const deadline = new Deadline(this.#clock, requestMs, undefined);
    while (!current.isComplete && deadline.leftMs >= pollMs) {
      const isIdle = this.#holds === 0 && !hasTransactions();
      await deadline.sleep(pollMs);
      current.isComplete ||= isIdle || nowMs - current.beganMs >= waitMaxMs;
    }
    await deadline.sleep(pollMs);
    return current.isComplete;
  }
}
