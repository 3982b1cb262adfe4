/** Writes of the application into the replicated logs: `propose()` and `openSession()`. */
import type { CallOptions, Done } from '@cluster/core';
import { logMissing } from '../errors.ts';
import type { ProposeOptions, ProposeResult } from './options.ts';
import type { RunningNode } from '../running-node.ts';

export class LogWrites {
  readonly #node: RunningNode;

  constructor(node: RunningNode) {
    this.#node = node;
  }

  /** The usual write into a state machine takes a short way, with one promise. */
  propose(command: Uint8Array, options: ProposeOptions): Promise<ProposeResult> {
    const { environment, runtime } = this.#node;
    const { proposer } = this.#node.services('propose');
    const { group = 0, session, signal, timeoutMs = environment.config.queryTimeoutMs } = options;
    const isUsual = group === 0 && session === undefined && signal === undefined && timeoutMs > 0;
    if (!isUsual || proposer === null || environment.database !== null || !runtime.isLogDecided)
      return this.#proposeAny(command, options);
    return new Promise((resolve, reject) => {
      const ended = runtime.underWay.begin();
      const before = runtime.own.index;
      const dueMs = environment.clock.nowMs() + timeoutMs;
      const succeed = (value: ProposeResult): void => {
        resolve(value);
        ended();
      };
      const done: Done<ProposeResult> = (outcome) => {
        if (!outcome.ok) {
          reject(outcome.error);
          return ended();
        }
        runtime.own.written(outcome.value, before);
        if (this.#isApplied(outcome.value.index)) succeed(outcome.value);
        else void this.#appliedAfterStep(outcome.value, dueMs, succeed);
      };
      if (proposer.proposeNow(command, timeoutMs, dueMs, done)) return;
      resolve(this.#proposeAny(command, options));
      ended();
    });
  }

  async #proposeAny(command: Uint8Array, options: ProposeOptions): Promise<ProposeResult> {
    const { environment, runtime } = this.#node;
    const ended = runtime.underWay.begin();
    try {
      const given = runtime.isLogDecided ? options : await this.#node.logDecided(options);
      const { proposer, self } = this.#node.services('propose');
      const { group = 0, session } = given;
      const deadline = this.#node.deadline(given);
      const mark = session === undefined ? undefined : { session, actor: self };
      if (group !== 0) return await runtime.shardLogs.propose(group, command, deadline, mark);
      if (proposer === null) throw logMissing('propose', runtime.logFailure);
      const main = environment.shards?.find((shard) => shard.group === 0);
      if (mark !== undefined) await proposer.authorize(mark.session, mark.actor, deadline);
      const before = runtime.own.index;
      const committed = await (main?.propose({ proposer }, command, deadline, session) ??
        (session === undefined
          ? proposer.propose(command, deadline)
          : proposer.proposeAs(command, session, deadline)));
      runtime.own.written(committed, before);
      if (environment.database === null && !this.#isApplied(committed.index))
        await this.#applied(deadline.dueMs, deadline.signal);
      return committed;
    } finally {
      ended();
    }
  }

  /** Resolves to the client id of a session for writes that the application numbers. */
  openSession(options: CallOptions & { readonly group?: number }): Promise<number> {
    const services = this.#node.services('openSession');
    const { group = 0 } = options;
    const deadline = this.#node.deadline(options);
    if (group === 0) return services.openWriter(services.self, deadline);
    return this.#node.runtime.shardLogs.take(group).proposer.openWriter(services.self, deadline);
  }

  #isApplied(index: number): boolean {
    const log = this.#node.runtime.logOf(0);
    return log === null || (log.position?.() ?? log.status()).appliedIndex >= index;
  }

  /** A follower mostly gets a result just before it applies the command, so it seldom has to ask its leader. */
  async #appliedAfterStep(
    value: ProposeResult,
    dueMs: number,
    then: (value: ProposeResult) => void,
  ): Promise<void> {
    await Promise.resolve();
    if (!this.#isApplied(value.index)) await this.#applied(dueMs);
    then(value);
  }

  /** Waits until this node has applied its own write: without a database, an application reads its own state machine here. */
  async #applied(dueMs: number, signal?: AbortSignal): Promise<void> {
    const log = this.#node.runtime.logOf(0);
    const { clock, config } = this.#node.environment;
    const timeoutMs = Math.min(Math.max(0, dueMs - clock.nowMs()), config.attemptTimeoutMs);
    // Errors are ignored: the command is agreed on and has its result, even if this node does not apply it in time.
    await log?.barrier({ timeoutMs, signal }).catch(() => undefined);
  }
}
