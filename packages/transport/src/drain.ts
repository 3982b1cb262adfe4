/**
 * Tracks the running handlers of a node, for which `stop()` waits. They are counted for the whole node, because a handler outlives
 * the session of its sender, and may call any connected peer.
 */
import type { Clock, TimerHandle } from '@cluster/core';

/** Longer than a round trip, after which no message crosses the GOAWAY any more. */
const graceMs = 500;

export class Drain {
  /** The handlers that have started and not finished. */
  running = 0;
  #timer: TimerHandle | null = null;
  #graceTimer: TimerHandle | null = null;
  #hasTimedOut = false;
  #onIdle: (() => void) | null = null;

  /** No handler is left to wait for. */
  get isIdle(): boolean {
    return this.running === 0 || this.#hasTimedOut;
  }

  /** A message that crosses the GOAWAY may still start a handler, which may need any connection. So none is closed yet. */
  get isInGracePeriod(): boolean {
    return this.#graceTimer !== null;
  }

  endGracePeriod(): void {
    this.#graceTimer?.cancel();
    this.#graceTimer = null;
  }

  handlerStarted(): void {
    this.running++;
  }

  handlerFinished(): void {
    if (--this.running === 0) this.#onIdle?.();
  }

  /** @param onIdle called at the timeout, after the grace period, and each time the last handler finishes. */
  start(clock: Clock, timeoutMs: number, onIdle: () => void): void {
    this.#onIdle = onIdle;
    this.#timer = clock.setTimer(timeoutMs, () => {
      this.#hasTimedOut = true;
      this.endGracePeriod();
      onIdle();
    });
    this.#graceTimer = clock.setTimer(graceMs, () => {
      this.#graceTimer = null;
      if (this.isIdle) onIdle();
    });
  }

  stop(): void {
    this.#timer?.cancel();
    this.endGracePeriod();
    this.#onIdle = null;
  }
}
