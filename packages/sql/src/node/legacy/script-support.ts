/**
 * Finds out whether the cluster has reached the command version of scripts. Until then, connections use `emulated-transactions.ts`.
 * Only a replica that rejects a script shows that it has not. Any other failure, such as a timeout, fails the call.
 */
import { type Clock, ClusterError } from '@cluster/core';
import { initialCounters, packScript, scriptSql } from '../../script.ts';
import type { LocalReplica } from '../transactions/local-replica.ts';
import { sleep } from '../ports.ts';

/**
 * A new cluster agrees on its command version within `firstMs`, so the first statements wait for that. Later, a mixed cluster is asked
 * again rarely.
 */
const probeMs = { first: 1500, pause: 25, again: 1000 };

type Query<Consistency> = (
  sql: string,
  options: { readonly params: readonly Uint8Array[]; readonly consistency: Consistency },
) => Promise<unknown>;

/** Nodes before 0.4 take the probe for an unknown statement. */
const isRejection = (error: unknown): boolean =>
  ClusterError.is(error) && (error.code === 'SQL_NODES_OUTDATED' || error.code === 'SQL_NOT_ALLOWED');

const isStopped = (error: unknown): boolean =>
  ClusterError.is(error) && /^MANAGER_(?:STOPPED|NOT_RUNNING)$/.test(error.code);

export class ScriptSupport<Consistency> {
  readonly #cluster: { query: Query<Consistency> };
  readonly #local: () => LocalReplica | undefined;
  readonly #clock: Clock;
  #hasScripts = false;
  #agreementDueMs: number | null = null;
  /** A replica that lags also rejects scripts, so a rejection counts only for calls with the consistency of its probe. */
  readonly #rejectedMs = new Map<Consistency, number>();
  readonly #probes = new Map<Consistency, Promise<void>>();

  /** @param local undefined: the cluster is not a manager with a `sqlite()` database, and never gets scripts. */
  constructor(cluster: { query: Query<Consistency> }, local: () => LocalReplica | undefined, clock: Clock) {
    this.#cluster = cluster;
    this.#local = local;
    this.#clock = clock;
  }

  /** Once it is true, it stays true. @throws ClusterError as a read with this consistency. */
  check(consistency: Consistency): true | Promise<boolean> {
    return this.#isKnown() || this.#probeIfDue(consistency);
  }

  #isKnown(): boolean {
    return (this.#hasScripts ||= this.#local()?.supportsScripts === true);
  }

  async #probeIfDue(consistency: Consistency): Promise<boolean> {
    if (this.#local() === undefined) return false;
    if (this.#clock.nowMs() < (this.#rejectedMs.get(consistency) ?? -Infinity) + probeMs.again) return false;
    const probe =
      this.#probes.get(consistency) ??
      this.#probe(consistency).finally(() => this.#probes.delete(consistency));
    this.#probes.set(consistency, probe);
    await probe;
    return this.#hasScripts;
  }

  async #probe(consistency: Consistency): Promise<void> {
    const clock = this.#clock;
    const dueMs = (this.#agreementDueMs ??= clock.nowMs() + probeMs.first);
    const params = [packScript({ steps: [], counters: initialCounters, foreignKeys: 'on' })];
    for (; ; await sleep(clock, probeMs.pause)) {
      try {
        await this.#cluster.query(scriptSql('read'), { params, consistency });
        this.#hasScripts = true;
        return;
      } catch (error) {
        if (this.#isKnown()) return;
        if (!isStopped(error) && clock.nowMs() < dueMs) continue;
        if (!isRejection(error)) throw error;
        this.#rejectedMs.set(consistency, clock.nowMs());
        return;
      }
    }
  }
}
