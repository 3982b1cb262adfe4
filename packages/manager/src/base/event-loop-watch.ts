/** Detects event loop stalls, so that `healthCheck()` can name them as the cause of lost locks and elections, and timeouts can allow for them. */
import type { Clock } from '@cluster/core';
import { formatDuration, StallMeter } from '@cluster/core/support';

const tickMs = 250;
/** Shorter stalls cost at most an election, even with the default timeouts. */
const harmlessMs = 1500;
/** How long a stall is reported. */
const reportedMs = 30_000;
/** A timer that is at most this late shows no stall. */
const lateMsMax = 25;
/** A stall may have begun a whole tick before the timer was due. So the timer runs faster after a slow operation. */
const precise = { tickMs: 25, forMs: 30_000 };
/** A durable write, or a call to a worker thread, needs at most this many event loop iterations. */
const iterationsMax = 4;
const stallsMax = 256;

type OnTick = (delayMs: number, nowMs: number) => void;

export class EventLoopWatch {
  /** Also sets the timeouts of all Raft groups of this node. */
  readonly meter: StallMeter;
  readonly #clock: Clock;
  readonly #toleranceMs: number;
  #last: { readonly delayMs: number; readonly atMs: number } | null = null;
  #tickedMs = 0;
  #preciseUntilMs = -Infinity;
  /** The latest periods in which the event loop may not have run. */
  readonly #stalls: { readonly fromMs: number; readonly toMs: number }[] = [];
  /** The longest delay since the last call of `onTick`. */
  #sample = { delayMs: 0, sinceMs: -Infinity };
  /** Null unless the watch is running. */
  #onTick: OnTick | null = null;
  readonly #listeners: (() => void)[] = [];

  constructor(clock: Clock, toleranceMs = 0) {
    this.#clock = clock;
    this.#toleranceMs = toleranceMs;
    const intervalMs = (): number => (clock.nowMs() < this.#preciseUntilMs ? precise.tickMs : tickMs);
    this.meter = new StallMeter(clock, intervalMs, (delayMs, nowMs) => this.#tick(delayMs, nowMs));
  }

  /** @param onTick is called four times a second, with the delay of the timer. */
  start(onTick: OnTick = () => undefined): void {
    if (this.#onTick === null) this.meter.begin();
    this.#onTick = onTick;
    this.#tick(0, this.#clock.nowMs());
  }

  /** Adds a listener that is called after `onTick`, for polling that should not wake an idle process by itself. */
  onSample(listener: () => void): void {
    this.#listeners.push(listener);
  }

  /**
   * An upper bound of the time that stalls have added to a slow operation. Only the longest few count: during the others, the operation
   * was not waiting for the event loop. A call raises the precision of the following ones.
   */
  stalledMs(sinceMs: number, nowMs: number): number {
    this.#preciseUntilMs = nowMs + precise.forMs;
    const current = this.meter.lateMs(nowMs) > lateMsMax ? [{ fromMs: this.#tickedMs, toMs: nowMs }] : [];
    return [...this.#stalls, ...current]
      .filter(({ toMs }) => toMs > sinceMs)
      .map(({ fromMs, toMs }) => toMs - Math.max(fromMs, sinceMs))
      .toSorted((a, b) => b - a)
      .slice(0, iterationsMax)
      .reduce((sum, ms) => sum + ms, 0);
  }

  /** Describes the latest stall beyond the tolerance. Null if there was none recently. */
  problem(): string | null {
    const nowMs = this.#clock.nowMs();
    this.#note(this.meter.lateMs(nowMs), nowMs);
    if (this.#last === null || nowMs - this.#last.atMs > reportedMs) return null;
    const { delayMs, atMs } = this.#last;
    return `event loop delay of ${formatDuration(delayMs)}, ${formatDuration(nowMs - atMs, 's')} ago, exceeds stallToleranceMs (${this.#toleranceMs}): this node may lose its locks, sessions and leadership`;
  }

  stop(): void {
    if (this.#onTick !== null) this.meter.end(0);
    this.#onTick = null;
    this.meter.stopIfUnused();
  }

  #tick(delayMs: number, nowMs: number): void {
    this.#note(delayMs, nowMs);
    if (delayMs > lateMsMax && this.#stalls.push({ fromMs: this.#tickedMs, toMs: nowMs }) > stallsMax)
      this.#stalls.shift();
    this.#tickedMs = nowMs;
    const sample = this.#sample;
    sample.delayMs = Math.max(sample.delayMs, delayMs);
    if (nowMs < this.#preciseUntilMs && nowMs - sample.sinceMs < tickMs) return;
    this.#sample = { delayMs: 0, sinceMs: nowMs };
    this.#onTick?.(sample.delayMs, nowMs);
    for (const listener of this.#listeners) listener();
  }

  #note(delayMs: number, atMs: number): void {
    if (this.#onTick !== null && delayMs > Math.max(harmlessMs, this.#toleranceMs))
      this.#last = { delayMs, atMs };
  }
}
