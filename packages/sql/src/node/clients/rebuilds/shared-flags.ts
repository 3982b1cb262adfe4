/**
 * The settings that all streams of a token in `sharedPragmas` have in common, for one database. They are one linearizable register in the
 * control store. Nothing is cached or assumed: a call that cannot reach the register fails.
 */
import { describeError } from '@cluster/core/support';
import type { Step } from '../../../script.ts';
import { randomId, sleep } from '../../ports.ts';
import type { ClusterAccess } from '../cluster.ts';
import { defaultFlags, type Flags } from '../pragmas.ts';
import { SqliteError } from '../sqlite-error.ts';
import { compareAndSwap, readEntry, retryMs, type Store, unavailableMaxMs } from './control-entries.ts';
import type { SharedPragma } from './pragma-records.ts';
import type { Query } from './schema-queries.ts';
import { checkWrite, type Doubts, isInDoubt } from './shared-doubt.ts';
import { parseRegister, type Register, settingOf, withPragma } from './shared-register.ts';

export interface SharedState {
  readonly flags: Flags;
  /** The PRAGMAs that the stream has set and not reset, if any, and its ID in the register. */
  setter?: { readonly id: string; readonly names: readonly SharedPragma[] } | undefined;
}

/** A baton has room for 32 characters, with the names. */
const idLength = 24;

/** The register as one stream uses it. Its methods throw `SqliteError`. */
export class SharedFlags {
  readonly #access: ClusterAccess;
  readonly #key: string;
  /** The `migrate()` of libSQL clients continues after a failed PRAGMA, and must not run with the former setting. */
  readonly #failures = new Map<SharedPragma, SqliteError>();
  readonly #state: SharedState;
  readonly #doubts: Doubts = { foreign_keys: null, legacy_alter_table: null };

  constructor(access: ClusterAccess, client: string, state: SharedState) {
    this.#access = access;
    this.#state = state;
    this.#key = `sql-pragmas/shared/${access.cluster.shard?.group ?? 0}/${client}`;
  }

  /** Sets these flags to the values that apply to this stream. */
  async load(names: readonly SharedPragma[]): Promise<void> {
    const register = await this.#read();
    const { flags, setter } = this.#state;
    const nowMs = this.#access.ports.wallClock.nowMs();
    for (const name of names) {
      const { isOn, doubt } = settingOf(
        register,
        name,
        setter?.names.includes(name) === true ? setter.id : null,
        nowMs,
      );
      flags[name] = isOn;
      this.#doubts[name] = doubt;
    }
  }

  /** Whether {@link check} has to see the schema directly before this write. */
  mayRefuse(step: Step): boolean {
    return step.kind === 'sql' && isInDoubt(this.#doubts, step.sql);
  }

  /** Refuses a write whose effect depends on a loaded flag that is in doubt. */
  async check(step: Step, query: Query): Promise<void> {
    if (step.kind === 'sql' && this.mayRefuse(step)) await checkWrite(this.#doubts, step.sql, query);
  }

  async #read(): Promise<Register> {
    const [failure] = this.#failures.values();
    if (failure !== undefined) throw failure;
    try {
      return await this.#withRetries(async (store) =>
        parseRegister((await readEntry(store, this.#key))?.value),
      );
    } catch (cause) {
      const problem = 'The PRAGMA settings of the token could not be read, so the statement was not executed';
      throw new SqliteError('SQLITE_BUSY', `${problem}: ${describeError(cause)}`, { cause });
    }
  }

  /** An unchanged value is written too: its new revision fences off an earlier write that has timed out. */
  async set(name: SharedPragma, isOn: boolean): Promise<void> {
    const { setter } = this.#state;
    const id = setter?.id ?? randomId(this.#access.ports.random).slice(0, idLength);
    try {
      await this.#withRetries(async (store) => {
        for (let isStored = false; !isStored;) {
          const entry = await readEntry(store, this.#key);
          const nowMs = this.#access.ports.wallClock.nowMs();
          const value = JSON.stringify(withPragma(parseRegister(entry?.value), name, isOn, id, nowMs));
          isStored = await compareAndSwap(store, this.#key, entry, value);
        }
      });
      this.#failures.delete(name);
      const names = (setter?.names ?? []).filter((one) => one !== name);
      if (isOn !== defaultFlags[name]) names.push(name);
      this.#state.setter = names.length === 0 ? undefined : { id, names };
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
