/**
 * Paces the connections that a node of a large cluster opens ahead of need. It opens one at a time, and then pauses in proportion to the
 * time that the handshake took. So only a few handshakes are in flight in the whole cluster, and a slow host gets fewer of them.
 */
import type { Clock, TimerHandle } from '@cluster/core';

/** The number of handshakes that all nodes together have in flight, on average. */
const inFlightPerCluster = 3;
/** An unreachable peer must not hold up the connections to the others for long. */
const pauseMsMax = 10_000;
/** Several times what a handshake costs the replica. */
const staggerMs = 100;

export class ConnectPacer {
  readonly #clock: Clock;
  readonly #onTurn: () => void;
  #timer: TimerHandle | null = null;

  /** @param onTurn called when the next connection may be opened. */
  constructor(clock: Clock, onTurn: () => void) {
    this.#clock = clock;
    this.#onTurn = onTurn;
  }

  get isPaused(): boolean {
    return this.#timer !== null;
  }

  /** Pauses until `connecting` has settled, and for a while after it. */
  pause(connecting: Promise<unknown>, nodes: number): void {
    const startedMs = this.#clock.nowMs();
    const timer = this.#pauseFor(pauseMsMax);
    const settled = (): void => {
      if (this.#timer !== timer) return;
      const tookMs = this.#clock.nowMs() - startedMs;
      this.#pauseFor(Math.min(pauseMsMax, (tookMs * nodes) / inFlightPerCluster) - tookMs);
    };
    connecting.then(settled, settled);
  }

  /** All nodes learn of a new replica at the same time. They spread their connections to it, in the order of their ranks. */
  stagger(rank: number, nodes: number): void {
    this.#pauseFor(rank * Math.min(staggerMs, pauseMsMax / nodes));
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  #pauseFor(ms: number): TimerHandle {
    this.#timer?.cancel();
    return (this.#timer = this.#clock.setTimer(Math.max(0, ms), () => {
      this.#timer = null;
      this.#onTurn();
    }));
  }
}
