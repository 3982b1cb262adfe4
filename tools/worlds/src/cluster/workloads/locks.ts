/** Locks, `singleton()` and `once()`. Fencing tokens must rise over the whole run, also across restores and resets. */
import type { HeldLease } from '@cluster/manager';
import type { Deployment } from '../deployment.ts';
import { invariants } from '../invariants.ts';
import type { NodeProcess } from '../node-process.ts';
import type { Process } from '../process.ts';
import { nextOf, type NodeOperation } from './operation.ts';

type Grant = Pick<HeldLease, 'fencingToken' | 'isHeld'>;

/** The period of the scheduled job. */
const tickMs = 1500;

export class Locks {
  /** The keys for which the job has run, and which the cluster must remember. */
  usedKeys = new Set<number>();
  readonly #deployment: Deployment;
  readonly #latest = new Map<string, { readonly grant: Grant; readonly process: Process<unknown> }>();
  readonly #tokens = new Map<string, number>();

  constructor(deployment: Deployment) {
    this.#deployment = deployment;
  }

  /** The node that holds a lock. */
  holderOf(name: string): string | undefined {
    const latest = this.#latest.get(name);
    return latest?.process.isAlive === true && latest.grant.isHeld() ? latest.process.name : undefined;
  }

  /** After cold copies were put back, tokens are issued again: see `backups.md`. */
  forgetTokens(): void {
    this.#tokens.clear();
  }

  async lock({ api: { locks }, prng, process }: NodeOperation): Promise<void> {
    const lease =
      (prng.chance(0.3) ? await locks.tryAcquire('job') : null) ??
      (await locks.acquire('job', { timeoutMs: 10_000 }));
    this.#granted('job', lease, process);
    await process.sleep(prng.exponential(200));
    lease.release().catch(() => undefined);
  }

  /** Takes the lock for a long job. */
  async hold(process: NodeProcess, durationMs: number): Promise<void> {
    const lease = await process.api.locks.acquire('job', { timeoutMs: 10_000 });
    this.#granted('job', lease, process);
    process.clock.setTimer(durationMs, () => void lease.release().catch(() => undefined));
  }

  campaign(process: NodeProcess): void {
    process.api.locks
      .singleton('poller', (run) => this.#granted('poller', run, process))
      .catch(() => undefined);
  }

  /** Succeeds if the singleton runs, and this node knows where. */
  async singleton(operation: NodeOperation): Promise<void> {
    const { api, prng } = operation;
    const watch = prng.chance(0.5) ? api.locks.watch('poller') : null;
    const reported = await (watch === null ? api.locks.holder('poller') : nextOf(operation, watch));
    await watch?.return?.();
    const runner = this.holderOf('poller');
    if (runner === undefined || reported?.nodeId !== runner)
      throw new Error(
        `the singleton runs on ${runner ?? 'no node'}, and ${reported?.nodeId ?? 'no node'} is reported`,
      );
  }

  /** Runs the job for the current tick, or for one that has run already. */
  async once({ api, deployment, id, prng }: NodeOperation): Promise<void> {
    const key =
      (prng.chance(0.4) ? prng.pick([...this.usedKeys]) : undefined) ??
      Math.floor(deployment.world.nowMs / tickMs);
    await this.runOnce(api, id, key);
  }

  async runOnce({ locks }: NodeOperation['api'], caller: string, key: number): Promise<void> {
    const job = (): void => {
      if (this.usedKeys.has(key))
        void this.#deployment.fail(invariants.runsOnce, `${caller} runs key ${key} again`);
      this.usedKeys.add(key);
    };
    await locks.once('report', key, job, { timeoutMs: 10_000 });
  }

  #granted(name: string, grant: Grant, process: Process<unknown>): void {
    // After a pause, the lock may be lost before the caller sees it.
    if (!grant.isHeld()) return;
    const [holder, fencingToken] = [this.holderOf(name), this.#tokens.get(name) ?? 0];
    if (holder !== undefined)
      void this.#deployment.fail(invariants.oneHolder, `${holder} and ${process.name} hold the lock ${name}`);
    if (grant.fencingToken <= fencingToken)
      void this.#deployment.fail(
        invariants.oneHolder,
        `${process.name} got token ${grant.fencingToken} of ${name} after ${fencingToken}`,
      );
    this.#latest.set(name, { grant, process });
    this.#tokens.set(name, grant.fencingToken);
  }
}
