/** The workload of the placement world, but contended, also in the main database, and with `once()` keys. */
import type { Prng } from '@cluster/core';
import { NodeProcess } from '../cluster/node-process.ts';
import { createTableSql } from '../cluster/workloads/sql.ts';
import { invariants } from '../placement/invariants.ts';
import { Workload } from '../placement/workload.ts';
import type { ArchivingFleet } from './archiving-fleet.ts';

export class Traffic extends Workload {
  /** Until when it adds to the light load of the placement world. Seeds that wait for long would be expensive otherwise. */
  busyUntilMs = 0;
  readonly #fleet: ArchivingFleet;
  readonly #prng: Prng;

  constructor(fleet: ArchivingFleet) {
    super(fleet, fleet.truth);
    this.#fleet = fleet;
    this.#prng = fleet.world.prng.fork('traffic');
  }

  override abandon(...groups: readonly number[]): void {
    const fleet = this.#fleet;
    for (const group of groups) {
      fleet.sample(group);
      fleet.truth.abandon(this.keyOf(group));
    }
    super.abandon(...groups);
  }

  /** The archive begins with the first write, which so precedes any new shard. */
  async startMain(): Promise<void> {
    const fleet = this.#fleet;
    this.resume(0);
    await fleet.expect(invariants.serves, async () => {
      const { call, process } = fleet.anyHost();
      const result = await call(async (manager) => {
        if (fleet.mix.database === 'sqlite') await manager.query(createTableSql);
        await this.append(process as NodeProcess, 0);
      });
      return result.ok ? null : `the first write: ${result.error}`;
    });
  }

  override async start(): Promise<void> {
    await super.start();
    void this.#run();
  }

  async #run(): Promise<never> {
    const [{ groups, mix, world }, prng] = [this.#fleet, this.#prng];
    for (;;) {
      await world.wait(prng.exponential(mix.paceMs));
      const caller = prng.pick(this.callers);
      if (!this.isActive || world.nowMs > this.busyUntilMs || !(caller instanceof NodeProcess)) continue;
      if (prng.chance(0.1)) caller.clock.setTimer(0, () => this.#once(caller));
      else if (prng.chance(0.01)) this.contend(prng.pick(groups) as number);
      else if (prng.chance(0.4) || !this.hasTransfers) this.begin();
      else if (this.inFlight < 4) this.begin(undefined, caller.name, 'transfer');
    }
  }

  #once({ api }: NodeProcess): void {
    const { bucket, truth, world } = this.#fleet;
    const key = `(key ${truth.onceKeys.size})`;
    const call = { beganMs: world.nowMs, acknowledgedMs: Infinity, cluster: bucket.cluster };
    truth.onceKeys.set(key, call);
    const job = (): void => {
      call.acknowledgedMs = world.nowMs;
      world.counters.add('once');
    };
    api.locks.once('report', key, job, { timeoutMs: 5000 }).catch(() => undefined);
  }
}
