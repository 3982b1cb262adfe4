/** Limits the verifications that statements can provoke, for example with an inconsistent FTS5 table, to a tenth of the time. */
export class VerificationBudget {
  #availableAtMs = 0;

  get isAvailable(): boolean {
    return performance.now() >= this.#availableAtMs;
  }

  /** @returns a function to call when the verification has found nothing. */
  begin(): () => void {
    const startMs = performance.now();
    return () => {
      const tookMs = performance.now() - startMs;
      // A small database is always verified.
      if (tookMs > 100) this.#availableAtMs = startMs + 10 * tookMs;
    };
  }
}
