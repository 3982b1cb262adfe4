/**
 * Tracks the running handlers of a node, for which `stop()` waits. They are counted for the whole node, because a handler outlives
 * the session of its sender, and may call any connected peer.
 */
import type { Clock, TimerHandle } from '@cluster/core';

export class Drain {
  /** The handlers that have started and not finished. */
  running = 0;
  #timer: TimerHandle | null = null;
  #hasTimedOut = false;
  #onIdle: (() => void) | null = null;

  /** No handler is left to wait for. */
  get isIdle(): boolean {
    return this.running === 0 || this.#hasTimedOut;
  }

  handlerStarted(): void {
    this.running++;
  }

  handlerFinished(): void {
    if (--this.running === 0) this.#onIdle?.();
  }

  /** @param onIdle called at the timeout, and each time the last handler finishes: a message in flight may start another one. */
  start(clock: Clock, timeoutMs: number, onIdle: () => void): void {
    this.#onIdle = onIdle;
    this.#timer = clock.setTimer(timeoutMs, () => {
      this.#hasTimedOut = true;
      onIdle();
    });
  }

  stop(): void {
    this.#timer?.cancel();
    this.#onIdle = null;
  }
}
