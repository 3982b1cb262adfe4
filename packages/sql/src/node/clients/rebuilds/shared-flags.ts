/**
 * The settings that all streams of a token in `sharedPragmas` have in common, for one database. They are one linearizable register in the
 * control store. Nothing is cached or assumed: a call that cannot reach the register fails.
 */
import { describeError } from '@cluster/core';
import * as z from 'zod';
import { sleep } from '../../ports.ts';
import type { ClusterAccess } from '../cluster.ts';
import { defaultFlags, type Flags } from '../pragmas.ts';
import { SqliteError } from '../sqlite-error.ts';
import {
  compareAndSwap,
  type Entry,
  readEntry,
  retryMs,
  type Store,
  unavailableMaxMs,
} from './control-entries.ts';
import type { SharedPragma } from './pragma-records.ts';

type Shared = Pick<Flags, SharedPragma>;

const stored = z.object({ foreign_keys: z.boolean(), legacy_alter_table: z.boolean() });
const flagsIn = (entry: Entry | undefined): Shared =>
  stored.parse(entry === undefined ? defaultFlags : JSON.parse(entry.value));

/** The register as one stream uses it. Its methods throw `SqliteError`. */
export class SharedFlags {
  readonly #access: ClusterAccess;
  readonly #key: string;
  /** The `migrate()` of libSQL clients continues after a failed PRAGMA, and must not run with the former setting. */
  readonly #failures = new Map<SharedPragma, SqliteError>();

  constructor(access: ClusterAccess, client: string) {
    this.#access = access;
    this.#key = `sql-pragmas/shared/${access.cluster.shard?.group ?? 0}/${client}`;
  }

  async read(): Promise<Shared> {
    const [failure] = this.#failures.values();
    if (failure !== undefined) throw failure;
    try {
      return await this.#withRetries(async (store) => flagsIn(await readEntry(store, this.#key)));
    } catch (cause) {
      const problem = 'The PRAGMA settings of the token could not be read, so the statement was not executed';
      throw new SqliteError('SQLITE_BUSY', `${problem}: ${describeError(cause)}`, { cause });
    }
  }

  /** An unchanged value is written too: its new revision fences off an earlier write that has timed out. */
  async set(name: SharedPragma, isOn: boolean): Promise<void> {
    try {
      await this.#withRetries(async (store) => {
        for (let isStored = false; !isStored;) {
          const entry = await readEntry(store, this.#key);
          const value = JSON.stringify({ ...flagsIn(entry), [name]: isOn });
          isStored = await compareAndSwap(store, this.#key, entry, value);
        }
      });
      this.#failures.delete(name);
    } catch (cause) {
      const problem = `PRAGMA ${name} may not have been stored for the token, so send it again`;
      const failure = new SqliteError('SQLITE_IOERR', `${problem}: ${describeError(cause)}`, { cause });
      this.#failures.set(name, failure);
      throw failure;
    }
  }

  async #withRetries<T>(work: (store: Store) => Promise<T>): Promise<T> {
    const { clock } = this.#access;
    for (const untilMs = clock.nowMs() + unavailableMaxMs; ; await sleep(clock, retryMs)) {
      try {
        const store = this.#access.controlStore();
        if (store === null) throw new Error('this node has no control store');
        return await work(store);
      } catch (error) {
        if (clock.nowMs() >= untilMs) throw error;
      }
    }
  }
}
