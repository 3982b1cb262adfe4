/**
 * Waiting for AbortSignals that live much longer than the calls they are given to, such as one for the end of the
 * program. Node 20 warns of a leak when eleven calls listen to one signal, and `AbortSignal.any` leaves an entry in the
 * signal for each call. Here all calls share one listener, which is removed with the last of them.
 */
const callbacksOf = new WeakMap<object, Set<() => void>>();
const nothing = (): void => undefined;

/**
 * Calls `run` once when the signal aborts, or at once if it has aborted already. `run` must not throw.
 * @returns a function that stops waiting.
 */
export function onAbort(signal: AbortSignal | undefined, run: () => void): () => void {
  if (signal === undefined) return nothing;
  if (signal.aborted) {
    run();
    return nothing;
  }
  const callbacks = callbacksOf.get(signal) ?? new Set();
  callbacksOf.set(signal, callbacks);
  if (callbacks.size === 0) signal.addEventListener('abort', runAll, { once: true });
  callbacks.add(run);
  return () => {
    if (callbacks.delete(run) && callbacks.size === 0) signal.removeEventListener('abort', runAll);
  };
}

function runAll({ target }: Event): void {
  const callbacks = callbacksOf.get(target as AbortSignal) ?? [];
  callbacksOf.delete(target as AbortSignal);
  for (const run of callbacks) run();
}

/**
 * Takes the place of `AbortSignal.any`: the signal that `work` gets aborts with the first of these, as long as the work
 * lasts. Those that are undefined do not count, and a single one is passed on as it is.
 */
export async function withFirstAbort<T>(
  signals: readonly (AbortSignal | undefined)[],
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  // In Node 20, a new signal and its listener cost as much as five requests over the network.
  const [only, another] = signals.filter((signal) => signal !== undefined);
  if (only !== undefined && another === undefined) return work(only);
  const first = new AbortController();
  const stops = signals.map((signal) => onAbort(signal, () => first.abort(signal?.reason)));
  try {
    return await work(first.signal);
  } finally {
    for (const stop of stops) stop();
  }
}
