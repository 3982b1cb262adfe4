/** The command version of one replica: see command-version.ts. */
import type { Clock } from '@cluster/core';
import type { DatabaseRules } from '@cluster/transactions';
import { type Feature, newestRules, supports } from '../command-version.ts';
import { outdated } from '../errors.ts';
import { sleep } from './ports.ts';

/** The first statements wait this long even for a member that is older or down, because it may be restarting. */
const graceMs = 1500;
const pollMs = 20;

export class ActiveVersion {
  #current = 0;
  #applied = 0;
  /** Null until a statement has waited. */
  #graceEndsMs: number | null = null;
  #isPending = (): boolean => false;

  /** The manager raises the version once every member of the Raft group supports it. */
  readonly port: DatabaseRules = {
    newest: newestRules,
    current: () => this.#current,
    raise: (version) => {
      this.#current = Math.max(this.#current, version);
    },
    watchAgreement: (isPending) => {
      this.#isPending = isPending;
    },
  };

  /** The version of the commands that are written now. */
  get current(): number {
    return this.#current;
  }

  get isNewest(): boolean {
    return this.#current >= newestRules;
  }

  supports(feature: Feature): boolean {
    return supports(this.#current, feature);
  }

  /** @throws ClusterError `SQL_NODES_OUTDATED` */
  require(feature: Feature): void {
    if (!this.supports(feature)) throw outdated();
  }

  /** Whether this replica has applied a command of a version with this feature. Until then, it can be downgraded. */
  hasApplied(feature: Feature): boolean {
    return supports(this.#applied, feature);
  }

  /** @param version the highest that this replica has applied. */
  applied(version: number): void {
    this.port.raise(version);
    this.#applied = version;
  }

  /** The database was opened or replaced by a snapshot, which may lower the version. */
  restored(version: number): void {
    this.#current = this.#applied = version;
  }

  /** Whether the newest version is expected: the members are still being asked, and none is known to be older or down. */
  get isPending(): boolean {
    return !this.isNewest && this.#isPending();
  }

  /** Waits for the newest version while it is pending, until the caller's signal aborts. */
  async agreed(clock: Clock, signal: AbortSignal | undefined): Promise<void> {
    const mayWait = (): boolean => signal?.aborted === false && this.isPending;
    while (mayWait()) await sleep(clock, pollMs);
  }

  /** Waits for the newest version, but only in the first moments after the first call. */
  async grace(clock: Clock): Promise<void> {
    this.#graceEndsMs ??= clock.nowMs() + graceMs;
    while (!this.isNewest && clock.nowMs() < this.#graceEndsMs) await sleep(clock, pollMs);
  }
}
