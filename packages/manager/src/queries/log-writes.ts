/** `manager.propose()`: commands that the application appends to a Raft log. */
import type { Done } from '@cluster/core';
import { type NodeContext, queryDeadline } from '../context.ts';
import { logMissing } from '../errors.ts';
import type { InFlightCalls } from '../messaging/in-flight-calls.ts';
import type { RemoteLog } from '../replication/remote-log.ts';
import type { Replicas } from '../replication/replicas.ts';
import type { ProposeOptions, ProposeResult } from './options.ts';
import type { OwnWrites } from './own-writes.ts';

export interface LogWritesOptions {
  readonly context: NodeContext;
  readonly replicas: Replicas;
  readonly inFlight: InFlightCalls;
  readonly own: OwnWrites;
  readonly bootstrap: { readonly isDecided: boolean };
  /** Waits for bootstrap, and returns the options with the remaining time. */
  readonly afterBootstrap: (options: ProposeOptions, what: string) => Promise<ProposeOptions>;
}

export class LogWrites {
  readonly #options: LogWritesOptions;

  constructor(options: LogWritesOptions) {
    this.#options = options;
  }

  /** A plain command for a state machine takes a fast path with a single promise. */
  propose(command: Uint8Array, options: ProposeOptions): Promise<ProposeResult> {
    const { bootstrap, context, inFlight, own, replicas } = this.#options;
    const proposer = replicas.serving(0)?.proposer ?? null;
    const { group = 0, session, signal, timeoutMs = context.config.queryTimeoutMs } = options;
    const isUsual = group === 0 && session === undefined && signal === undefined && timeoutMs > 0;
    if (!isUsual || proposer === null || context.database !== null || !bootstrap.isDecided)
      return this.#proposeAny(command, options);
    return new Promise((resolve, reject) => {
      const ended = inFlight.begin();
      const before = own.index;
      const dueMs = context.clock.nowMs() + timeoutMs;
      const succeed = (value: ProposeResult): void => {
        resolve(value);
        ended();
      };
      const done: Done<ProposeResult> = (outcome) => {
        if (!outcome.ok) {
          reject(outcome.error);
          return ended();
        }
        own.written(outcome.value, before);
        if (this.#isApplied(outcome.value.index)) succeed(outcome.value);
        else void this.#appliedAfterStep(outcome.value, dueMs, succeed);
      };
      if (proposer.proposeNow(command, timeoutMs, dueMs, done)) return;
      resolve(this.#proposeAny(command, options));
      ended();
    });
  }

  async #proposeAny(command: Uint8Array, options: ProposeOptions): Promise<ProposeResult> {
    const { afterBootstrap, bootstrap, context, inFlight, own, replicas } = this.#options;
    const ended = inFlight.begin();
    try {
      const given = bootstrap.isDecided ? options : await afterBootstrap(options, 'propose');
      const { group = 0, session } = given;
      const deadline = queryDeadline(context, given);
      const replica = replicas.serving(group);
      if (session !== undefined) await replica?.proposer.authorize(session, replicas.self, deadline);
      const before = own.index;
      const committed = await (replica?.propose(
        command,
        deadline,
        session && { session, isRetried: false },
      ) ?? this.#remote(group).propose(command, deadline, session));
      if (group !== 0) return committed;
      own.written(committed, before);
      if (context.database === null && !this.#isApplied(committed.index))
        await this.#applied(deadline.dueMs, deadline.signal);
      return committed;
    } finally {
      ended();
    }
  }

  /** Programs use `MANAGER_NOT_VOTER` to tell that a node with `voters: []` has yet to be added. */
  #remote(group: number): RemoteLog {
    const { context, replicas } = this.#options;
    const awaitsAddNode =
      context.config.voters?.length === 0 && replicas.openLog?.status().voters.length === 0;
    if (awaitsAddNode) throw logMissing('propose', null);
    return replicas.requireRemote(group, 'propose');
  }

  #isApplied(index: number): boolean {
    const log = this.#options.replicas.serving(0)?.log;
    return log === undefined || log.position().appliedIndex >= index;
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
    const log = this.#options.replicas.logOf(0);
    const { clock, config } = this.#options.context;
    const timeoutMs = Math.min(Math.max(0, dueMs - clock.nowMs()), config.attemptTimeoutMs);
    // Errors are ignored: the command is committed and has its result, even if this node does not apply it in time.
    await log?.barrier({ timeoutMs, signal }).catch(() => undefined);
  }
}
