/** Test files share their processes. After each file, this undoes what would otherwise change or slow down the following ones. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { afterAll, vi } from 'vitest';

const environment = { ...process.env };

// The examples of the guides handle signals, and the tests of the commands emit them.
const signals = ['SIGTERM', 'SIGINT', 'SIGHUP', 'SIGUSR2'] as const;
const listeners = new Set(signals.flatMap((signal) => process.listeners(signal)));

// Before Node 24, each enabled storage slows down every promise, and a simulated node that has crashed never disables its own.
const storages = new Set<AsyncLocalStorage<unknown>>();
const prototype = AsyncLocalStorage.prototype as { run: (...args: never[]) => unknown };
const { run } = prototype;
prototype.run = function (this: AsyncLocalStorage<unknown>, ...args) {
  storages.add(this);
  return run.apply(this, args);
};

afterAll(() => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
  for (const name of Object.keys(process.env)) if (!(name in environment)) delete process.env[name];
  Object.assign(process.env, environment);
  for (const signal of signals)
    for (const listener of process.listeners(signal))
      if (!listeners.has(listener)) process.off(signal, listener);
  prototype.run = run;
  for (const storage of storages) storage.disable();
  storages.clear();
});
