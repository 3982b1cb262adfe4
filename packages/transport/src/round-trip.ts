/**
 * Measures the round-trip time of a slow connection with pings. A fast connection sends none: its handshake shows that
 * it is fast.
 *
 * A process that pauses makes a single sample slow, so the minimum of the last three counts.
 */

/** Round trips below this are too short to affect a timeout, and are reported as 0. */
const slowMs = 50;
const intervalMs = 1000;

export class RoundTrip {
  readonly #ping: () => void;
  #samplesMs = [0, 0, 0];
  /** The latest sample, or the handshake, was slow. */
  #seemsSlow = false;
  #greetedMs: number | null = null;
  #pingedMs = -Infinity;
  #isPinging = false;

  constructor(ping: () => void) {
    this.#ping = ping;
  }

  get ms(): number {
    const ms = Math.min(...this.#samplesMs);
    return ms < slowMs ? 0 : ms;
  }

  /** This side has sent HELLO or HELLO_ACK. The time until the next read is at least one round trip. */
  greeted(nowMs: number): void {
    this.#greetedMs = nowMs;
  }

  read(nowMs: number): void {
    if (this.#greetedMs === null) return;
    this.#seemsSlow = nowMs - this.#greetedMs >= slowMs;
    this.#greetedMs = null;
  }

  /** Takes a sample, at most once per second. @param isForced also if the connection seems fast. */
  refresh(nowMs: number, isForced: boolean): void {
    if ((isForced || this.#seemsSlow) && !this.#isPinging && nowMs - this.#pingedMs >= intervalMs)
      this.#sample(nowMs);
  }

  ponged(nowMs: number): void {
    if (!this.#isPinging) return;
    const ms = nowMs - this.#pingedMs;
    this.#isPinging = false;
    this.#samplesMs = [...this.#samplesMs.slice(1), ms];
    this.#seemsSlow = ms >= slowMs;
    // Confirms a much slower path without waiting for the next refresh.
    if (this.#seemsSlow && ms > 2 * this.ms) this.#sample(nowMs);
  }

  #sample(nowMs: number): void {
    this.#isPinging = true;
    this.#pingedMs = nowMs;
    this.#ping();
  }
}
