/** `manager.leases`: available from construction, and rejects calls while the manager is not running. */
import type { CallOptions } from '@cluster/core';
import { type HeldLease, leaseCalls, type LeaseHolder, type NamedLeases } from '@cluster/leases';

export class LeaseAccess implements NamedLeases {
  readonly #running: (what: string) => NamedLeases;

  /** @param running throws where leases cannot be used now. */
  constructor(running: (what: string) => NamedLeases) {
    this.#running = running;
  }

  async acquire(name: string, options?: CallOptions): Promise<HeldLease> {
    return this.#leases('leases.acquire', name, options).acquire(name, options);
  }

  async tryAcquire(name: string, options?: Pick<CallOptions, 'signal'>): Promise<HeldLease | null> {
    return this.#leases('leases.tryAcquire', name, options).tryAcquire(name, options);
  }

  async holder(name: string): Promise<LeaseHolder | null> {
    return this.#leases('leases.holder', name).holder(name);
  }

  watch(name: string, options?: Pick<CallOptions, 'signal'>): AsyncIterableIterator<LeaseHolder | null> {
    return this.#leases('leases.watch', name, options).watch(name, options);
  }

  /** A wrong argument is told first. */
  #leases(what: string, name: string, options?: CallOptions): NamedLeases {
    leaseCalls.check(what, { name }, options);
    return this.#running(what);
  }
}
