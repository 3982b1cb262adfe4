/** Distributed locks: one holder per name in the whole cluster, with a FIFO queue of waiters. */
import {
  aborted,
  CallChecks,
  type CallOptions,
  type ClusterError,
  interruptible,
  onAbort,
  rules,
  throwIfAborted,
  toPromise,
  type ValueRule,
  waitRules,
} from '@cluster/core';
import { leasesError } from '../errors.ts';
import { nodeOfLease } from '../store/keys.ts';
import { type Claim, Claims, type ClaimsOptions } from './claims.ts';
import type { Line } from './lock-queues.ts';

/** The holder of a lock. */
export interface LeaseHolder {
  readonly nodeId: string;
  /** The holder's fencing token. */
  readonly fence: number;
  /** Number of callers waiting for the lock. */
  readonly waiting: number;
}

/** A lock that this process holds. */
export interface HeldLease extends AsyncDisposable {
  readonly name: string;
  /**
   * Fencing token: increases with each holder of this lock. Pass it to the protected resource, which must reject a
   * token lower than the highest it has seen. Only this is safe against process pauses.
   */
  readonly fence: number;
  /**
   * Aborts when the lock is lost or this node starts to leave, but not when it is released. After a process pause, it
   * aborts as soon as the process resumes.
   */
  readonly signal: AbortSignal;
  /** Whether the lock is held now, by this node's clock. Check it immediately before each protected action. */
  isHeld(): boolean;
  /**
   * Releases the lock. Resolves when the next waiter can acquire it or, without a quorum, when this node's lease
   * lapses. Idempotent.
   */
  release(): Promise<void>;
}

/** The longest name. With it the key of a claim stays within the limits of every store. */
const nameLengthMax = 128;
// UTF-8 replaces half of a surrogate pair by another character, so two names could become one.
const loneSurrogate = /\p{Surrogate}/u;
const name: ValueRule = {
  accepts: (value) =>
    typeof value === 'string' && value !== '' && value.length <= nameLengthMax && !loneSurrogate.test(value),
  expected: `a well-formed string of 1 to ${nameLengthMax} characters`,
};

/** Validates the arguments of lock calls. */
export const leaseCalls = new CallChecks('MANAGER_ARGUMENT_INVALID', {
  arguments: { name },
  options: {
    'leases.acquire': waitRules,
    'leases.tryAcquire': { signal: rules.signal },
    'leases.watch': { signal: rules.signal },
  },
});

/** Distributed locks with fencing tokens. */
export interface NamedLeases {
  /**
   * Waits until this caller holds the lock. Callers acquire it in request order, also within one process.
   * @param options `signal` and `timeoutMs` cancel the wait; by default there is no timeout.
   * @throws ClusterError `MANAGER_LEASE_TIMEOUT`, `MANAGER_ABORTED`
   */
  acquire(name: string, options?: CallOptions): Promise<HeldLease>;
  /** Acquires the lock without waiting. Null if another caller holds it. */
  tryAcquire(name: string, options?: Pick<CallOptions, 'signal'>): Promise<HeldLease | null>;
  /** The current holder. Null if the lock is free. */
  holder(name: string): Promise<LeaseHolder | null>;
  /** Yields the current holder, then each change. A slow consumer gets only the latest. */
  watch(name: string, options?: Pick<CallOptions, 'signal'>): AsyncIterableIterator<LeaseHolder | null>;
}

/** The distributed locks of one node. */
export class Leases implements NamedLeases {
  readonly #options: ClaimsOptions;
  /** The callback-based layer under these methods. */
  readonly claims: Claims;
  /** Wake the readers of `watch`. */
  readonly #readers = new Set<() => void>();
  /** One entry per claim that is waiting or held. It cancels the wait, or asks the holder to release. */
  readonly #interrupts = new Set<() => void>();
  /** Set while `drain` waits for the holders. */
  #onAllReleased: (() => void) | null = null;
  #isDraining = false;
  #isStopped = false;

  constructor(options: ClaimsOptions) {
    this.#options = options;
    this.claims = new Claims(options);
  }

  async acquire(name: string, options: CallOptions = {}): Promise<HeldLease> {
    leaseCalls.check('leases.acquire', { name }, options);
    const lease = await this.#claim(name, options, true);
    if (lease === null)
      throw leasesError('MANAGER_INTERNAL', `The blocking claim on lock ${name} ended without acquiring it.`);
    return lease;
  }

  async tryAcquire(name: string, options: Pick<CallOptions, 'signal'> = {}): Promise<HeldLease | null> {
    leaseCalls.check('leases.tryAcquire', { name }, options);
    // A name that is taken costs a read, and no claim.
    const { signal } = options;
    throwIfAborted(signal);
    const holder = await new Promise((resolve, reject) => {
      const stopWaiting = onAbort(signal, () => reject(aborted(signal as AbortSignal)));
      void this.holder(name).then(resolve, reject).finally(stopWaiting);
    });
    if (holder !== null) return null;
    return this.#claim(name, { signal }, false);
  }

  async holder(name: string): Promise<LeaseHolder | null> {
    leaseCalls.check('leases.holder', { name });
    return holderIn(await toPromise<Line>((done) => this.claims.read(name, done)));
  }

  watch(name: string, options: Pick<CallOptions, 'signal'> = {}): AsyncIterableIterator<LeaseHolder | null> {
    leaseCalls.check('leases.watch', { name }, options);
    return interruptible(options.signal, (signal) => this.#watch(name, signal));
  }

  /**
   * Prepares a graceful leave: rejects waiting and later claims, aborts the signal of each held lock, and resolves when
   * all are released, or after `timeoutMs`. The locks stay held until then, so that a holder can finish its current step.
   */
  async drain(timeoutMs: number): Promise<void> {
    this.#isDraining = true;
    for (const interrupt of this.#interrupts) interrupt();
    if (this.#interrupts.size === 0) return;
    await new Promise<void>((resolve) => {
      const timer = this.#options.clock.setTimer(timeoutMs, resolve);
      this.#onAllReleased = () => {
        timer.cancel();
        resolve();
      };
    });
  }

  /** Rejects pending calls. Locks held here become free when this node's lease ends. */
  stop(): void {
    this.#isStopped = true;
    this.claims.stop();
    for (const wake of this.#readers) wake();
  }

  #claim(name: string, { signal, timeoutMs }: CallOptions, waits: boolean): Promise<HeldLease | null> {
    throwIfAborted(signal);
    if (this.#isStopped || this.#isDraining) throw stopped();
    const lost = new AbortController();
    return new Promise((resolve, reject) => {
      let [isQueued, isAcquired] = [false, false];
      const interrupt = (): void => {
        if (!isAcquired) return cancel(stopped());
        lost.abort(leasesError('MANAGER_LEASE_LOST', `Lock ${name} must be released: this node is leaving.`));
      };
      const forget = (): void => {
        this.#interrupts.delete(interrupt);
        if (this.#interrupts.size === 0) this.#onAllReleased?.();
      };
      const end = (): void => {
        timer?.cancel();
        stopWaiting();
        if (!isAcquired) forget();
      };
      const cancel = (error: unknown): void => {
        end();
        claim.release();
        reject(error);
      };
      const claim = this.claims.claim(name, {
        held: (fence) => {
          isAcquired = true;
          end();
          const release = (): Promise<void> => this.#release(claim).then(forget);
          const isHeld = (): boolean => claim.isHeld();
          resolve({ name, fence, signal: lost.signal, isHeld, release, [Symbol.asyncDispose]: release });
        },
        lost: () => {
          forget();
          lost.abort(
            leasesError(
              'MANAGER_LEASE_LOST',
              `Lock ${name} may be lost: this node's lease was not renewed in time.`,
            ),
          );
        },
        failed: (error) => {
          end();
          reject(error);
        },
        behind: () => {
          isQueued = true;
          if (waits) return;
          end();
          claim.release();
          resolve(null);
        },
      });
      const timer =
        timeoutMs === undefined || timeoutMs === Infinity
          ? null
          : this.#options.clock.setTimer(Math.max(0, timeoutMs), () =>
              cancel(isQueued ? waitTimedOut(name, timeoutMs) : storeTimedOut(name, timeoutMs)),
            );
      const stopWaiting = onAbort(signal, () => cancel(aborted(signal as AbortSignal)));
      this.#interrupts.add(interrupt);
      claim.begin();
    });
  }

  /** Without a quorum the claim cannot be removed. The removal then continues in the background. */
  #release(claim: Claim): Promise<void> {
    const { lease } = this.#options;
    return new Promise((resolve) => {
      const finish = (): void => {
        watch.cancel();
        resolve();
      };
      const watch = lease.onChange(({ type }) => {
        if (type !== 'held') finish();
      });
      claim.release(finish);
      if (!lease.isHeld()) finish();
    });
  }

  async *#watch(name: string, signal: AbortSignal | undefined): AsyncIterableIterator<LeaseHolder | null> {
    let latest: LeaseHolder | null | undefined;
    let notified: LeaseHolder | null | undefined;
    let wake = (): void => undefined;
    const wakeReader = (): void => wake();
    this.#readers.add(wakeReader);
    const following = this.claims.follow(name, (queue) => {
      latest = holderIn(queue);
      wake();
    });
    const stopWaiting = onAbort(signal, wakeReader);
    const isOver = (): boolean => signal?.aborted === true || this.#isStopped;
    try {
      while (!isOver()) {
        if (latest !== undefined && (notified === undefined || latest?.fence !== notified?.fence)) {
          notified = latest;
          yield latest;
        } else
          await new Promise<void>((resolve) => {
            wake = resolve;
          });
      }
    } finally {
      this.#readers.delete(wakeReader);
      following.cancel();
      stopWaiting();
    }
  }
}

const stopped = (): ClusterError => leasesError('MANAGER_STOPPED', 'This node has left or stopped.');

const waitTimedOut = (name: string, timeoutMs: number): ClusterError =>
  leasesError('MANAGER_LEASE_TIMEOUT', `Timed out after ${timeoutMs} ms waiting for lock ${name}.`);

const storeTimedOut = (name: string, timeoutMs: number): ClusterError =>
  leasesError(
    'MANAGER_LEASE_TIMEOUT',
    `Could not request lock ${name}: the control store did not respond within ${timeoutMs} ms.`,
    {
      advice: 'Check that a majority of the voters, or etcd, is up. No state changed.',
    },
  );

function holderIn({ places }: Line): LeaseHolder | null {
  const [first] = places.values();
  if (first === undefined) return null;
  return { nodeId: nodeOfLease(first.by), fence: first.fence, waiting: places.size - 1 };
}
