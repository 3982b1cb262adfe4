/** Writes of the application into the replicated logs: `propose()` and `openSession()`. */
import type { CallOptions } from '@cluster/core';
import type { Deadline } from '../deadline.ts';
import { logMissing } from '../errors.ts';
import type { ProposeOptions, ProposeResult } from '../queries/options.ts';
import type { RunningNode } from './running-node.ts';

export class LogWrites {
  readonly #node: RunningNode;

  constructor(node: RunningNode) {
    this.#node = node;
  }

  async propose(command: Uint8Array, options: ProposeOptions): Promise<ProposeResult> {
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
      if (environment.database === null && !this.#isApplied(committed.index)) await this.#applied(deadline);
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

  /** Waits until this node has applied its own write: without a database, an application reads its own state machine here. */
  async #applied({ leftMs, signal }: Deadline): Promise<void> {
    const log = this.#node.runtime.logOf(0);
    const timeoutMs = Math.min(leftMs, this.#node.environment.config.attemptTimeoutMs);
    // Errors are ignored: the command is agreed on and has its result, even if this node does not apply it in time.
    await log?.barrier({ timeoutMs, signal }).catch(() => undefined);
  }
}
