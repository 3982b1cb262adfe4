import { AsyncResource } from 'node:async_hooks';

/**
 * A resource captures the context in which it is created, and a request may be the one that imports this module. Node has no API for an
 * empty context. It keeps the stores under symbols, beside the numeric async IDs, so we clear those.
 */
function createRoot(): AsyncResource {
  const resource = new AsyncResource('cluster.root');
  for (const key of Object.getOwnPropertySymbols(resource))
    if (typeof Reflect.get(resource, key) !== 'number') Reflect.set(resource, key, undefined);
  return resource;
}

const root = /* @__PURE__ */ createRoot();

/**
 * Runs work outside the caller's `AsyncLocalStorage` context. Use it for callbacks and resources that many callers share, which would
 * otherwise see the context of whichever caller came first.
 */
export const withoutAsyncContext = <T>(work: () => T): T =>
  // A fresh resource for each call, because `enterWith()` would otherwise store its value on the shared one.
  root.runInAsyncScope(() => new AsyncResource('cluster.detached').runInAsyncScope(work));
