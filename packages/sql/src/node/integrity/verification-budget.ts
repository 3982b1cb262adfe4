import type { WorkerPorts } from '../worker-ports.ts';

/** Limits the verifications that statements can provoke, for example with an inconsistent FTS5 table, to a tenth of the time. */
export class VerificationBudget {
  readonly #clock: WorkerPorts['clock'];
  #availableAtMs = 0;

  constructor(clock: WorkerPorts['clock']) {
    this.#clock = clock;
  }

  get isAvailable(): boolean {
    return this.#clock.nowMs() >= this.#availableAtMs;
  }

  /** @returns a function to call when the verification has found nothing. */
  begin(): () => void {
    const startMs = this.#clock.nowMs();
    return () => {
      const tookMs = this.#clock.nowMs() - startMs;
      // A small database is always verified.
      if (tookMs > 100) this.#availableAtMs = startMs + 10 * tookMs;
    };
  }
}
