/** An operator who gets a shard past its bad entries by doing what the log output and the refusals say. */
import type { ShardRecoveryOptions } from '@cluster/manager';
import { pick } from '../cluster/mix.ts';
import type { Fleet } from './fleet.ts';
import { invariants } from './invariants.ts';

/** Kills a host, which its supervisor then starts again. */
export function crash(fleet: Fleet, name: string, keepsMemory: boolean): void {
  const { prng, world } = fleet;
  fleet.disturb();
  world.perform({ type: 'crash', node: name, keepsMemory });
  world.after(prng.between(200, 2000), () => world.perform({ type: 'restart', node: name }));
}

export class EntryOperator {
  /** The entry that the latest message names. */
  named: number | null = null;
  /** The processes that warn of an endless entry. */
  readonly stuck = new Map<string, { readonly isAlive: boolean }>();
  /** The entries that it is known to have skipped. */
  readonly skipped = new Set<number>();
  readonly #fleet: Fleet;
  readonly #group: number;
  /** How many more recoveries a power cut interrupts. */
  #faults: number;

  constructor(fleet: Fleet, group: number) {
    this.#fleet = fleet;
    this.#group = group;
    this.#faults = pick(fleet.prng, [0, 1, 2]);
  }

  /** Takes one step after another, until `problem` reports none. */
  async workUntil(problem: () => Promise<string | null>): Promise<void> {
    const attempt = async (): Promise<string | null> => {
      const found = await problem();
      return found === null ? null : `${found}; ${await this.#step()}`;
    };
    await this.#fleet.expect(invariants.wayOut, attempt, 400_000);
  }

  async #step(): Promise<string> {
    if (this.named === null) return 'no message names an entry';
    const outcome = await this.#recover({ skipEntry: this.named });
    const [, other] = /held before (?:the \w+ )?entry (\d+)/.exec(outcome) ?? [];
    if (outcome.includes('recover the shard without `skipEntry`')) return this.#recover({});
    if (outcome.includes('`retryShard()`')) await this.#retry();
    if (other !== undefined) this.named = Number(other);
    return outcome;
  }

  /** It waits for a plan that revokes nobody, so no acknowledged write may be lost. */
  async #recover(options: ShardRecoveryOptions): Promise<string> {
    const [fleet, group] = [this.#fleet, this.#group];
    const { observer, prng, world } = fleet;
    const { call, name } = fleet.anyHost();
    const planned = await call((manager) => manager.planShardRecovery(group, options), 30_000);
    if (!planned.ok) return planned.error;
    const plan = planned.value;
    if (plan.revokes.length > 0) return `${plan.revokes.join()} would be revoked`;
    observer.expectNewLog(group);
    if (this.#faults-- > 0)
      world.after(prng.exponential(pick(prng, [5, 50])), () => crash(fleet, fleet.anyHost().name, false));
    const result = await call((manager) => manager.recoverShard(plan, options), 90_000);
    fleet.note(`recoverShard(${group}) at ${name}: ${JSON.stringify(result)}`);
    await this.#restart(plan.skip?.runningOn ?? []);
    if (result.ok && result.value.skip?.appliedOn.length === 0) this.skipped.add(result.value.skip.index);
    return result.ok ? 'it was recovered' : result.error;
  }

  /** A replica is held before an endless entry only after kills. */
  async #retry(): Promise<void> {
    const fleet = this.#fleet;
    fleet.strike('retryHeld', `group ${this.#group}`);
    for (const { call } of fleet.hosts) await call((manager) => manager.retryShard(this.#group));
    await fleet.world.wait(3000);
    const stuck = (): string[] => [...this.stuck].flatMap(([id, { isAlive }]) => (isAlive ? id : []));
    for (let left = 3; left > 0; left--) await this.#restart(stuck());
  }

  async #restart(names: readonly string[]): Promise<void> {
    for (const name of names) {
      crash(this.#fleet, name, true);
      await this.#fleet.world.wait(3000);
    }
  }
}
