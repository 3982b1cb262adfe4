/**
 * Limits concurrent work. One caller gets half of the slots, and so does one of several databases. A caller with its half still gets a slot
 * for each database that has none, except the last free one. So an endless query in one shard does not stop that caller's other shards.
 */
import type { Clock } from '@cluster/core';
import { aborted, onAbort, Shares } from '@cluster/core/support';
import { DatabaseQueue } from './database-queue.ts';
import type { SharedFile } from './shared-thread.ts';
import { failed } from './thread.ts';

export interface SlotLimits {
  readonly max: number;
  readonly limitedMax?: number;
  /** Whether several databases use the slots, so that none may take them all. */
  readonly isDivided?: boolean;
}

export interface SlotRequest {
  readonly file: SharedFile;
  readonly caller?: string | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Heavy work is served first. */
  readonly isHeavy?: boolean;
  /** Whether it must also fit within `limitedMax`. */
  readonly isLimited?: boolean;
}

interface Slot {
  readonly file: SharedFile;
  readonly caller: string;
  readonly isLimited: boolean;
}

interface Waiting {
  readonly sinceMs: number;
  readonly go: () => void;
}

export class FairSlots {
  readonly #clock: Clock;
  readonly #isDivided: boolean;
  readonly #byCaller: Shares;
  readonly #limitedByCaller: Shares;
  readonly #byDatabase: Shares;
  readonly #held = new Set<Slot>();
  /** In the order in which they are served. Limited work is not starved by the rest, which always has a slot that it may not take. */
  readonly #queues = {
    limited: new DatabaseQueue<Waiting>(),
    heavy: new DatabaseQueue<Waiting>(),
    light: new DatabaseQueue<Waiting>(),
  };
  readonly #closed = new WeakSet<SharedFile>();

  constructor(clock: Clock, { max, limitedMax = max, isDivided = false }: SlotLimits) {
    this.#clock = clock;
    this.#isDivided = isDivided;
    this.#byCaller = new Shares(max);
    this.#limitedByCaller = new Shares(limitedMax);
    this.#byDatabase = new Shares(max);
  }

  /** How long the oldest request of a database has waited. */
  queuedMs(file: SharedFile): number {
    const oldestMs = Math.min(...Object.values(this.#queues).map((queue) => queue.oldestMs(file)));
    return Math.max(0, this.#clock.nowMs() - oldestMs);
  }

  /**
   * @param use is called once the slot is held, with the function that frees it.
   * @throws ClusterError `MANAGER_ABORTED` when the signal aborts before a slot is free, `SQL_DATABASE_FAILED` once the file is closed
   */
  async take<T>(request: SlotRequest, use: (free: () => void) => T): Promise<T> {
    const { file, caller = '', isLimited = false } = request;
    const slot = { file, caller, isLimited };
    if (!this.#closed.has(file)) {
      if (this.#fits(slot)) this.#add(slot);
      else await this.#wait(slot, request);
    }
    if (this.#closed.has(file)) throw failed('it is closed');
    try {
      return use(() => this.#free(slot));
    } catch (error) {
      this.#free(slot);
      throw error;
    }
  }

  /** Refuses the requests of this file, and frees its slots: an abandoned stream never would. */
  close(file: SharedFile): void {
    this.#closed.add(file);
    for (const queue of Object.values(this.#queues)) for (const { go } of queue.drain(file)) go();
    for (const slot of this.#held) if (slot.file === file) this.#free(slot);
  }

  #fits({ file, caller, isLimited }: Slot): boolean {
    const isFirst = this.#byDatabase.of(file.path) === 0;
    const fitsCaller = (shares: Shares): boolean => shares.fits(caller) || (isFirst && shares.hasRoom(2));
    return (
      (!this.#isDivided || this.#byDatabase.fits(file.path)) &&
      fitsCaller(this.#byCaller) &&
      (!isLimited || fitsCaller(this.#limitedByCaller))
    );
  }

  #add(slot: Slot): void {
    this.#held.add(slot);
    this.#count(slot, 1);
  }

  #count({ file, caller, isLimited }: Slot, amount: number): void {
    this.#byDatabase.add(file.path, amount);
    this.#byCaller.add(caller, amount);
    if (isLimited) this.#limitedByCaller.add(caller, amount);
  }

  #free(slot: Slot): void {
    if (!this.#held.delete(slot)) return;
    this.#count(slot, -1);
    for (let waiting = this.#next(); waiting !== undefined; waiting = this.#next()) waiting.go();
  }

  #next(): Waiting | undefined {
    for (const queue of Object.values(this.#queues)) {
      const isLimited = queue === this.#queues.limited;
      const waiting = queue.shift((file, caller) => this.#fits({ file, caller, isLimited }));
      if (waiting !== undefined) return waiting;
    }
    return undefined;
  }

  #wait(slot: Slot, { signal, isHeavy = false }: SlotRequest): Promise<void> {
    const { file, caller, isLimited } = slot;
    const queue = this.#queues[isLimited ? 'limited' : isHeavy ? 'heavy' : 'light'];
    return new Promise((resolve, reject) => {
      const waiting: Waiting = {
        sinceMs: this.#clock.nowMs(),
        go: () => {
          stopWaiting();
          if (!this.#closed.has(file)) this.#add(slot);
          resolve();
        },
      };
      queue.push(file, caller, waiting);
      const stopWaiting = onAbort(signal, () => {
        if (queue.remove(file, caller, waiting)) reject(aborted(signal as AbortSignal, { retry: 'safe' }));
      });
    });
  }
}
