/** A Raft group whose replica bootstrap can replace, gate and mask, while the rest of the manager keeps using the same component. */
import { type Clock, complete } from '@cluster/core';
import { managerError } from '../../base/errors.ts';
import type { LogPort, LogStatus, LogChange, LogPosition } from '../../replication/ports.ts';

export interface GateOptions {
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal | undefined;
}

export type GatedCall = 'read' | 'write' | 'changeMembers';

export interface Gate {
  mayBeReplaced?(): boolean;
  /** Resolves when the call may proceed; null if it may proceed now. */
  enter(call: GatedCall, options: GateOptions): Promise<void> | null;
  /** Whether the node must not report a leader. */
  isMasked(): boolean;
  /** As in `LogPort`. */
  isFenced?(): boolean;
  /** Whether the node was removed from the configuration, although its log does not say so. */
  isRemoved(): boolean;
}

/** The status of a log without an open replica. */
export const noStatus: LogStatus = {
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
  firstIndex: 1,
  awaitsJump: false,
  outgoing: [],
  staging: [],
  isReconfiguring: false,
  reconfigurations: 0,
  log: undefined,
  assignedLog: undefined,
  isCutOff: false,
  admission: 'member',
  strangers: [],
  readmitting: [],
  followers: [],
  snapshotFailures: undefined,
  snapshotStall: undefined,
  repair: null,
  isLogIncomplete: false,
  logBytes: 0,
};

export class ReplaceableLog {
  readonly component: LogPort;
  readonly #gate: Gate;
  readonly #listeners: ((change: LogChange) => void)[] = [];
  #current: LogPort | null = null;
  /** The replica that is being closed, whose calls the listeners redirect. */
  #leaving: LogPort | null = null;
  #failure: LogChange | null = null;
  #logId: string | null = null;
  #whileClosed = noStatus;

  constructor(first: LogPort | null, gate: Gate, clock: Clock) {
    this.#gate = gate;
    const current = (): LogPort => {
      if (this.#current !== null) return this.#current;
      throw managerError('MANAGER_NO_LEADER', 'The Raft log of this node is closed, or is being replaced.', {
        retry: 'safe',
      });
    };
    const asMember = <S extends LogPosition>(status: S): S =>
      gate.isRemoved() ? { ...status, standing: 'none' } : status;
    /** As `gate.enter`. After a wait, it resolves to the options with the time that is left. */
    const enter = <O extends GateOptions>(call: GatedCall, options: O): Promise<O> | null => {
      const admitted = gate.enter(call, options);
      if (admitted === null) return null;
      if (options.timeoutMs === undefined) return admitted.then(() => options);
      const dueMs = clock.nowMs() + options.timeoutMs;
      // Even at the deadline the log gets the call, because its error tells the proposer whether a leader has accepted it.
      return admitted.then(() => ({ ...options, timeoutMs: Math.max(1, dueMs - clock.nowMs()) }));
    };
    this.component = {
      propose: (command, options) => {
        const admitted = enter('write', options);
        if (admitted === null && this.#current !== null) return this.#current.propose(command, options);
        return Promise.resolve(admitted ?? options).then((left) => current().propose(command, left));
      },
      submit: (command, options, done) => {
        const admitted = enter('write', options);
        if (admitted === null && this.#current !== null) return this.#current.submit(command, options, done);
        void complete(
          () => Promise.resolve(admitted ?? options).then((left) => current().propose(command, left)),
          done,
        );
      },
      openSession: async (options) => {
        const left = (await enter('write', options)) ?? options;
        return current().openSession(left);
      },
      changeMembers: async (changes, options) => {
        const admitted = enter('changeMembers', options);
        const left = admitted === null ? options : await admitted;
        return current().changeMembers(changes, left);
      },
      releaseResults: async (upTo, options) => {
        const left = (await enter('write', options)) ?? options;
        return current().releaseResults(upTo, left);
      },
      sessionOwner: (clientId) => this.#current?.sessionOwner(clientId),
      admitRead: (options) => gate.enter('read', options),
      barrier: (options) =>
        this.#current?.barrier(options) ?? Promise.resolve().then(() => current().barrier(options)),
      status: () => {
        const status = asMember(this.status());
        return gate.isMasked() ? { ...status, role: 'follower', leaderId: null } : status;
      },
      position: () => asMember(this.#current?.position() ?? noStatus),
      applyNow: () => this.#current?.applyNow(),
      onProgress: (listener) => this.#current?.onProgress(listener) ?? null,
      failCalls: (error) => (this.#leaving ?? this.#current)?.failCalls(error),
      mayBeReplaced: () => gate.mayBeReplaced?.() === true,
      isFenced: () => gate.isFenced?.() === true,
      isSuperseded: () => this.#current?.isSuperseded?.() === true,
      commitBarrier: async (options) => current().commitBarrier?.(options),
      stored: () => this.#current?.stored?.(),
      lastTerm: () => this.#current?.lastTerm?.() ?? 0,
      storedLogId: () => this.#current?.storedLogId?.() ?? null,
      hasFailed: () => this.#current?.hasFailed() ?? false,
      hasUnappliedCommands: (options) => this.#current?.hasUnappliedCommands(options) ?? false,
      disableQuiescence: () => this.#current?.disableQuiescence(),
      setSpaceLow: (isLow) => this.#current?.setSpaceLow?.(isLow),
      quiescentMs: () => this.#current?.quiescentMs() ?? 0,
      silenceMs: () => this.#current?.silenceMs?.() ?? 0,
      resumedMs: () => this.#current?.resumedMs?.() ?? -Infinity,
      applied: (fromIndex) => current().applied(fromIndex),
      readApplied: async (fromIndex) => current().readApplied?.(fromIndex) ?? current().applied(fromIndex),
      backup: async (options) => current().backup(options),
      transferLeadership: async (to, options) => current().transferLeadership(to, options),
      onEvent: (listener) => {
        this.#listeners.push(listener);
        // The replay of the log may have failed while the other components were opening.
        if (this.#failure !== null) void Promise.resolve(this.#failure).then(listener);
      },
      stop: async () => this.#current?.stop(),
    };
    if (first !== null) this.follow(first);
  }

  /** The status without the mask. */
  status(): LogStatus {
    return this.#current?.status() ?? this.#whileClosed;
  }

  follow(log: LogPort): void {
    this.#current = log;
    this.#logId = null;
    this.#failure = null;
    log.onEvent((change) => {
      const isOfLeadership = change.type === 'LeaderChanged' || change.type === 'RoleChanged';
      if (this.#current === log && !(isOfLeadership && this.#gate.isMasked())) this.emit(change);
    });
  }

  /** The committed log ID. Every write needs it, and it never changes, so it is cached. */
  get logId(): string | null {
    return this.#current && (this.#logId ??= this.#current.status().log ?? null);
  }

  get isOpen(): boolean {
    return this.#current !== null;
  }

  /** For the replica of a shard, which opens and closes while the node runs. The caller stops the former one. */
  replace(log: LogPort | null): void {
    const { role, leaderId, term } = this.component.status();
    this.#leaving = this.#current;
    this.#current = this.#failure = null;
    this.#whileClosed = noStatus;
    if (log !== null) this.follow(log);
    this.emit({ type: 'Replaced' });
    this.#leaving = null;
    if (role !== 'follower') this.emit({ type: 'RoleChanged', role: 'follower', term });
    if (leaderId !== null) this.emit({ type: 'LeaderChanged', leaderId: null, term });
  }

  /** Emits the change of leadership that putting on or taking off the mask amounts to. */
  maskChanged(): void {
    const { role, leaderId, term } = this.status();
    const isMasked = this.#gate.isMasked();
    if (role !== 'follower') this.emit({ type: 'RoleChanged', role: isMasked ? 'follower' : role, term });
    if (leaderId !== null) this.emit({ type: 'LeaderChanged', leaderId: isMasked ? null : leaderId, term });
  }

  async close(): Promise<void> {
    const closed = this.#current;
    this.#whileClosed = { ...noStatus, term: this.status().term };
    this.#current = null;
    await closed?.stop();
  }

  emit(change: LogChange): void {
    if (change.type === 'Failed') this.#failure = change;
    for (const listener of this.#listeners) listener(change);
  }
}
