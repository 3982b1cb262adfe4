/**
 * Records in the control store that a client has turned `foreign_keys` off or `legacy_alter_table` on, so that all nodes know it after the
 * stream has closed. A record is only evidence for `rebuild-guard.ts`: it never becomes the setting of another connection.
 */
import { type Clock, toPromise, type WallClock } from '@cluster/core';
import type { DatabaseHost } from '@cluster/transactions/database';
import * as z from 'zod';
import { sleep, type SqlPorts } from '../../ports.ts';

export type SharedPragma = 'foreign_keys' | 'legacy_alter_table';

/** `doubtful`: it was changed a while ago, some stream has reset it since, or the control store is unavailable. */
export type PragmaStatus = 'changed' | 'doubtful' | 'default';

type Store = NonNullable<ReturnType<NonNullable<DatabaseHost['controlStore']>>>;

const changedForMs = 10 * 60_000;
const doubtfulForMs = 24 * 3_600_000;
/** A PRAGMA succeeds without a quorum, so it waits no longer than this for its record. */
const waitMaxMs = 2000;
/** The control store is briefly unavailable at startup and during a leader election. */
const readMaxMs = 5000;
const retryMs = 250;

const stored = z.object({ atMs: z.number(), isReset: z.boolean() });
type Change = z.infer<typeof stored>;

const keyOf = (client: string | null, name: SharedPragma): string =>
  `sql-pragmas/${name}${client === null ? '' : `/${client}`}`;

/** The records of all clients, as one node uses them. */
export class SharedPragmas {
  readonly #store: () => Store | null;
  readonly #clock: Clock;
  readonly #wallClock: WallClock;
  /** The writes in flight, by key. */
  readonly #changes = new Map<string, Promise<void>>();
  readonly #resets = new Set<string>();

  constructor(store: () => Store | null, { clock, wallClock }: Pick<SqlPorts, 'clock' | 'wallClock'>) {
    this.#store = store;
    this.#clock = clock;
    this.#wallClock = wallClock;
  }

  /** Never fails. While the control store is unavailable, the write is retried in the background. */
  change(client: string | null, name: SharedPragma): Promise<void> {
    const key = keyOf(client, name);
    const written = this.#changes.get(key) ?? this.#change(key).finally(() => this.#changes.delete(key));
    this.#changes.set(key, written);
    return new Promise((resolve) => {
      const timer = this.#clock.setTimer(waitMaxMs, resolve);
      void written.finally(() => {
        timer.cancel();
        resolve();
      });
    });
  }

  /** Runs in the background, because many clients send `foreign_keys = ON` whenever they connect. If it fails, the change still expires. */
  reset(client: string | null, name: SharedPragma): void {
    const key = keyOf(client, name);
    if (this.#resets.has(key)) return;
    this.#resets.add(key);
    void this.#reset(key, this.#wallClock.nowMs())
      .catch(() => undefined)
      .finally(() => this.#resets.delete(key));
  }

  async status(client: string | null, name: SharedPragma): Promise<PragmaStatus> {
    const key = keyOf(client, name);
    if (this.#changes.has(key)) return 'changed';
    const untilMs = this.#clock.nowMs() + readMaxMs;
    while (this.#clock.nowMs() < untilMs) {
      try {
        const change = await this.#read(key);
        const ageMs = this.#wallClock.nowMs() - (change?.atMs ?? -Infinity);
        if (change?.isReset === false && ageMs < changedForMs) return 'changed';
        return ageMs < doubtfulForMs ? 'doubtful' : 'default';
      } catch {
        await sleep(this.#clock, retryMs);
      }
    }
    return 'doubtful';
  }

  async #change(key: string): Promise<void> {
    const untilMs = this.#clock.nowMs() + changedForMs;
    while (this.#clock.nowMs() < untilMs) {
      try {
        return await this.#write(key, { atMs: this.#wallClock.nowMs(), isReset: false });
      } catch {
        await sleep(this.#clock, retryMs);
      }
    }
  }

  async #reset(key: string, atMs: number): Promise<void> {
    const change = await this.#read(key);
    // The client's next change may have overtaken this read.
    if (change?.isReset === false && change.atMs < atMs)
      await this.#write(key, { atMs: change.atMs, isReset: true }, change.revision);
  }

  async #read(key: string): Promise<(Change & { readonly revision: number }) | null> {
    const store = this.#store();
    if (store === null) return null;
    const { entries } = await toPromise<{ entries: readonly { value: string; revision: number }[] }>((done) =>
      store.read([key], done),
    );
    const [entry] = entries;
    return entry === undefined
      ? null
      : { ...stored.parse(JSON.parse(entry.value)), revision: entry.revision };
  }

  /** @param revision makes it a compare-and-swap. */
  async #write(key: string, change: Change, revision?: number): Promise<void> {
    const store = this.#store();
    const put = [{ key, value: JSON.stringify(change) }];
    const commit = { if: revision === undefined ? [] : [{ key, revision }], put, remove: [] };
    if (store !== null) await toPromise<unknown>((done) => store.commit(commit, done));
  }
}
