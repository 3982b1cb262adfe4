/**
 * Detects that the cluster is growing. When a hundred nodes start together, each first sees a small cluster. Per-peer
 * work that only suits a small cluster therefore waits until no node has joined for a second.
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
