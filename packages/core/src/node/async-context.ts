import { AsyncResource } from 'node:async_hooks';

/** The async context in which this module was loaded. It belongs to no request. */
const root = /* @__PURE__ */ new AsyncResource('cluster.root');

/**
 * Runs work outside the caller's `AsyncLocalStorage` context. Use it for callbacks and resources that many callers share, which would
 * otherwise see the context of whichever caller came first.
 */
export const withoutAsyncContext = <T>(work: () => T): T =>
  // A fresh resource for each call, because `enterWith()` would otherwise store its value on the shared one.
  root.runInAsyncScope(() => new AsyncResource('cluster.detached').runInAsyncScope(work));
