/** One run of the suite: its current step, its first failure, and what it must close. */
import { ClusterError } from '@cluster/core';
import { systemClock } from '@cluster/core/node';
import { abortable, describeError, formatDuration } from '@cluster/core/support';
import type { ConformanceFixture } from './fixture.ts';
import { type Rule, violation } from './rules.ts';
import type { StorageModel } from './storage-model.ts';

const ownCodes: ReadonlySet<string> = new Set([
  'MANAGER_CONFORMANCE_FAILED',
  'MANAGER_ARGUMENT_INVALID',
  'MANAGER_CONFIG_INVALID',
]);
const cleanupTimeoutMs = 10_000;

export class Run {
  readonly fixture: ConformanceFixture;
  readonly dir: string;
  readonly timeoutMs: number;
  /** The first result of each entry of the current Raft log, by index. */
  readonly results: Map<number, Uint8Array> = new Map();
  /** By replica name. */
  readonly models: Map<string, StorageModel> = new Map();
  /** The calls that a state machine has not completed. */
  readonly inFlight: Set<{ readonly name: string }> = new Set();
  /** The rule that the current step tests. Each step adds one thing to those that have passed, so a failure is blamed on it. */
  rule: Rule = 'lifecycle';
  #activity = '';
  readonly #ended = new AbortController();
  readonly #closers: (() => Promise<void>)[] = [];

  constructor(fixture: ConformanceFixture, dir: string, timeoutMs: number) {
    this.fixture = fixture;
    this.dir = dir;
    this.timeoutMs = timeoutMs;
  }

  /** Aborts with the first failure. */
  get signal(): AbortSignal {
    return this.#ended.signal;
  }

  /** Rejects as soon as anything fails, without waiting for the nodes to time out. */
  async step<T>(rule: Rule, activity: string, work: () => Promise<T>): Promise<T> {
    this.signal.throwIfAborted();
    this.rule = rule;
    this.#activity = activity;
    const timer = systemClock.setTimer(this.timeoutMs, () => {
      const calls = [...this.inFlight].map(({ name }) => `; ${name} has not completed`).join('');
      this.fail(`it timed out after ${formatDuration(this.timeoutMs)}${calls}`);
    });
    try {
      return await abortable(this.signal, ({ reason }) => reason as Error, work);
    } catch (error) {
      this.fail(error);
      throw this.signal.reason;
    } finally {
      timer.cancel();
    }
  }

  fail(error: unknown, rule: Rule = this.rule, call?: string): void {
    const detail = `${this.#activity} failed${call === undefined ? '' : ` in ${call}`}: ${describeError(error)}`;
    this.#ended.abort(
      ClusterError.is(error) && ownCodes.has(error.code) ? error : violation(rule, detail, error),
    );
  }

  /** Registers an idempotent cleanup. A step that has failed may still be running: what it opens is closed immediately. */
  async own(close: () => Promise<void>): Promise<void> {
    if (this.signal.aborted) await close();
    else this.#closers.push(close);
    this.signal.throwIfAborted();
  }

  /** Closes what a failure has left open. A broken state machine may hang or throw here, which must not hide that failure. */
  async close(): Promise<void> {
    this.#ended.abort();
    await new Promise<void>((resolve) => {
      const timer = systemClock.setTimer(Math.min(cleanupTimeoutMs, this.timeoutMs), resolve);
      void Promise.allSettled(this.#closers.map((close) => close())).finally(() => {
        timer.cancel();
        resolve();
      });
    });
  }
}
