/**
 * Records in the control store that a client has turned `foreign_keys` off or `legacy_alter_table` on, so that all nodes know it after the
 * stream has closed. A record is only evidence for `foreign-key-policy.ts`: it never becomes the setting of another connection.
 */
import { toPromise } from '@cluster/core';
import type { DatabaseHost } from '@cluster/transactions/database';
import { sleep, type SqlPorts } from '../../ports.ts';
import type { PragmaEvent, PragmaStatus, TimedEvent } from './pragma-record.ts';
import { parseRecord, recentMs, statusOf, withEvent } from './pragma-record.ts';

export type SharedPragma = 'foreign_keys' | 'legacy_alter_table';

type Store = NonNullable<ReturnType<NonNullable<DatabaseHost['controlStore']>>>;
type Entry = { readonly key: string; readonly value: string; readonly revision: number };
type Queued = TimedEvent & { readonly done: () => void };

/** A PRAGMA succeeds without a quorum, so it waits no longer than this for its record. */
const waitMaxMs = 2000;
/** Many clients send `foreign_keys = ON` whenever they connect. */
const resetWaitMaxMs = 250;
/** The control store is briefly unavailable at startup and during a leader election. */
const readMaxMs = 5000;
const retryMs = 250;
const queuedMax = 1000;

const keyOf = (group: number, client: string | null, name: SharedPragma): string =>
  `sql-pragmas/${group === 0 ? '' : `${group}/`}${name}${client === null ? '' : `/${client}`}`;

/** The records of all clients of one database, as one node uses them. */
export class SharedPragmas {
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
      const timer = this.#ports.clock.setTimer(event.stream ? waitMaxMs : resetWaitMaxMs, resolve);
      const done = (): void => resolve(timer.cancel());
      if (queue.length < queuedMax) queue.push({ ...event, atMs: this.#ports.wallClock.nowMs(), done });
      if (!this.#queues.has(key)) void this.#flush(key, queue);
    });
  }

  async status(client: string | null, name: SharedPragma): Promise<PragmaStatus> {
    const key = keyOf(this.#group, client, name);
    const untilMs = this.#ports.clock.nowMs() + readMaxMs;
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
        while ((queue[0]?.atMs ?? Infinity) < this.#ports.wallClock.nowMs() - recentMs) queue.shift();
      }
    }
    this.#queues.delete(key);
  }

  async #read(key: string): Promise<Entry | undefined> {
    const store = this.#store();
    if (store === null) return undefined;
    // The store reads by prefix, and one client's name may begin with another's.
    const { entries } = await toPromise<{ entries: readonly Entry[] }>((done) => store.read([key], done));
    return entries.find((entry) => entry.key === key);
  }

  /** A compare-and-swap. @returns false if another node has written first. */
  async #write(key: string, events: readonly Queued[]): Promise<boolean> {
    const [store, entry] = [this.#store(), await this.#read(key)];
    const record = events.reduce(withEvent, parseRecord(entry?.value));
    const value = JSON.stringify(record);
    if (store === null || record === null || value === entry?.value) return true;
    const commit = { if: [{ key, revision: entry?.revision ?? 0 }], put: [{ key, value }], remove: [] };
    return (await toPromise<{ committed: boolean }>((done) => store.commit(commit, done))).committed;
  }
}
