/** The public types of `singleton()` and `once()`, and the validation of their arguments. */
import type { CallOptions } from '@cluster/core';
import { CallChecks, rules, type ValueRule, waitRules } from '@cluster/core/support';
import { sizeOf } from '../store/control-store.ts';
import { isWellFormed, lockName } from './lock-name.ts';
import type { SingletonRun } from './singletons.ts';

/** Identifies one run of a job, such as its scheduled time. A date stands for its ISO string, and a number for its digits. */
export type OnceKey = string | number | Date;

/** The options of `once()`. `timeoutMs` limits only the wait for the decision. Default: a minute, and at most half of `rememberMs`. */
export interface OnceOptions extends CallOptions {
  /** How long the key is remembered, from the call that runs the job. At least 10,000. Default: an hour. */
  readonly rememberMs?: number | undefined;
}

/** The run of a job by `once()`. */
export interface OnceRun {
  /** Aborts with the caller's signal, when this node stops, or when `leave()` has stopped waiting for the job. */
  readonly signal: AbortSignal;
}

/** Whether this caller ran the job, and its result. */
export type OnceResult<T> = { readonly ran: true; readonly value: T } | { readonly ran: false };

/** Jobs that run on one of several nodes. */
export interface Jobs {
  /**
   * Runs the job on one node at a time. It waits for the lock `name`, calls the job, aborts the job's signal when the lock is lost, and
   * campaigns again once the job has settled. A job that returns keeps the lock until its signal aborts. If it throws, the error is logged
   * and the lock is released; the next campaign starts after a second.
   * @returns resolves after `options.signal` has aborted or this node has begun to leave or stop, once the job has settled.
   * @throws ClusterError `MANAGER_STOPPED` if this node has already left or stopped.
   */
  singleton(
    name: string,
    job: (run: SingletonRun) => unknown,
    options?: Pick<CallOptions, 'signal'>,
  ): Promise<void>;
  /**
   * Of all callers with this name and key, one runs the job; the others do not wait for it. The key is used up before the job starts, so a
   * job that throws, or whose process dies, is not run again (at most once). Jobs with different keys may overlap.
   * @throws the job's error; ClusterError `MANAGER_LEASE_TIMEOUT`, `MANAGER_ABORTED`, `MANAGER_STOPPED` or `MANAGER_RECORDS_LIMIT`.
   */
  once<T>(
    name: string,
    key: OnceKey,
    job: (run: OnceRun) => T | PromiseLike<T>,
    options?: OnceOptions,
  ): Promise<OnceResult<T>>;
}

export const keyText = (key: OnceKey): string => (typeof key === 'object' ? key.toISOString() : String(key));

/** With the longest name, the record's key stays within the limit of the control store. */
const keyBytesMax = 120;
const key: ValueRule = {
  accepts(value) {
    if (typeof value === 'string') return value !== '' && isWellFormed(value) && sizeOf(value) <= keyBytesMax;
    // Not `instanceof`, which fails for a date of another realm.
    const isDate = Object.prototype.toString.call(value) === '[object Date]';
    return Number.isFinite(isDate ? (value as Date).getTime() : value);
  },
  expected: `a well-formed string of 1 to ${keyBytesMax} bytes, a finite number or a valid Date`,
};

/** Validates the arguments of `singleton()` and `once()`. */
export const jobCalls = new CallChecks('MANAGER_ARGUMENT_INVALID', {
  arguments: { name: lockName, key, job: rules.callable },
  options: {
    'locks.singleton': { signal: rules.signal },
    'locks.once': { ...waitRules, rememberMs: rules.whole(10_000) },
  },
});
