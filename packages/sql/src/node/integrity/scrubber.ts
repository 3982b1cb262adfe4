/** Verifies the pages of the database in the background. Each step is a short call to the writer thread, so writes continue in between. */
import type { TimerHandle } from '@cluster/core';
import { toPromise } from '@cluster/core/support';
import { sqliteDefaults } from '../../defaults.ts';
import type { NodeResources } from '../node-resources.ts';
import type { SqlPorts } from '../ports.ts';
import type { WriterCalls } from '../threads/messages.ts';
import { chunkBytes } from '../files/pages.ts';
import type { Thread } from '../threads/thread.ts';
import { ScrubBudget } from './scrub-budget.ts';
import { VerificationBudget } from './verification-budget.ts';

/** Between two passes. Without it, a small database would be read all the time. */
const pauseMs = 10_000;
/** With the node's rate, the pause is at least this long for each shard. So small shards leave three quarters of the rate to large ones. */
const pausePerShardMs = 1000;

const createRate = ({ backgroundClock }: SqlPorts): ScrubBudget => new ScrubBudget(backgroundClock);

/** It outlives the threads. */
export interface ScrubCounters {
  pagesVerified: number;
  lastScrubAtMs: number | null;
}

export interface ScrubberOptions {
  readonly ports: SqlPorts;
  readonly writer: Thread<WriterCalls>;
  readonly node: NodeResources;
  /** 0: only on demand. Undefined: the default, which the databases of the node share. */
  readonly bytesPerSecond: number | undefined;
  readonly counters: ScrubCounters;
  /** Checks the b-trees, on another thread. */
  readonly checkStructure: () => Promise<void>;
}

export class Scrubber {
  readonly #options: ScrubberOptions;
  readonly #budget: VerificationBudget;
  /** Null: this database has a rate of its own. */
  readonly #sharedRate: ScrubBudget | null;
  readonly #pauseMs: number;
  #timer: TimerHandle | undefined;
  #isStopped = false;
  #verifying: Promise<void> | null = null;

  /** To be created when the writer thread has verified the database at startup. */
  constructor(options: ScrubberOptions) {
    this.#options = options;
    this.#budget = new VerificationBudget(options.ports.clock);
    options.counters.lastScrubAtMs = options.ports.wallClock.nowMs();
    const { node, bytesPerSecond } = options;
    const isShared = bytesPerSecond === undefined && !node.isAlone;
    this.#sharedRate = isShared ? node.shared(createRate) : null;
    this.#pauseMs = Math.max(pauseMs, isShared ? node.shardCount * pausePerShardMs : 0);
    if (bytesPerSecond !== 0) this.#schedule(1, this.#pauseMs);
  }

  /** Verifies everything at full speed. The thread that finds corruption reports it, so this never rejects. */
  verifyNow(): Promise<void> {
    const verify = async (): Promise<void> => {
      for (let page: number | null = 1; page !== null;) page = await this.#step(page, chunkBytes);
      await this.#options.checkStructure();
    };
    this.#verifying ??= verify()
      .catch(() => undefined)
      .then(() => void (this.#verifying = null));
    return this.#verifying;
  }

  /** As {@link verifyNow}, after an error that a query may have caused, and can cause again. */
  async investigate(): Promise<void> {
    if (this.#verifying !== null || !this.#budget.isAvailable) return this.#verifying ?? undefined;
    const spent = this.#budget.begin();
    await this.verifyNow();
    spent();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #schedule(page: number, delayMs: number): void {
    const { bytesPerSecond = sqliteDefaults.scrubBytesPerSecond, ports } = this.#options;
    const bytes = Math.min(chunkBytes, bytesPerSecond);
    const stepMs = (1000 * bytes) / bytesPerSecond;
    const step = async (): Promise<void> => {
      // After an error, such as a lack of file descriptors, the pass starts again.
      const next = await this.#step(page, bytes).catch(() => null);
      if (next === null) this.#schedule(1, this.#pauseMs);
      else this.#schedule(next, stepMs);
    };
    const due = (): void => {
      const waitMs = this.#sharedRate?.reserve(stepMs) ?? 0;
      if (waitMs === 0) void step();
      else this.#timer = ports.backgroundClock.setTimer(waitMs, () => void step());
    };
    if (!this.#isStopped) this.#timer = ports.backgroundClock.setTimer(delayMs, due);
  }

  /** @returns the next page; null at the end. */
  async #step(page: number, bytes: number): Promise<number | null> {
    const { writer, counters, ports } = this.#options;
    const { pages, isLast } = await toPromise<ReturnType<WriterCalls['scrub']>>((done) =>
      writer.call('scrub', [page, bytes], done),
    );
    counters.pagesVerified += pages;
    if (isLast) counters.lastScrubAtMs = ports.wallClock.nowMs();
    return isLast ? null : page + pages;
  }
}
