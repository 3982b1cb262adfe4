/**
 * Resolves the host names of probes so that a name whose lookup hangs cannot take other hosts down.
 *
 * libuv runs two lookups at a time by default, and cannot cancel one. So a probe does not wait for DNS if its name has resolved before: it
 * uses the last addresses, and refreshes them in the background. Names whose last lookup failed are retried one at a time, which leaves a
 * thread for the others and for the application.
 */
import type { Done, Outcome } from '@cluster/core';
import { resolveAddress, systemClock } from '@cluster/core/node';

type Addresses = readonly string[];

interface Name {
  readonly host: string;
  /** The result of the last lookup; null before the first. */
  last: Outcome<Addresses> | null;
  isResolving: boolean;
  usedAtMs: number;
  readonly waiting: Set<Done<Addresses>>;
}

/** A name that is not probed for this long is forgotten. */
const unusedMs = 300_000;

export class HostAddresses {
  /** Least recently used first. */
  readonly #names = new Map<string, Name>();
  /** Failed names that wait for a retry, in order. */
  readonly #failed = new Set<Name>();
  #isRetrying = false;

  /** @returns a function that stops waiting. */
  resolve(host: string, done: Done<Addresses>): () => void {
    const name = this.#use(host);
    const { last, waiting } = name;
    if (last?.ok) done(last);
    else waiting.add(done);
    if (!name.isResolving) {
      if (last?.ok === false) this.#failed.add(name);
      else this.#lookUp(name);
    }
    // Only a probe starts a retry, so that none starts after the monitor has stopped.
    if (!this.#isRetrying) this.#retryNext();
    return () => void waiting.delete(done);
  }

  #use(host: string): Name {
    const usedAtMs = systemClock.nowMs();
    for (const old of this.#names.values()) {
      if (usedAtMs - old.usedAtMs < unusedMs) break;
      this.#names.delete(old.host);
    }
    const name = this.#names.get(host) ?? {
      host,
      last: null,
      isResolving: false,
      usedAtMs,
      waiting: new Set(),
    };
    name.usedAtMs = usedAtMs;
    this.#names.delete(host);
    this.#names.set(host, name);
    return name;
  }

  #retryNext(): void {
    const [name] = this.#failed;
    if (name === undefined) return;
    this.#failed.delete(name);
    this.#isRetrying = true;
    this.#lookUp(name, () => (this.#isRetrying = false));
  }

  #lookUp(name: Name, finished?: () => void): void {
    name.isResolving = true;
    resolveAddress(name.host, (outcome) => {
      name.last = outcome;
      name.isResolving = false;
      finished?.();
      const waiting = [...name.waiting];
      name.waiting.clear();
      for (const done of waiting) done(outcome);
    });
  }
}
