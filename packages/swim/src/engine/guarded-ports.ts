/** Wraps the application's callbacks and ports, so that one that throws or rejects cannot stop the member or the process. */
import type { Done, Logger } from '@cluster/core';
import { askUser, callUser, guardedLogger } from '@cluster/core/support';
import { noBytes } from '../core/messages.ts';
import { portFailed } from '../errors.ts';
import type { Admission, SwimDelegate, SwimPorts } from '../ports.ts';

export function guardedPorts(ports: SwimPorts): SwimPorts & { readonly logger: Logger } {
  const { admission, delegate, incarnations, keys, peers, resolver } = ports;
  const logger = guardedLogger(ports.logger);
  return {
    ...ports,
    logger,
    admission: admission && guardedAdmission(admission, logger),
    delegate: delegate && guardedDelegate(delegate, logger),
    incarnations: incarnations && guardedStore('incarnation store', incarnations),
    keys: keys && guardedStore('key store', keys),
    peers: peers && guardedStore('peer store', peers),
    resolver: resolver && {
      resolve: (host, done) => callPort('resolver', (own) => resolver.resolve(host, own), done),
    },
    onFailure: (error) => callUser(logger, 'onFailure callback', ports.onFailure, error),
  };
}

/** Calls a port that completes through a callback. If it throws or rejects instead, `done` gets `SWIM_PORT_FAILED`. */
export function callPort<T>(name: string, call: (done: Done<T>) => unknown, done: Done<T>): void {
  let state: 'pending' | 'completed' | 'failed' = 'pending';
  const complete: Done<T> = (outcome) => {
    if (state === 'failed') return;
    state = 'completed';
    done(outcome);
  };
  const fail = (cause: unknown): void => {
    if (state !== 'pending') return;
    state = 'failed';
    done({ ok: false, error: portFailed(name, cause) });
  };
  try {
    const result = call(complete);
    if (result !== undefined) Promise.resolve(result).catch(fail);
  } catch (error) {
    // The error came from `done`, not from the port.
    if (state !== 'pending') throw error;
    fail(error);
  }
}

interface Store<Loaded, Stored> {
  load(done: Done<Loaded>): void;
  store(value: Stored, done: Done<void>): void;
}

const guardedStore = <Loaded, Stored>(name: string, store: Store<Loaded, Stored>): Store<Loaded, Stored> => ({
  load: (done) => callPort(name, (own) => store.load(own), done),
  store: (value, done) => callPort(name, (own) => store.store(value, own), done),
});

/** Fails closed: a hook that throws, or returns a promise, refuses. */
const guardedAdmission = (admission: Admission, logger: Logger): Admission => ({
  admits: (...args) => askUser(logger, 'admits hook', () => admission.admits?.(...args) ?? true) ?? false,
  admitsMerge: (...args) =>
    askUser(logger, 'admitsMerge hook', () => admission.admitsMerge?.(...args) ?? true) ?? false,
});

const guardedDelegate = (delegate: SwimDelegate, logger: Logger): SwimDelegate => ({
  localState: (join) => askUser(logger, 'localState hook', () => delegate.localState?.(join)) ?? noBytes,
  mergeRemoteState: (...args) =>
    callUser(logger, 'mergeRemoteState hook', () => delegate.mergeRemoteState?.(...args)),
  onUserMessage: (...args) => callUser(logger, 'onUserMessage hook', () => delegate.onUserMessage?.(...args)),
});
