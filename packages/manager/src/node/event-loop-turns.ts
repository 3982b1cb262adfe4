/** Defers work within the current iteration of Node's event loop, without a timer. */

/** Runs a function at the end of the iteration, after the callbacks of all sockets that were ready. */
export const afterTurn = (run: () => void): void => void setImmediate(run);

/** Runs a function after the current callback. A tick that is scheduled from a microtask runs only once the microtask queue is empty. */
export const afterCallback = (run: () => void): void =>
  void Promise.resolve().then(() => process.nextTick(run));
