/** A fair readers-writer lock for marked work. Batches run concurrently. A single entry runs alone, so that a death can be blamed on it. */
import type { Clock } from '@cluster/core';

/** An endless entry must not keep the other replicas from their replay. A death is then blamed on the newest marker. */
const turnMsMax = 5000;

export class MarkerTurns {
  readonly #clock: Clock;
  #lastExclusive: Promise<void> = Promise.resolve();
  #all: Promise<void> = Promise.resolve();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  async run<T>(isExclusive: boolean, work: () => Promise<T>): Promise<T> {
    const before = isExclusive ? this.#all : this.#lastExclusive;
    let end = (): void => undefined;
    const ended = new Promise<void>((resolve) => (end = resolve));
    this.#all = this.#all.then(() => ended);
    if (isExclusive) this.#lastExclusive = ended;
    await before;
    const timer = this.#clock.setTimer(turnMsMax, end);
    try {
      return await work();
    } finally {
      timer.cancel();
      end();
    }
  }
}
