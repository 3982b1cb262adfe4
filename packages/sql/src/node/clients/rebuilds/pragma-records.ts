/**
 * Records in the control store that a client has turned `foreign_keys` off or `legacy_alter_table` on, so that all nodes know it after the
 * stream has closed. A record is only evidence for `foreign-key-policy.ts`: it never becomes the setting of another connection.
 */
import { sleep, type SqlPorts } from '../../ports.ts';
import {
  compareAndSwap,
  type Entry,
  readEntry,
  retryMs,
  type Store,
  unavailableMaxMs,
} from './control-entries.ts';
import type { PragmaEvent, PragmaStatus, TimedEvent } from './pragma-record.ts';
import { isWorthStoring, parseRecord, statusOf, withEvent } from './pragma-record.ts';

export type SharedPragma = 'foreign_keys' | 'legacy_alter_table';

type Queued = TimedEvent & { readonly done: () => void };

/** A PRAGMA succeeds without a quorum, so it waits no longer than this for its record. */
const waitMaxMs = 2000;
/** Many clients send `foreign_keys = ON` whenever they connect. */
const resetWaitMaxMs = 250;
const queuedMax = 1000;

const keyOf = (group: number, client: string | null, name: SharedPragma): string =>
  `sql-pragmas/${group === 0 ? '' : `${group}/`}${name}${client === null ? '' : `/${client}`}`;

/** The records of all clients of one database, as one node uses them. */
export class PragmaRecords {
  readonly #group: number;
  readonly #store: () => Store | null;
  readonly #ports: Pick<SqlPorts, 'clock' | 'wallClock'>;
  /** The events that are not stored yet, by key. */
  readonly #queues = new Map<string, Queued[]>();

  constructor(store: () => Store | null, ports: Pick<SqlPorts, 'clock' | 'wallClock'>, group = 0) {
    this.#group = group;
    this.#store = store;
    this.#ports = ports;
  }

  /** Never fails. While the control store is unavailable, the write is retried in the background. */
  record(client: string | null, name: SharedPragma, event: PragmaEvent): Promise<void> {
    const key = keyOf(this.#group, client, name);
    const queue = this.#queues.get(key) ?? [];
    return new Promise((resolve) => {
      const isRoutine = event.kind === 'reset' && event.stream === undefined;
      const timer = this.#ports.clock.setTimer(isRoutine ? resetWaitMaxMs : waitMaxMs, resolve);
      const done = (): void => resolve(timer.cancel());
      if (queue.length < queuedMax) queue.push({ ...event, atMs: this.#ports.wallClock.nowMs(), done });
      if (!this.#queues.has(key)) void this.#flush(key, queue);
    });
  }

  async status(client: string | null, name: SharedPragma): Promise<PragmaStatus> {
    const key = keyOf(this.#group, client, name);
    const untilMs = this.#ports.clock.nowMs() + unavailableMaxMs;
    while (this.#ports.clock.nowMs() < untilMs) {
      const queued = [...(this.#queues.get(key) ?? [])];
      try {
        const stored = parseRecord((await this.#read(key))?.value);
        return statusOf(queued.reduce(withEvent, stored), this.#ports.wallClock.nowMs());
      } catch {
        await sleep(this.#ports.clock, retryMs);
      }
    }
    return { state: 'doubtful', isLatest: false, wasSent: true };
  }

  async #flush(key: string, queue: Queued[]): Promise<void> {
    this.#queues.set(key, queue);
    while (queue.length > 0) {
      const events = [...queue];
      try {
        if (await this.#write(key, events)) for (const { done } of queue.splice(0, events.length)) done();
      } catch {
        await sleep(this.#ports.clock, retryMs);
        const nowMs = this.#ports.wallClock.nowMs();
        queue.splice(0, queue.length, ...queue.filter((event) => isWorthStoring(event, nowMs)));
      }
    }
    this.#queues.delete(key);
  }

  async #read(key: string): Promise<Entry | undefined> {
    const store = this.#store();
    return store === null ? undefined : readEntry(store, key);
  }

  /** A compare-and-swap. @returns false if another node has written first. */
  async #write(key: string, events: readonly Queued[]): Promise<boolean> {
    const [store, entry] = [this.#store(), await this.#read(key)];
    const record = events.reduce(withEvent, parseRecord(entry?.value));
    const value = JSON.stringify(record);
    if (store === null || record === null || value === entry?.value) return true;
    return compareAndSwap(store, key, entry, value);
  }
}
