/** A host's part in the recovery of shards: one `Generation` for each counted shard. */
import type { TimerHandle } from '@cluster/core';
import { describeError } from '@cluster/core/support';
import { Generation, type GenerationOptions } from './generation.ts';
import { groupsSetAside } from './set-aside-adapter.ts';

const retryMs = 30_000;

export class Generations {
  readonly #options: GenerationOptions;
  readonly #shards: ReadonlyMap<number, Generation>;
  #resumeTimer: TimerHandle | null = null;
  #isStopped = false;

  constructor(options: GenerationOptions, groups: readonly number[]) {
    this.#options = options;
    this.#shards = new Map(groups.map((group) => [group, new Generation(options, group)]));
    this.#resumeOrRetry();
  }

  /** Undefined for a group that is not a counted shard of this node. */
  of(group: number): Generation | undefined {
    return this.#shards.get(group);
  }

  stop(): void {
    this.#isStopped = true;
    this.#resumeTimer?.cancel();
    for (const shard of this.#shards.values()) shard.stop();
  }

  /** A staged log that is overlooked could be installed again after its replica has moved away. */
  #resumeOrRetry(): void {
    const { clock, logger } = this.#options.context;
    this.#resume().catch((error: unknown) => {
      if (this.#isStopped) return;
      logger.log('warn', 'cannot read the replicas that were set aside', { error: describeError(error) });
      this.#resumeTimer = clock.setTimer(retryMs, () => this.#resumeOrRetry());
    });
  }

  async #resume(): Promise<void> {
    for (const group of new Set(await groupsSetAside(this.#options.files))) await this.of(group)?.resume();
  }
}
