/**
 * Lines for transactions that were refused because another one was in the way. Each database has a line at this node, and only the first one in it
 * repeats its work. Without lines, of forty transactions on one row each commit refuses all others, and most of them run out of time.
 *
 * A transaction enters the lines of all its databases in one step, so no two of them wait for each other. The lines only save work: votes decide what
 * is committed. So whoever takes too long, for example in a body that hangs, holds the others up no longer than `turnMs`.
 */
import type { Clock } from '@cluster/core';

const turnMs = 2000;

export class RetryQueues {
  /** By database: when the last one in the line is over. */
  readonly #last = new Map<string, Promise<void>>();

  /**
   * @returns `turn` resolves when it is this transaction's turn. `leave` has to be called once, also before its turn.
   */
  enter(databases: readonly string[], clock: Clock): { readonly turn: Promise<void>; leave(): void } {
    let leave = (): void => undefined;
    const left = new Promise<void>((resolve) => (leave = resolve));
    const before = databases.flatMap((name) => this.#last.get(name) ?? []);
    const wait = async (): Promise<void> => void (await Promise.all(before));
    const turn = wait();
    const finish = async (): Promise<void> => {
      await turn;
      const timer = clock.setTimer(turnMs, leave);
      await left;
      timer.cancel();
      for (const name of databases) if (this.#last.get(name) === over) this.#last.delete(name);
    };
    const over = finish();
    for (const name of databases) this.#last.set(name, over);
    return { turn, leave: () => leave() };
  }
}
