/** Validates the arguments of the balancer's calls before they have any effect. */
import { CallChecks, rules, type ValueRule } from '@cluster/core/support';

const object: ValueRule = {
  accepts: (value) => typeof value === 'object' && value !== null && !Array.isArray(value),
  expected: 'an object',
};

/** Node validates these options of `fetch`. An unlisted name would be compared with all others, in each call. */
const standardOptions =
  'body cache credentials dispatcher duplex headers integrity keepalive method mode redirect referrer referrerPolicy window'.split(
    ' ',
  );

/** The options that `run` and `fetch` share. */
const routing = {
  attempts: rules.whole(1),
  attemptTimeoutMs: {
    accepts: (value: unknown) => typeof value === 'number' && value > 0,
    expected: 'a positive number of milliseconds',
  },
  idempotent: rules.flag,
  // Validated by `pick`. Listed here so that a misspelt name is refused.
  candidates: rules.any,
  exclude: rules.any,
  key: rules.any,
  preferred: rules.any,
  prefersReplicas: rules.any,
  priority: rules.any,
  readOnly: rules.any,
  sessionId: rules.any,
  statement: rules.any,
};

export const calls = new CallChecks('BALANCER_ARGUMENT_INVALID', {
  arguments: {
    clock: rules.supplied('nowMs', 'setTimer'),
    endpoints: rules.list,
    load: { accepts: (value: unknown) => typeof value === 'object', expected: 'a load report' },
    nodeId: rules.name,
    options: object,
    ports: object,
    seed: { accepts: Number.isSafeInteger, expected: 'an integer' },
    send: rules.callable,
  },
  options: {
    coalesce: { signal: rules.signal },
    hedge: {
      signal: rules.signal,
      stuckMs: rules.timeoutMs,
      lazySignals: rules.flag,
      onStuck: rules.callable,
    },
    run: { ...routing, isEndpointError: rules.callable, signal: rules.signal },
    fetch: {
      ...routing,
      signal: { ...rules.signal, accepts: (value: unknown) => value === null || rules.signal.accepts(value) },
      ...Object.fromEntries(standardOptions.map((name) => [name, rules.any])),
    },
  },
});
