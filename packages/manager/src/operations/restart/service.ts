/** `manager.rollingRestart`: checked options, a promise and an AbortSignal on top of the callbacks of `RollingRestart`. */
import type { CallOptions } from '@cluster/core';
import {
  argumentCheck,
  callOptions,
  callOptionSchemas,
  describeError,
  isPromise,
  onAbort,
  throwIfAborted,
  toPromise,
} from '@cluster/core/support';
import type { CommitResult, ControlStore, Snapshot } from '@cluster/leases';
import { restartRecord } from '@cluster/leases/support';
import * as z from 'zod';
import type { NodeInfo, RestartProgress } from '../../base/types.ts';
import { RollingRestart, type RollingRestartParts } from './rolling-restart.ts';

/** Options of `rollingRestart()`. */
export interface RollingRestartOptions extends CallOptions {
  /**
   * Restarts the node, and resolves when its process is back or about to be. `epoch` is a fencing token that increases
   * with each call in this cluster: the supervisor should reject a lower one than it has seen, because a coordinator
   * may have been paused just before the call. `signal` aborts when the rolling restart halts, and when this node
   * stops or loses its lease.
   */
  readonly restart: (
    node: NodeInfo,
    context: { readonly epoch: number; readonly signal: AbortSignal },
  ) => Promise<void>;
  /** Delay between two nodes. Default 0 ms. */
  readonly delayMs?: number | undefined;
  /** How long a restarted node must stay ready before the next node is restarted. Default 10,000 ms. */
  readonly soakMs?: number | undefined;
  /** Called at each step. If it throws or rejects, the rolling restart halts. */
  readonly onProgress?: ((progress: RestartProgress) => void) | undefined;
  /**
   * `false` restarts every node, whatever an unfinished restart has done. `true` only finishes such a restart, if there is one. By default,
   * the call resumes an unfinished restart with a warning, and otherwise starts a new one.
   */
  readonly resume?: boolean | undefined;
  /** Removes the record of an unfinished rolling restart, and restarts nothing. */
  readonly abandon?: boolean | undefined;
}

export interface RestartServiceOptions extends Omit<RollingRestartParts, 'controlStore'> {
  readonly controlStore: Pick<ControlStore, 'commit' | 'read'>;
  readonly node: (id: string) => NodeInfo;
  /** All nodes have been restarted. */
  readonly onDone: () => void;
}

const checkArgument = argumentCheck('MANAGER_ARGUMENT_INVALID');
const aFunction = z.custom<() => void>((value) => typeof value === 'function', 'must be a function');
const milliseconds = z.number().min(0).max(86_400_000).optional();
const optionsSchema = callOptions({
  ...callOptionSchemas,
  restart: aFunction.optional(),
  delayMs: milliseconds,
  soakMs: milliseconds,
  onProgress: aFunction.optional(),
  resume: z.boolean().optional(),
  abandon: z.boolean().optional(),
});

/** @throws ClusterError `MANAGER_ARGUMENT_INVALID` */
export function checkRestartOptions(options: RollingRestartOptions | undefined): void {
  checkArgument(optionsSchema, options, 'rollingRestart(options)');
  if (options?.abandon !== true)
    checkArgument(aFunction, options?.restart, 'rollingRestart(options.restart)');
}

const soakMsDefault = 10_000;
/** How long an obstacle may delay the restart of a node, and how long a node may take to drain. */
const stepTimeoutMs = 60_000;
/** How long a node may take to come back if the caller gives no `timeoutMs`. */
const rejoinTimeoutMsDefault = 600_000;

export class RestartService {
  readonly #options: RestartServiceOptions;
  readonly #running = new Set<RollingRestart>();

  constructor(options: RestartServiceOptions) {
    this.#options = options;
  }

  /** @param options checked by `checkRestartOptions`. */
  async rollingRestart(options: RollingRestartOptions): Promise<void> {
    const { signal, onProgress = () => undefined, delayMs = 0, soakMs = soakMsDefault } = options;
    throwIfAborted(signal);
    if (options.abandon === true) return this.#abandon();
    const { node, onDone } = this.#options;
    const plan = {
      restart: async (id: string, context: Parameters<RollingRestartOptions['restart']>[1]) =>
        options.restart(node(id), context),
      resume: options.resume,
      delayMs,
      soakMs,
      stepTimeoutMs,
      rejoinTimeoutMs: options.timeoutMs ?? rejoinTimeoutMsDefault,
      onProgress: (progress: RestartProgress): void => {
        const halt = (error: unknown): void => restart.abort(`onProgress failed: ${describeError(error)}`);
        try {
          const result: unknown = onProgress(progress);
          if (isPromise(result)) result.then(undefined, halt);
        } catch (error) {
          halt(error);
        }
      },
    };
    const restart = new RollingRestart(this.#options, plan);
    this.#running.add(restart);
    const stopWaiting = onAbort(signal, () => restart.abort('the caller aborted it'));
    try {
      await toPromise<void>((done) => restart.begin(done));
    } finally {
      this.#running.delete(restart);
      stopWaiting();
    }
    onDone();
  }

  /** Stops coordinating restarts, as if this node had crashed. Another call can resume from the record. */
  stop(): void {
    for (const running of this.#running) running.stop();
  }

  async #abandon(): Promise<void> {
    const { controlStore } = this.#options;
    const key = restartRecord.key();
    for (;;) {
      const { entries } = await toPromise<Snapshot>((done) => controlStore.read([key], done));
      const [entry] = entries;
      if (entry === undefined) return;
      const commit = { if: [{ key, revision: entry.revision }], put: [], remove: [key] };
      const { committed } = await toPromise<CommitResult>((done) => controlStore.commit(commit, done));
      if (committed) return;
    }
  }
}
