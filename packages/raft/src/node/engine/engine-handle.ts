/** One engine from `open()` to `close()`. It tracks the calls and snapshots in flight, so that they end before the engine does. */
import { complete } from '@cluster/core';
import { systemClock } from '@cluster/core/node';
import { CallChecks, rules, signalFor } from '@cluster/core/support';
import type { ByteSource } from '../../ports.ts';
import { engineFailed, engineUnavailable } from './errors.ts';
import { encodeRecords } from './record-stream.ts';
import type { EngineOptions, StorageEngine } from './storage-engine.ts';

export const engineCalls = new CallChecks('RAFT_ARGUMENT_INVALID', {
  arguments: {
    dir: rules.name,
    path: rules.name,
    open: rules.callable,
    query: rules.callable,
    result: rules.supplied('apply', 'metadata', 'snapshot', 'install', 'flush', 'close'),
  },
  options: {},
});

/** A call that hangs must not block an install or a shutdown forever. */
const drainTimeoutMs = 5000;

export class EngineHandle<Engine extends Pick<StorageEngine, 'snapshot' | 'close'>> {
  readonly #engine: Engine;
  readonly #inFlight = new Set<Promise<unknown>>();
  readonly #snapshots = new Set<ByteSource>();
  readonly #closing = new AbortController();

  private constructor(engine: Engine) {
    this.#engine = engine;
  }

  static async open<Engine extends Pick<StorageEngine, 'snapshot' | 'close'>>(
    path: string,
    open: EngineOptions<Engine>['open'],
  ): Promise<EngineHandle<Engine>> {
    let engine: Engine | undefined;
    try {
      engine = await open(path);
      engineCalls.check('open', { result: engine });
      return new EngineHandle(engine);
    } catch (error) {
      await engine?.close?.();
      throw engineFailed('open()', error);
    }
  }

  /** Aborts when the engine is about to be closed. */
  get signal(): AbortSignal {
    return this.#closing.signal;
  }

  assertOpen(): void {
    if (this.signal.aborted) throw engineUnavailable('is closed');
  }

  /** Errors pass through unchanged. */
  async use<T>(work: (engine: Engine) => T | PromiseLike<T>): Promise<T> {
    this.assertOpen();
    const call = Promise.resolve(work(this.#engine));
    this.#inFlight.add(call);
    try {
      return await call;
    } finally {
      this.#inFlight.delete(call);
    }
  }

  /** As `use`, with an error that names the engine's method. */
  call<T>(name: string, work: (engine: Engine) => T | PromiseLike<T>): Promise<T> {
    return this.use(work).catch((error: unknown) => Promise.reject(engineFailed(name, error)));
  }

  /** Resolves once the engine has opened its point-in-time view. */
  snapshot(): Promise<ByteSource> {
    return this.call('snapshot()', async (engine) => {
      const cancellation = new AbortController();
      let [records, hasEnded] = [0, false];
      const signal = signalFor(engine, 'snapshot', 1, cancellation.signal);
      const chunks = encodeRecords(engine.snapshot(signal), () => records++);
      const prefetched = [chunks.next()];
      const next = async (): Promise<Uint8Array | null> => {
        const chunk = (await (prefetched.pop() ?? chunks.next())).value ?? null;
        // An engine may react to the signal by ending its records early.
        cancellation.signal.throwIfAborted();
        hasEnded = chunk === null;
        return chunk;
      };
      const source: ByteSource = {
        // The size is unknown. With a lower bound, the free disk space is checked as the snapshot grows.
        sizeBytes: 0,
        get progress() {
          return records;
        },
        next: (done) => void complete(() => this.call('snapshot()', next), done),
        close: () => {
          if (!this.#snapshots.delete(source) || hasEnded) return;
          cancellation.abort();
          // The consumer has gone, so an error of the iterator's cleanup has no receiver.
          this.use(() => chunks.return()).catch(() => undefined);
        },
      };
      this.#snapshots.add(source);
      try {
        await prefetched[0];
      } catch (error) {
        source.close();
        throw error;
      }
      return source;
    });
  }

  /** Waits for the calls that are in flight now. */
  async drain(): Promise<void> {
    if (this.#inFlight.size === 0) return;
    await new Promise<void>((resolve) => {
      const timer = systemClock.setTimer(drainTimeoutMs, resolve);
      void Promise.allSettled(this.#inFlight).then(() => resolve(timer.cancel()));
    });
  }

  /** Asks the snapshots and the install in flight to end, and rejects further calls. */
  abort(): void {
    for (const snapshot of this.#snapshots) snapshot.close();
    this.#closing.abort();
  }

  async close(): Promise<void> {
    this.abort();
    await this.drain();
    try {
      await this.#engine.close();
    } catch (error) {
      throw engineFailed('close()', error);
    }
  }
}
