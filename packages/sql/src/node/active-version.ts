/** The command version of one replica: see command-version.ts. */
import type { Clock } from '@cluster/core';
import type { DatabaseRules } from '@cluster/transactions';
import { type Feature, newestRules, supports } from '../command-version.ts';
import { outdated } from '../errors.ts';
import { sleep } from './ports.ts';

/** A new cluster agrees on its command version within this time. */
const agreementMs = 1500;
const pollMs = 20;

export class ActiveVersion {
  #current = 0;
  #applied = 0;
  /** Until when writes wait for the newest version; null: none has yet. */
  #agreementDueMs: number | null = null;

  /** The manager raises the version once every member of the Raft group supports it. */
  readonly port: DatabaseRules = {
    newest: newestRules,
    current: () => this.#current,
    raise: (version) => {
      this.#current = Math.max(this.#current, version);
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

  /** Waits until the cluster has agreed on the newest version, but only in the first moments: a mixed cluster will not. */
  async agreed(clock: Clock): Promise<void> {
    this.#agreementDueMs ??= clock.nowMs() + agreementMs;
    while (!this.isNewest && clock.nowMs() < this.#agreementDueMs) await sleep(clock, pollMs);
  }
}
