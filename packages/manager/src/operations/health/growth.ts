/**
 * Detects that the cluster is growing. When a hundred nodes start together, each first sees a small cluster. Per-peer
 * work that only suits a small cluster therefore waits until no node has joined for a second. A process that is short of CPU time
 * learns of new nodes slowly, so the pause starts again, a few times, if it was stalled for much of it.
 */
import type { Clock, TimerHandle } from '@cluster/core';
import { StallMeter } from '@cluster/core/support';

const pauseMs = 1000;
const stalledShareMax = 0.1;
const extensionsMax = 8;

export class Growth {
  readonly #clock: Clock;
  readonly #stalls: StallMeter;
  readonly #onPause: () => void;
  /** Number of nodes, at first only this one. */
  #nodes = 1;
  #pause: TimerHandle | null = null;

  constructor(clock: Clock, onPause: () => void) {
    this.#clock = clock;
    this.#stalls = new StallMeter(clock);
    this.#onPause = onPause;
  }

  /**
   * @param nodes current number of nodes.
   * @param turnMs additional length of the pause for this node.
   */
  isUnderWay(nodes: number, turnMs = 0): boolean {
    if (nodes > this.#nodes) this.#wait(pauseMs + turnMs, extensionsMax);
    this.#nodes = nodes;
    return this.#pause !== null;
  }

  stop(): void {
    if (this.#pause === null) return;
    this.#pause.cancel();
    this.#pause = null;
    this.#stalls.end(0);
    this.#stalls.stop();
  }

  #wait(ms: number, extensions: number): void {
    this.stop();
    this.#stalls.begin();
    const stalledMs = this.#stalls.stalledMs;
    this.#pause = this.#clock.setTimer(ms, () => {
      this.stop();
      if (extensions > 0 && this.#stalls.stalledMs - stalledMs > stalledShareMax * ms)
        this.#wait(ms, extensions - 1);
      else this.#onPause();
    });
  }
}
