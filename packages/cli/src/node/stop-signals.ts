/**
 * SIGINT and SIGTERM as requests to stop. One Ctrl-C can arrive twice: the terminal signals the whole process group, and a wrapper such as
 * `npx` forwards the signal too. So a repeat within one second is ignored.
 */
const repeatMs = 1000;

export class StopSignals {
  #action: (() => void) | null = null;
  #ignoresRepeats = false;
  #isListening = false;

  /** Sets what the next request does. Without an action, it ends the process as usual. */
  onNext(action: (() => void) | null): void {
    this.#action = action;
    this.#updateListener();
  }

  readonly #receive = (): void => {
    if (this.#ignoresRepeats) return;
    this.#ignoresRepeats = true;
    // After an event loop stall, timers run before the signals that arrived meanwhile, and immediates after them.
    setTimeout(() => setImmediate(this.#acceptRequests), repeatMs).unref();
    const action = this.#action;
    this.#action = null;
    action?.();
  };

  readonly #acceptRequests = (): void => {
    this.#ignoresRepeats = false;
    this.#updateListener();
  };

  #updateListener(): void {
    const isNeeded = this.#action !== null || this.#ignoresRepeats;
    if (isNeeded === this.#isListening) return;
    this.#isListening = isNeeded;
    if (isNeeded) process.on('SIGINT', this.#receive).on('SIGTERM', this.#receive);
    else process.off('SIGINT', this.#receive).off('SIGTERM', this.#receive);
  }
}
