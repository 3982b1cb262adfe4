/** Detects when this process did not run: because of a long callback, garbage collection, CPU starvation or a suspension. */
import { clearInterval, setInterval } from 'node:timers';
import { withoutAsyncContext } from './async-context.ts';
import { systemClock, systemWallClock } from './clock.ts';

const tickMs = 100;
/** So every stall of 150 ms is detected. With Raft's defaults, it takes 200 ms to cause an election. */
const lateMsMin = 50;

export class StallWatch {
  readonly #onStall: (ms: number) => void;
  #timer: NodeJS.Timeout | undefined;
  /** By the monotonic clock, so that setting the wall clock is not mistaken for a stall. */
  #dueMs = Infinity;
  /** When the process was last seen running, by the wall clock. */
  #seenMs = 0;

  /** @param onStall is called when the process runs again. */
  constructor(onStall: (ms: number) => void) {
    this.#onStall = onStall;
  }

  /** The timer does not keep the process alive. */
  start(): void {
    this.stop();
    this.#seenMs = systemWallClock.nowMs();
    this.#dueMs = systemClock.nowMs() + tickMs;
    this.#timer = withoutAsyncContext(() => setInterval(() => this.#tick(), tickMs).unref());
  }

  stop(): void {
    clearInterval(this.#timer);
    this.#dueMs = Infinity;
  }

  /** Reads the wall clock for a step. A stall is reported before the first step after it, which may come before the timer. */
  readonly wallMs = (): number => {
    const nowMs = systemWallClock.nowMs();
    const unseenMs = nowMs - this.#seenMs;
    this.#seenMs = nowMs;
    if (unseenMs >= tickMs) this.#check(unseenMs, lateMsMin);
    return nowMs;
  };

  #tick(): void {
    this.wallMs();
    // An unbroken run of steps blocks timers and sockets, too.
    this.#check(0, tickMs);
    this.#dueMs = systemClock.nowMs() + tickMs;
  }

  #check(unseenMs: number, lateMsAtLeast: number): void {
    const nowMs = systemClock.nowMs();
    const lateMs = nowMs - this.#dueMs;
    if (lateMs < lateMsAtLeast) return;
    this.#dueMs = nowMs;
    this.#onStall(Math.round(unseenMs === 0 ? lateMs : Math.min(unseenMs, lateMs + tickMs)));
  }
}
