/** Carries a value along with everything that a function does, also after it has waited. `AsyncLocalStorage` of Node is one. */
export interface AsyncContext<V> {
  run<T>(value: V, work: () => T): T;
  getStore(): V | undefined;
  /** Carries nothing until the next `run`. */
  disable?(): void;
}
