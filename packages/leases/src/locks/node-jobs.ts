/** `singleton()` and `once()` of one node: promises and signals over their callback-based layers. */
import {
  type CallOptions,
  type ClusterError,
  type Logger,
  silentLogger,
  type WallClock,
} from '@cluster/core';
import { aborted, onAbort, throwIfAborted, toPromise } from '@cluster/core/support';
import { nodeStopped } from '../errors.ts';
import type { Claims, ClaimsOptions } from './claims.ts';
import {
  jobCalls,
  type Jobs,
  keyText,
  type OnceKey,
  type OnceOptions,
  type OnceResult,
  type OnceRun,
} from './jobs.ts';
import { OnceKeys } from './once-keys.ts';
import { type SingletonRun, Singletons } from './singletons.ts';

/** The ports of a node's locks and jobs. A `Coordination` provides all of them. */
export interface LeasesOptions extends ClaimsOptions {
  /** Default: the system's. */
  readonly wallClock?: WallClock | undefined;
  /** Default: from `Math.random`. */
  readonly randomId?: (() => string) | undefined;
  /** Receives the errors of singleton jobs. */
  readonly logger?: Logger | undefined;
}

/**
 * Registers a call that a graceful leave waits for.
 * @param interrupt is called when the leave begins.
 * @returns a function to call at its end.
 * @throws ClusterError `MANAGER_STOPPED`
 */
export type TrackCall = (interrupt: () => void) => () => void;

export const randomId = (): string => Math.random().toString(36).slice(2, 14).padEnd(12, '0');

export class NodeJobs implements Jobs {
  readonly #options: LeasesOptions;
  readonly #claims: Claims;
  readonly #track: TrackCall;
  readonly #stopping = new AbortController();
  // Created on first use, so that the traces of other nodes do not show them.
  #singletons: Singletons | undefined;
  #keys: OnceKeys | undefined;

  constructor(options: LeasesOptions, claims: Claims, track: TrackCall) {
    this.#options = options;
    this.#claims = claims;
    this.#track = track;
  }

  async singleton(
    name: string,
    job: (run: SingletonRun) => unknown,
    options: Pick<CallOptions, 'signal'> = {},
  ): Promise<void> {
    jobCalls.check('locks.singleton', { name, job }, options);
    if (options.signal?.aborted === true) return;
    let stop: () => void;
    const untrack = this.#track(() => stop());
    const { logger = silentLogger } = this.#options;
    const singletons = (this.#singletons ??= new Singletons({
      ...this.#options,
      claims: this.#claims,
      logger,
    }));
    const ended = new Promise<void>((stopped) => {
      stop = singletons.start(name, {
        run: (run, settled) =>
          void Promise.resolve()
            // The signal may have aborted meanwhile, and a listener that the job adds would never be called.
            .then(() => run.signal.aborted || job(run))
            .then(
              () => settled(),
              (error: unknown) => settled({ error }),
            ),
        stopped,
      });
    });
    const listeners = [options.signal, this.#stopping.signal].map((signal) => onAbort(signal, () => stop()));
    await ended;
    for (const remove of [...listeners, untrack]) remove();
  }

  async once<T>(
    name: string,
    key: OnceKey,
    job: (run: OnceRun) => T | PromiseLike<T>,
    options: OnceOptions = {},
  ): Promise<OnceResult<T>> {
    jobCalls.check('locks.once', { name, key, job }, options);
    const { signal, timeoutMs = 60_000, rememberMs = 3_600_000 } = options;
    throwIfAborted(signal);
    // A leave does not interrupt it: no other node would run the job of a key that this one has won.
    const untrack = this.#track(() => undefined);
    const controller = new AbortController();
    let cancel: (error: ClusterError) => void;
    const won = toPromise<boolean>((done) => {
      cancel = this.#onceKeys().claim({ name, key: keyText(key), timeoutMs, rememberMs }, done);
    });
    const interrupt = (error: ClusterError, reason: unknown = error): void => {
      cancel(error);
      controller.abort(reason);
    };
    const listeners = [
      onAbort(signal, () => interrupt(aborted(signal as AbortSignal), signal?.reason)),
      onAbort(this.#stopping.signal, () => interrupt(nodeStopped())),
    ];
    try {
      return (await won) ? { ran: true, value: await job({ signal: controller.signal }) } : { ran: false };
    } finally {
      for (const remove of [...listeners, untrack]) remove();
    }
  }

  /** Aborts all jobs, and fails the calls of `once()` that are undecided. */
  stop(): void {
    this.#stopping.abort();
    this.#keys?.expiry.stop();
  }

  #onceKeys(): OnceKeys {
    const { wallClock = { nowMs: Date.now }, randomId: ownId = randomId } = this.#options;
    return (this.#keys ??= new OnceKeys({ ...this.#options, wallClock, randomId: ownId }));
  }
}
