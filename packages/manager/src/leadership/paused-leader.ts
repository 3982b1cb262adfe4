/**
 * Transfers leadership away from a node that waits for its disk, or whose state machine hangs. It still sends heartbeats, so no
 * election replaces it.
 */
import type { Clock, TimerHandle } from '@cluster/core';
import { backoffMs } from '@cluster/core/support';
import { isPause } from '../base/disk-problem.ts';
import { ApplyLag, type ApplyLagOptions } from './apply-lag.ts';
import type { DiskProblems } from '../replication/disk-problems.ts';
import type { CompleteLog } from '../replication/ports.ts';
import type { LeadershipTransfers } from '../replication/leadership-transfers.ts';

/** A transfer briefly blocks writes, and the other nodes may be paused as well. So attempts back off. */
const delayMs = { min: 500, max: 30_000 };
const timeoutMs = 2000;

export interface PausedLeaderOptions {
  readonly clock: Clock;
  readonly problems: Pick<DiskProblems, 'current' | 'onChange'>;
  readonly logs: () => readonly (CompleteLog | null)[];
  readonly transfers: LeadershipTransfers;
  /** Without it, only disk problems cause a transfer. */
  readonly applyLag?: ApplyLagOptions;
}

export class PausedLeader {
  readonly #options: PausedLeaderOptions;
  readonly #lag: ApplyLag | undefined;
  #timer: TimerHandle | null = null;
  #attempts = 0;
  #isStopped = false;

  constructor(options: PausedLeaderOptions) {
    this.#options = options;
    this.#lag = options.applyLag && new ApplyLag(options.applyLag, () => this.#schedule());
    options.problems.onChange(() => this.#schedule());
    this.#schedule();
  }

  stop(): void {
    this.#isStopped = true;
    this.#lag?.stop();
    this.#timer?.cancel();
  }

  get #isPaused(): boolean {
    return this.#options.problems.current.some(isPause);
  }

  /** The voters that should lead instead of this node. */
  #successors(log: CompleteLog | null): readonly string[] {
    if (log === null) return [];
    return this.#isPaused ? log.status().voters : (this.#lag?.votersAhead(log) ?? []);
  }

  #schedule(): void {
    this.#timer?.cancel();
    const isUnfit = this.#isPaused || this.#options.logs().some((log) => this.#successors(log).length > 0);
    if (this.#isStopped || !isUnfit) return void (this.#attempts = 0);
    const waitMs = backoffMs(delayMs.min, this.#attempts, delayMs.max);
    this.#timer = this.#options.clock.setTimer(
      waitMs,
      () => void Promise.allSettled([this.#transfer()]).then(() => this.#schedule()),
    );
  }

  async #transfer(): Promise<void> {
    const { logs, transfers } = this.#options;
    const led = logs().filter(
      (log): log is CompleteLog => log?.status().role === 'leader' && this.#successors(log).length > 0,
    );
    if (led.length > 0) this.#attempts++;
    const attempts = led.map((log) =>
      transfers.attempt(log, {
        reason: 'paused leader',
        timeoutMs,
        accepts: ({ isConnected, nodeId }) => isConnected && this.#successors(log).includes(nodeId),
      }),
    );
    await Promise.all(attempts);
  }
}
