/** `manager.locks`: available from construction, and rejects calls while the manager is not running. */
import type { CallOptions } from '@cluster/core';
import type {
  HeldLease,
  LeaseHolder,
  Locks,
  NamedLeases,
  OnceKey,
  OnceOptions,
  OnceResult,
  OnceRun,
  SingletonRun,
} from '@cluster/leases';
import { jobCalls, leaseCalls } from '@cluster/leases/support';

export class LeaseAccess implements Locks {
  readonly #running: (what: string) => Locks;

  /** @param running throws if locks cannot be used now. */
  constructor(running: (what: string) => Locks) {
    this.#running = running;
  }

  async acquire(name: string, options?: CallOptions): Promise<HeldLease> {
    return this.#leases('locks.acquire', name, options).acquire(name, options);
  }

  async tryAcquire(name: string, options?: Pick<CallOptions, 'signal'>): Promise<HeldLease | null> {
    return this.#leases('locks.tryAcquire', name, options).tryAcquire(name, options);
  }

  async holder(name: string): Promise<LeaseHolder | null> {
    return this.#leases('locks.holder', name).holder(name);
  }

  watch(name: string, options?: Pick<CallOptions, 'signal'>): AsyncIterableIterator<LeaseHolder | null> {
    return this.#leases('locks.watch', name, options).watch(name, options);
  }

  async singleton(
    name: string,
    job: (run: SingletonRun) => unknown,
    options?: Pick<CallOptions, 'signal'>,
  ): Promise<void> {
    jobCalls.check('locks.singleton', { name, job }, options);
    return this.#running('locks.singleton').singleton(name, job, options);
  }

  async once<T>(
    name: string,
    key: OnceKey,
    job: (run: OnceRun) => T | PromiseLike<T>,
    options?: OnceOptions,
  ): Promise<OnceResult<T>> {
    jobCalls.check('locks.once', { name, key, job }, options);
    return this.#running('locks.once').once(name, key, job, options);
  }

  /** An invalid argument is reported first. */
  #leases(what: string, name: string, options?: CallOptions): NamedLeases {
    leaseCalls.check(what, { name }, options);
    return this.#running(what);
  }
}
