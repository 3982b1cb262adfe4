/**
 * Keeps worker threads out of the SQLite binding while the process exits.
 *
 * `process.exit()` terminates all threads. If one is inside the binding, its next Node-API call fails with a C++ exception that the binding
 * cannot turn into a JavaScript one, and the process aborts. So the main thread first waits until each thread is between two statements,
 * where it then parks. That delays no exit: Node cannot terminate a thread inside a statement, and waits for it, too.
 */

/** The cells of a gate. */
export const [stateCell, exitingCell] = [0, 1];
/** `starting`: the thread may be loading the binding. */
export const [starting, idle, busy] = [0, 1, 2];

/** In a worker thread: its gate. */
let own: Int32Array | null = null;

/** Called by a thread once it has loaded the binding. */
export function useGate(memory: SharedArrayBuffer): void {
  own = new Int32Array(memory);
  setState(idle);
}

/** Runs synchronous work that may call the binding. */
export function insideGate<T>(work: () => T): T {
  setState(busy);
  try {
    parkIfExiting();
    return work();
  } finally {
    setState(idle);
  }
}

/**
 * Called between statements. If the process is exiting, it blocks until the thread is terminated. SQLite recovers from that as from a
 * crash.
 */
export function parkIfExiting(): void {
  if (own === null || Atomics.load(own, exitingCell) === 0) return;
  setState(idle);
  Atomics.wait(own, exitingCell, 1);
}

function setState(state: number): void {
  if (own === null) return;
  Atomics.store(own, stateCell, state);
  if (Atomics.load(own, exitingCell) === 1) Atomics.notify(own, stateCell);
}
