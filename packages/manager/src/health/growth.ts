/**
 * Tells whether the cluster is growing. When a hundred nodes start together, each of them sees a small cluster first. Work that a node does
 * for every other node of a small cluster waits until no node has joined for a second: by then the cluster may be too large for it.
 */
import type { Clock, TimerHandle } from '@cluster/core';

const pauseMs = 1000;

export class Growth {
  readonly #clock: Clock;
  readonly #onPause: () => void;
  /** Number of nodes, at first only this one. */
  #nodes = 1;
  #pause: TimerHandle | null = null;

  constructor(clock: Clock, onPause: () => void) {
    this.#clock = clock;
    this.#onPause = onPause;
  }

  /**
   * @param nodes current number of nodes.
   * @param turnMs additional length of the pause for this node.
   */
  isUnderWay(nodes: number, turnMs = 0): boolean {
    if (nodes > this.#nodes) {
      this.#pause?.cancel();
      this.#pause = this.#clock.setTimer(pauseMs + turnMs, () => {
        this.#pause = null;
        this.#onPause();
      });
    }
    this.#nodes = nodes;
    return this.#pause !== null;
  }

  stop(): void {
    this.#pause?.cancel();
    this.#pause = null;
  }
}
