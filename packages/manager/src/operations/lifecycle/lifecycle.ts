/** Drives the lifecycle core: turns calls into inputs, and effects into work on the components. */
import { type Clock, type ClusterError, Driver, type Logger, type Tracer } from '@cluster/core';
import { detached, shareableReason } from '@cluster/core/support';
import type { Command, LifecycleEvent } from './lifecycle.machine.ts';
import { LifecycleCore, type LifecycleEffect } from './lifecycle-core.ts';
import { asClusterError, managerError, type ManagerErrorCode } from '../../base/errors.ts';
import type { LifecycleState } from '../../base/types.ts';

/** The error code of a call that is refused in a state. */
const refusals: Readonly<Record<LifecycleState, ManagerErrorCode>> = {
  created: 'MANAGER_NOT_RUNNING',
  starting: 'MANAGER_NOT_RUNNING',
  'running.alone': 'MANAGER_ALREADY_STARTED',
  'running.joining': 'MANAGER_JOIN_IN_PROGRESS',
  'running.member': 'MANAGER_ALREADY_STARTED',
  leaving: 'MANAGER_LEFT',
  left: 'MANAGER_LEFT',
  stopping: 'MANAGER_STOPPED',
  stopped: 'MANAGER_STOPPED',
  failed: 'MANAGER_FAILED',
};

/** The calls that a message handler may make although the node has left. The others need its node lease or its membership. */
const handlerCalls: ReadonlySet<string> = new Set([
  'barrier',
  'broadcastMessage',
  'getClusterMembers',
  'metadata',
  'openSession',
  'propose',
  'query',
  'read',
  'rows',
  'sendMessage',
  'shardOf',
  'shards',
]);

export interface LifecycleWork {
  open(signal: AbortSignal): Promise<void>;
  join(): Promise<number>;
  leave(): Promise<void>;
  /** Resolves when no message handler of the application is running. */
  drain(): Promise<void>;
  abandonHandlers(): void;
  close(): Promise<void>;
}

export interface LifecycleOptions {
  readonly nodeId: string;
  readonly leaveTimeoutMs: number;
  readonly stopTimeoutMs: number;
  readonly clock: Clock;
  readonly tracer: Tracer | undefined;
  readonly logger?: Logger;
  /** Whether another part of the node logs this failure. */
  readonly isLogged?: (error: ClusterError) => boolean;
  readonly hasRunningHandlers: () => boolean;
  readonly drainTimeoutMs: () => number;
  readonly work: LifecycleWork;
  /** Called twice with `stopping` if handlers are drained: before and after the gate closes. */
  readonly onState: (state: LifecycleState) => void;
}

/** Long handlers watch for `stopping`, so it is reported as soon as the node waits for them. */
const publicState = (state: string): LifecycleState =>
  state === 'draining' ? 'stopping' : (state as LifecycleState);

interface Waiter {
  resolve(value: unknown): void;
  reject(error: ClusterError): void;
}

export class Lifecycle {
  readonly #core: LifecycleCore;
  readonly #driver: Driver<LifecycleEvent, LifecycleEffect>;
  readonly #options: LifecycleOptions;
  readonly #waiting: Record<Command, Waiter[]> = { start: [], join: [], leave: [], stop: [] };
  readonly #opening = new AbortController();
  #open = false;
  /** While this node leaves: whether it still accepts calls. */
  #isHandingOver = false;
  #broken = false;
  #hasSeenMember = false;
  #failure: ClusterError | null = null;
  /** What this node failed to migrate before it left. */
  #unfinishedLeave: ClusterError | null = null;
  #opened: Promise<void> = Promise.resolve();
  #closed: Promise<void> | null = null;

  constructor(options: LifecycleOptions) {
    this.#options = options;
    this.#core = new LifecycleCore(options);
    this.#driver = new Driver({
      node: options.nodeId,
      name: 'manager',
      completions: {
        OPENED: ['openComponents'],
        OPEN_FAILED: ['openComponents'],
        JOINED: ['contactSeeds'],
        JOIN_FAILED: ['contactSeeds'],
        LEFT: ['announceLeave'],
        DRAINED: ['drainHandlers'],
        CLOSED: ['closeComponents'],
      },
      core: this.#core,
      clock: options.clock,
      tracer: options.tracer,
      logger: options.logger,
      view: () => ({ state: this.#core.state }),
      execute: (effect) => this.#execute(effect),
      onBug: (error) => {
        const failure = asClusterError(error);
        this.#failure = failure;
        this.#open = false;
        this.#broken = true;
        for (const command of ['start', 'join', 'leave', 'stop'] as const) this.#settle(command, failure);
      },
    });
  }

  get state(): LifecycleState {
    return publicState(this.#core.state);
  }

  /** Why it failed; null otherwise. */
  get failure(): ClusterError | null {
    return this.#failure;
  }

  /** Whether this node is running, and is not about to leave. It stays open while `stop()` drains the message handlers. */
  get isOpen(): boolean {
    return this.#open;
  }

  get acceptsCalls(): boolean {
    return this.#open || this.#isHandingOver;
  }

  /** @throws ClusterError `MANAGER_NOT_RUNNING`, `MANAGER_LEFT`, `MANAGER_STOPPED` or `MANAGER_FAILED` */
  assertOpen(what: string): void {
    if (!this.acceptsCalls && !this.#mayBeFromHandler(what)) throw this.refusal(what);
  }

  /** A node that has left accepts messages until it stops, and an acknowledged one must not be lost because its handler cannot write. */
  #mayBeFromHandler(what: string): boolean {
    const { state } = this.#core;
    const hasLeft = state === 'leaving' || state === 'left' || state === 'draining';
    return hasLeft && !this.#broken && handlerCalls.has(what) && this.#options.hasRunningHandlers();
  }

  start(): Promise<void> {
    // The node's sockets and loops would otherwise keep the async context of the caller.
    return detached(() => this.#command('start', { type: 'START' })) as Promise<void>;
  }

  join(): Promise<number> {
    return detached(() => this.#command('join', { type: 'JOIN' })) as Promise<number>;
  }

  async leave(): Promise<void> {
    // A failed node has nothing to announce.
    if (this.state === 'failed') return;
    await this.#command('leave', { type: 'LEAVE' });
  }

  async stop(): Promise<void> {
    if (this.state === 'stopped') return;
    const { drainTimeoutMs, hasRunningHandlers } = this.#options;
    await this.#command('stop', { type: 'STOP', ...(hasRunningHandlers() && { drainMs: drainTimeoutMs() }) });
  }

  /** Another node is known, perhaps already while this one starts. */
  memberSeen(): void {
    this.#hasSeenMember = true;
    if (this.state === 'running.alone') this.#driver.dispatch({ type: 'MEMBER_SEEN' });
  }

  componentFailed(error: ClusterError): void {
    this.#failure ??= error;
    this.#failed('COMPONENT_FAILED', error);
  }

  /** Called during a leave, when the node stops accepting calls. */
  refuseCalls(): void {
    this.#isHandingOver = false;
  }

  /** To be called while this node leaves: `leave()` rejects with this error once it has left. */
  leaveCutShort(error: ClusterError): void {
    this.#unfinishedLeave = error;
  }

  #command(command: Command, event: LifecycleEvent): Promise<unknown> {
    if (this.#broken) return Promise.reject(this.#failure ?? asClusterError('broken'));
    return new Promise((resolve, reject) => {
      this.#waiting[command].push({ resolve, reject });
      this.#driver.dispatch(event);
    });
  }

  #execute(effect: LifecycleEffect): void {
    const { work } = this.#options;
    switch (effect.type) {
      case 'openComponents':
        this.#opened = this.#run(() => work.open(this.#opening.signal), 'start', 'OPENED', 'OPEN_FAILED');
        return;
      case 'contactSeeds':
        void this.#run(() => work.join(), 'join', 'JOINED', 'JOIN_FAILED');
        return;
      case 'announceLeave':
        void this.#run(() => work.leave(), 'leave', 'LEFT', 'LEFT');
        return;
      case 'drainHandlers':
        void work.drain().then(() => this.#driver.dispatch({ type: 'DRAINED' }));
        return;
      case 'abandonHandlers':
        return work.abandonHandlers();
      case 'closeComponents':
        this.#opening.abort();
        // Components that are being opened are closed once they are open: an abort may come too late.
        this.#closed ??= this.#opened.then(() => work.close());
        // Errors were logged by the components. The manager stops in any case.
        void this.#closed.catch(() => undefined).then(() => this.#driver.dispatch({ type: 'CLOSED' }));
        return;
      case 'setGate':
        this.#open = effect.open;
        return;
      case 'refuse': {
        const waiter = this.#waiting[effect.command].pop();
        waiter?.reject(this.refusal(effect.command));
        return;
      }
      case 'stateChanged':
        // A drain that interrupts a leave accepts the same calls.
        if (effect.state !== 'draining') this.#isHandingOver = effect.state === 'leaving';
        this.#changed(publicState(effect.state));
    }
  }

  async #run(
    work: () => Promise<unknown>,
    command: Command,
    done: LifecycleEvent['type'],
    failed: LifecycleEvent['type'],
  ): Promise<void> {
    // The latest caller; further calls may come meanwhile.
    const caller = this.#waiting[command].slice(-1);
    try {
      const value = await work();
      this.#driver.dispatch({ type: done });
      this.#settle(command, null, value, caller);
    } catch (error) {
      const failure = asClusterError(error);
      if (failed === 'OPEN_FAILED') this.#failure ??= failure;
      this.#failed(failed, failure);
      this.#settle(command, failure, undefined, caller);
    }
  }

  #failed(type: LifecycleEvent['type'], error: ClusterError): void {
    const event = { type, code: error.code, reason: shareableReason(error) };
    const isQuiet = error.name === 'AbortError' || this.#options.isLogged?.(error) === true;
    this.#driver.dispatchWith(event, isQuiet ? { error, warns: false } : { error });
  }

  #changed(state: LifecycleState): void {
    switch (state) {
      case 'stopped':
        for (const command of ['start', 'join', 'leave'] as const)
          this.#settle(command, this.refusal(command));
        this.#settle('stop', null);
        break;
      case 'stopping':
        for (const command of ['start', 'join', 'leave'] as const)
          this.#settle(command, this.refusal(command));
        break;
      case 'failed':
        for (const command of ['join', 'leave'] as const) this.#settle(command, this.refusal(command));
        break;
      case 'left':
        // The work has either finished or timed out.
        this.#settle('leave', this.#unfinishedLeave);
        break;
      case 'running.alone':
        if (this.#hasSeenMember) this.#driver.dispatch({ type: 'MEMBER_SEEN' });
        break;
      case 'created':
      case 'starting':
      case 'running.joining':
      case 'running.member':
      case 'leaving':
        break;
    }
    this.#options.onState(state);
  }

  #settle(
    command: Command,
    error: ClusterError | null,
    value?: unknown,
    waiters: readonly Waiter[] = this.#waiting[command],
  ): void {
    const settled = new Set(waiters);
    this.#waiting[command] = this.#waiting[command].filter((waiter) => !settled.has(waiter));
    for (const waiter of settled) {
      if (error === null) waiter.resolve(value);
      else waiter.reject(error);
    }
  }

  /** The error of a call that the current state does not allow. */
  refusal(what: string): ClusterError {
    const { state } = this;
    const details = this.#failure === null ? {} : { cause: this.#failure };
    const reason = this.#failure === null ? '' : ` ${this.#failure.code}: ${this.#failure.message}`;
    const isSecondStart = what === 'start' && state === 'starting';
    const code = isSecondStart ? 'MANAGER_ALREADY_STARTED' : refusals[state];
    return managerError(code, `${what} was rejected: the manager is in state ${state}.${reason}`, details);
  }
}
