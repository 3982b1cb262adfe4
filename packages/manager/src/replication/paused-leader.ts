/** Transfers leadership away from a node whose Raft log or database waits for its disk. It still sends heartbeats, so no election replaces it. */
import type { Clock, TimerHandle } from '@cluster/core';
import { isPause } from '../base/disk-problem.ts';
import type { MessengerComponent } from '../messaging/ports.ts';
import type { DiskProblems } from './disk-problems.ts';
import type { LogPort } from './ports.ts';

/** A transfer briefly blocks writes, and the other nodes may be paused as well. So attempts back off. */
const delayMs = { min: 500, max: 30_000 };
const timeoutMs = 2000;

export interface PausedLeaderOptions {
  readonly nodeId: string;
  readonly clock: Clock;
  readonly problems: Pick<DiskProblems, 'current' | 'onChange'>;
  readonly logs: () => readonly (LogPort | null)[];
  readonly messenger: Pick<MessengerComponent, 'isConnected'>;
}

export class PausedLeader {
  readonly #options: PausedLeaderOptions;
  #timer: TimerHandle | null = null;
  #attempts = 0;
  #isStopped = false;

  constructor(options: PausedLeaderOptions) {
    this.#options = options;
    options.problems.onChange(() => this.#schedule());
    this.#schedule();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  get #isPaused(): boolean {
    return !this.#isStopped && this.#options.problems.current.some(isPause);
  }

  #schedule(): void {
    this.#timer?.cancel();
    if (!this.#isPaused) return void (this.#attempts = 0);
    const waitMs = Math.min(delayMs.max, delayMs.min * 2 ** this.#attempts);
    this.#timer = this.#options.clock.setTimer(
      waitMs,
      () => void Promise.allSettled([this.#transfer()]).then(() => this.#schedule()),
    );
  }

  async #transfer(): Promise<void> {
    const { logs, messenger, nodeId } = this.#options;
    const led = logs().filter((log): log is LogPort => log?.status().role === 'leader');
    const attempt = led.length > 0 ? this.#attempts++ : 0;
    const transfers = led.map(async (log) => {
      const others = log.status().voters.filter((id) => id !== nodeId && messenger.isConnected(id));
      const to = others[attempt % others.length];
      if (to !== undefined) await log.transferLeadership(to, { timeoutMs });
    });
    await Promise.allSettled(transfers);
  }
}
