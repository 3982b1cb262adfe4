/** Propagates a value through a function's asynchronous calls, like Node's `AsyncLocalStorage`. */
export interface AsyncContext<V> {
  run<T>(value: V, work: () => T): T;
  getStore(): V | undefined;
  /** Stops propagating until the next `run`. */
  disable?(): void;
}
