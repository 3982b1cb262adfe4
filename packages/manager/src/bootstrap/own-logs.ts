/**
 * The logs of a node for which nobody has named voters. While nothing was written into them, the node can give them up and begin them again.
 *
 * The manager keeps using the same components meanwhile. What is behind them is replaced.
 */
import { type Clock, complete } from '@cluster/core';
import type { LogChange, LogComponent, LogStatus } from '../replication/ports.ts';
import type { OwnLogComponent } from './ports.ts';
import { asClusterError, managerError } from '../errors.ts';
import type { StateMachine } from '@cluster/transactions';

/** The logs of the databases of a node by group; 0 is that of the data. */
export type OpenLogs = ReadonlyMap<number, OpenLog>;

type OpenLog = Required<LogComponent>;

type WriteOptions = { readonly timeoutMs?: number; readonly signal?: AbortSignal | undefined };

export interface OwnLogsOptions {
  readonly clock: Clock;
  /** Whether the node has given up its logs in an earlier process. */
  readonly hadJoined: boolean;
  /** Removes everything that the closed logs have stored. */
  readonly reset: (as: 'waiting' | 'alone') => Promise<void>;
  /** Opens all logs. With `waiting`, each waits to be added to a log of others. */
  readonly open: (as: 'waiting' | 'alone') => Promise<OpenLogs>;
}

export class OwnLogs implements OwnLogComponent {
  readonly #options: OwnLogsOptions;
  readonly #logs = new Map<number, ReplaceableLog>();
  #hasContent = false;
  #hasJoined: boolean;
  #mayWrite: () => boolean = () => true;
  readonly #waiting = new Set<() => void>();

  constructor(options: OwnLogsOptions) {
    this.#options = options;
    this.#hasJoined = options.hadJoined;
  }

  get hasJoined(): boolean {
    return this.#hasJoined;
  }

  get hasContent(): boolean {
    return this.#hasContent;
  }

  /** Wraps a log that was opened. */
  wrap(group: number, log: OpenLog): OpenLog {
    const replaceable = new ReplaceableLog(log, (options) =>
      this.#hasContent ? null : this.#admit(options),
    );
    this.#logs.set(group, replaceable);
    return replaceable.component;
  }

  /**
   * The state machine to give to the log instead of the given one. That hears nothing of the log until something is written. So a log that is
   * given up leaves no trace in the database.
   */
  watching(inner: StateMachine): StateMachine {
    const { images } = inner;
    return {
      restore: (done) =>
        inner.restore((outcome) => {
          if (outcome.ok && outcome.value.appliedIndex > 0) this.#hasContent = true;
          done(outcome);
        }),
      apply: (batch, done) => {
        if (batch.entries.length > 0 || batch.sessions.length > 0) this.#hasContent = true;
        if (this.#hasContent) inner.apply(batch, done);
        else done({ ok: true, value: [] });
      },
      ...(images === undefined ? {} : { images }),
    };
  }

  guard(mayWrite: () => boolean): void {
    this.#mayWrite = mayWrite;
  }

  decided(): void {
    for (const wake of this.#waiting) wake();
  }

  async restart(as: 'waiting' | 'alone'): Promise<void> {
    const { reset, open } = this.#options;
    if (this.#hasContent) throw managerError('MANAGER_INTERNAL', 'A log with data must not be given up.');
    try {
      await Promise.all([...this.#logs.values()].map((log) => log.close()));
      await reset(as);
      this.#hasJoined = as === 'waiting';
      for (const [group, log] of await open(as)) this.#logs.get(group)?.follow(log);
    } catch (error) {
      const failure = asClusterError(error);
      for (const log of this.#logs.values()) log.tell({ type: 'Failed', error: failure });
      throw failure;
    }
  }

  /** Lets the first write pass at a moment when no other log is known that might count. */
  async #admit({ timeoutMs = Infinity, signal }: WriteOptions): Promise<void> {
    const { clock } = this.#options;
    const untilMs = clock.nowMs() + timeoutMs;
    while (!this.#hasContent && !this.#mayWrite()) {
      const leftMs = untilMs - clock.nowMs();
      if (leftMs <= 0 || signal?.aborted === true)
        throw managerError('MANAGER_NO_LEADER', 'It is not decided yet whose log counts.', { retry: 'safe' });
      await new Promise<void>((resolve) => {
        const wake = (): void => {
          timer.cancel();
          this.#waiting.delete(wake);
          resolve();
        };
        const timer = clock.setTimer(Math.min(leftMs, lookAgainMs), wake);
        this.#waiting.add(wake);
      });
    }
    this.#hasContent = true;
  }
}

const lookAgainMs = 250;

/** What a log says that is being replaced. */
const noStatus: LogStatus = {
  role: 'follower',
  term: 0,
  leaderId: null,
  commitIndex: 0,
  appliedIndex: 0,
  lastIndex: 0,
  voters: [],
  learners: [],
  membersIndex: 0,
  standing: 'none',
};

class ReplaceableLog {
  readonly component: OpenLog;
  readonly #listeners: ((change: LogChange) => void)[] = [];
  #current: OpenLog | null = null;

  /** @param admit resolves when something may be written; null: it may be now. */
  constructor(first: OpenLog, admit: (options: WriteOptions) => Promise<void> | null) {
    const current = (): OpenLog => {
      if (this.#current !== null) return this.#current;
      throw managerError('MANAGER_NO_LEADER', 'The log of this node is being replaced.', { retry: 'safe' });
    };
    this.component = {
      propose: (command, options) => {
        const admitted = admit(options);
        if (admitted === null && this.#current !== null) return this.#current.propose(command, options);
        return Promise.resolve(admitted).then(() => current().propose(command, options));
      },
      submit: (command, options, done) => {
        const admitted = admit(options);
        if (admitted === null && this.#current !== null) return this.#current.submit(command, options, done);
        void complete(() => Promise.resolve(admitted).then(() => current().propose(command, options)), done);
      },
      openSession: async (options) => {
        await admit(options);
        return current().openSession(options);
      },
      sessionOwner: (clientId) => this.#current?.sessionOwner(clientId),
      barrier: async (options) => current().barrier(options),
      status: () => this.#current?.status() ?? noStatus,
      position: () => this.#current?.position() ?? noStatus,
      applyAtOnce: () => this.#current?.applyAtOnce(),
      onProgress: (listener) => this.#current?.onProgress(listener) ?? null,
      stayAwake: () => this.#current?.stayAwake(),
      restMs: () => this.#current?.restMs() ?? 0,
      applied: (fromIndex) => current().applied(fromIndex),
      backup: async (options) => current().backup(options),
      changeMembers: async (changes, options) => current().changeMembers(changes, options),
      transferLeadership: async (to, options) => current().transferLeadership(to, options),
      onEvent: (listener) => void this.#listeners.push(listener),
      stop: async () => this.#current?.stop(),
    };
    this.follow(first);
  }

  follow(log: OpenLog): void {
    this.#current = log;
    log.onEvent((change) => {
      if (this.#current === log) this.tell(change);
    });
  }

  async close(): Promise<void> {
    const closed = this.#current;
    this.#current = null;
    await closed?.stop();
  }

  tell(change: LogChange): void {
    for (const listener of this.#listeners) listener(change);
  }
}
