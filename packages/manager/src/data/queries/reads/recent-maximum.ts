/** The maximum of recent durations, such as read waits. */
const spanMs = 1000;

export class RecentMaximum {
  #sinceMs = -Infinity;
  #current = 0;
  #previous = 0;

  note(tookMs: number, nowMs: number): void {
    this.#advance(nowMs);
    this.#current = Math.max(this.#current, tookMs);
  }

  /** The maximum of the last one to two seconds. */
  read(nowMs: number): number {
    this.#advance(nowMs);
    return Math.max(this.#current, this.#previous);
  }

  #advance(nowMs: number): void {
    const passedMs = nowMs - this.#sinceMs;
    if (passedMs < spanMs) return;
    this.#previous = passedMs < 2 * spanMs ? this.#current : 0;
    this.#current = 0;
    this.#sinceMs = nowMs;
  }
}
