/** Finds out whether the cluster has reached the command version of scripts. Until then, connections use `emulated-transactions.ts`. */
import { type Clock, ClusterError } from '@cluster/core';
import { initialCounters, packScript, scriptSql } from '../../script.ts';
import type { LocalReplica } from '../transactions/local-replica.ts';
import { sleep } from '../ports.ts';

/**
 * A new cluster agrees on its command version within `firstMs`, so the first statements wait for that. Later, a mixed cluster is asked
 * again rarely.
 */
const probeMs = { first: 1500, pause: 25, again: 1000 };

type Query = (
  sql: string,
  options: { readonly params: readonly Uint8Array[]; readonly timeoutMs: number },
) => Promise<unknown>;

export class ScriptSupport {
  readonly #cluster: { query: Query };
  readonly #local: () => LocalReplica | undefined;
  readonly #clock: Clock;
  #hasScripts = false;
  #probe: Promise<void> | null = null;
  #probedMs: number | null = null;

  /** @param local undefined: the cluster is not a manager with a `sqlite()` database, and never gets scripts. */
  constructor(cluster: { query: Query }, local: () => LocalReplica | undefined, clock: Clock) {
    this.#cluster = cluster;
    this.#local = local;
    this.#clock = clock;
  }

  /** Once it is true, it stays true. */
  check(): true | Promise<boolean> {
    this.#hasScripts ||= this.#local()?.supportsScripts === true;
    return this.#hasScripts || this.#probeIfDue();
  }

  async #probeIfDue(): Promise<boolean> {
    if (this.#local() === undefined) return false;
    if (this.#probedMs === null || this.#clock.nowMs() >= this.#probedMs + probeMs.again)
      await (this.#probe ??= this.#runProbe());
    return this.#hasScripts;
  }

  async #runProbe(): Promise<void> {
    const [clock, cluster] = [this.#clock, this.#cluster];
    const dueMs = clock.nowMs() + (this.#probedMs === null ? probeMs.first : 0);
    const params = [packScript({ steps: [], counters: initialCounters, foreignKeys: 'on' })];
    for (;;) {
      const failure: unknown = await cluster
        .query(scriptSql('read'), { params, timeoutMs: probeMs.again })
        .then(
          () => null,
          (error: unknown) => error,
        );
      this.#hasScripts = failure === null || this.#local()?.supportsScripts === true;
      const isStopped = ClusterError.is(failure) && /^MANAGER_(?:STOPPED|NOT_RUNNING)$/.test(failure.code);
      if (this.#hasScripts || isStopped || clock.nowMs() >= dueMs) break;
      await sleep(clock, probeMs.pause);
    }
    this.#probedMs = clock.nowMs();
    this.#probe = null;
  }
}
