/**
 * Limits concurrent work. One caller gets half of the slots, and so does one of several databases. A caller with its half still gets a slot
 * for each database that has none, except the last free one. So an endless query in one shard does not stop that caller's other shards.
 *
 * A priority orders the requests of one caller. Low work shares three quarters of the slots in the same way, so it never holds all those of
 * the node, of a database or of a caller, nor all those for limited work.
 */
import type { Clock } from '@cluster/core';
import {
  aborted,
  onAbort,
  type Priority,
  rankOf,
  Shares,
  type Ticket,
  ticketOf,
} from '@cluster/core/support';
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
  /** Default: that of the signal. */
  readonly ticket?: Ticket | undefined;
  /** Heavy work is served first. */
  readonly isHeavy?: boolean;
  /** Whether it must also fit within `limitedMax`. */
  readonly isLimited?: boolean;
}

interface Slot {
  readonly file: SharedFile;
  readonly caller: string;
  readonly isLimited: boolean;
  readonly priority: Priority;
}

interface Waiting {
  readonly slot: Slot;
  readonly lane: Lane;
  readonly sinceMs: number;
  readonly go: () => void;
  queue: DatabaseQueue<Waiting>;
}

/** The waiting requests of one caller for one database, oldest first. */
interface Lane {
  readonly requests: Set<Waiting>;
  /**
   * Null: they have had different priorities. They then share one queue, or a heavy one would overtake a light one of a higher priority.
   * Limited ones keep their own queue, where they cannot block the slot that they may not take.
   */
  priority: Priority | null;
  /** How many were served. */
  turns: number;
  /** The value of `turns` after the last limited request of each priority. */
  readonly limitedTurns: Partial<Record<Priority, number>>;
}

/** As in `PriorityQueue`. */
const passesMax = 15;

/** Whether a limited request leaves its turn to another request of its lane. */
function isOutranked({ lane, slot }: Waiting): boolean {
  if (!slot.isLimited || lane.priority !== null) return false;
  if (lane.turns - (lane.limitedTurns[slot.priority] ?? 0) >= passesMax) return false;
  for (const { slot: other } of lane.requests)
    if (!other.isLimited && rankOf(other.priority) < rankOf(slot.priority)) return true;
  return false;
}

const lowShares = (max: number): Shares => new Shares(Math.ceil(0.75 * max));

export class FairSlots {
  readonly #clock: Clock;
  readonly #isDivided: boolean;
  readonly #byCaller: Shares;
  readonly #limitedByCaller: Shares;
  readonly #byDatabase: Shares;
  readonly #lowByCaller: Shares;
  readonly #lowLimitedByCaller: Shares;
  readonly #lowByDatabase: Shares;
  readonly #lanes = new Map<string, Lane>();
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
    this.#lowByCaller = lowShares(max);
    this.#lowLimitedByCaller = lowShares(limitedMax);
    this.#lowByDatabase = lowShares(max);
  }

  /** How long the oldest request of a database has waited. */
  queuedMs(file: SharedFile): number {
    // Every query asks for the load.
    if (this.#lanes.size === 0) return 0;
    const oldestMs = Math.min(...Object.values(this.#queues).map((queue) => queue.oldestMs(file)));
    return Math.max(0, this.#clock.nowMs() - oldestMs);
  }

  /**
   * @param use is called once the slot is held, with the function that frees it.
   * @throws ClusterError `MANAGER_ABORTED` when the signal aborts before a slot is free, `SQL_DATABASE_FAILED` once the file is closed
   */
  async take<T>(request: SlotRequest, use: (free: () => void) => T): Promise<T> {
    const { file, caller = '', isLimited = false, ticket = ticketOf(request.signal) } = request;
    const slot = { file, caller, isLimited, priority: ticket?.priority ?? 'Normal' };
    if (!this.#closed.has(file)) {
      if (this.#fits(slot)) this.#add(slot);
      else await this.#wait(slot, request, ticket);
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

  #fits({ file, caller, isLimited, priority }: Slot): boolean {
    const isFirst = this.#byDatabase.of(file.path) === 0;
    const fitsCaller = (shares: Shares): boolean => shares.fits(caller) || (isFirst && shares.hasRoom(2));
    const fitsDatabase = (shares: Shares): boolean => !this.#isDivided || shares.fits(file.path);
    return (
      (priority !== 'Low' || (fitsDatabase(this.#lowByDatabase) && fitsCaller(this.#lowByCaller))) &&
      fitsDatabase(this.#byDatabase) &&
      fitsCaller(this.#byCaller) &&
      (!isLimited ||
        (fitsCaller(this.#limitedByCaller) && (priority !== 'Low' || fitsCaller(this.#lowLimitedByCaller))))
    );
  }

  #add(slot: Slot): void {
    this.#held.add(slot);
    this.#count(slot, 1);
  }

  #count({ file, caller, isLimited, priority }: Slot, amount: number): void {
    this.#byDatabase.add(file.path, amount);
    this.#byCaller.add(caller, amount);
    if (isLimited) this.#limitedByCaller.add(caller, amount);
    if (priority !== 'Low') return;
    this.#lowByDatabase.add(file.path, amount);
    this.#lowByCaller.add(caller, amount);
    if (isLimited) this.#lowLimitedByCaller.add(caller, amount);
  }

  #free(slot: Slot): void {
    if (!this.#held.delete(slot)) return;
    this.#count(slot, -1);
    for (let waiting = this.#next(); waiting !== undefined; waiting = this.#next()) waiting.go();
  }

  #next(): Waiting | undefined {
    for (const queue of Object.values(this.#queues)) {
      const waiting = queue.shift((one) => this.#fits(one.slot) && !isOutranked(one));
      if (waiting !== undefined) return waiting;
    }
    return undefined;
  }

  #wait(slot: Slot, { signal, isHeavy = false }: SlotRequest, ticket: Ticket | undefined): Promise<void> {
    const { file, caller, isLimited, priority } = slot;
    const name = `${caller} ${file.path}`;
    const lane: Lane = this.#lanes.get(name) ?? { requests: new Set(), priority, turns: 0, limitedTurns: {} };
    this.#lanes.set(name, lane);
    if (lane.priority !== null && lane.priority !== priority) this.#merge(lane);
    const kind = isLimited ? 'limited' : isHeavy && lane.priority !== null ? 'heavy' : 'light';
    return new Promise((resolve, reject) => {
      const leave = (): void => {
        ticket?.endWait();
        lane.requests.delete(waiting);
        if (lane.requests.size === 0) this.#lanes.delete(name);
      };
      const waiting: Waiting = {
        slot,
        lane,
        sinceMs: this.#clock.nowMs(),
        queue: this.#queues[kind],
        go: () => {
          stopWaiting();
          leave();
          lane.turns++;
          if (isLimited) lane.limitedTurns[priority] = lane.turns;
          if (!this.#closed.has(file)) this.#add(slot);
          resolve();
        },
      };
      ticket?.beginWait();
      lane.requests.add(waiting);
      waiting.queue.push(file, caller, waiting, priority);
      const stopWaiting = onAbort(signal, () => {
        if (!waiting.queue.remove(file, caller, waiting)) return;
        leave();
        reject(aborted(signal as AbortSignal, { retry: 'safe' }));
      });
    });
  }

  #merge(lane: Lane): void {
    lane.priority = null;
    const { heavy, light } = this.#queues;
    for (const waiting of lane.requests) {
      if (waiting.queue !== heavy) continue;
      const { file, caller, priority } = waiting.slot;
      waiting.queue.remove(file, caller, waiting);
      waiting.queue = light;
      light.push(file, caller, waiting, priority);
    }
  }
}
