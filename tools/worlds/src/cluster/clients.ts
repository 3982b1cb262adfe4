/** The application: a client in every process of the cluster, whatever its role. It checks locks, sessions and availability as it goes. */
import { Prng } from '@cluster/core';
import type { HeldLease, OpenSession } from '@cluster/manager';
import type { Deployment } from './deployment.ts';
import { History, type Lists } from './history.ts';
import { invariants } from './invariants.ts';
import { pick, type Workload } from './mix.ts';
import { errorText, type NodeProcess } from './node-process.ts';
import { distributed, interactive, type SqlOperation, statement } from './sql-workload.ts';

const [encoder, decoder] = [new TextEncoder(), new TextDecoder()];

/** Its state and its response list all the requests that it has applied. */
const openSession: OpenSession = (_id, saved) => {
  let state = saved === null ? '' : decoder.decode(saved);
  return {
    handle: async (request) => encoder.encode((state += `${decoder.decode(request)} `)),
    save: () => encoder.encode(state),
  };
};

export class Clients {
  history = new History();
  /** Whether the clients begin operations. */
  isActive = false;
  /** Until this time the clients hardly pause. */
  #busyUntilMs = 0;
  readonly #deployment: Deployment;
  readonly #prng: Prng;
  readonly #holders = new Map<HeldLease, NodeProcess>();
  /** The latest acknowledged request of each session. */
  readonly #acknowledged = new Map<string, { readonly id: string; readonly calledMs: number }>();
  readonly #serving = new Set<NodeProcess>();
  #fence = 0;
  #operations = 0;

  constructor(deployment: Deployment, prng: Prng) {
    this.#deployment = deployment;
    this.#prng = prng;
    // That disables quiescence, which most seeds should have.
    const watchesLeadership = Prng.fromSeed(deployment.world.seed, 'leadership').chance(0.2);
    deployment.onServing = (process) => {
      if (deployment.mix.workloads.includes('sessions')) process.manager.sessions.serve(openSession);
      this.#serving.add(process);
      void this.#run(process);
      if (watchesLeadership) void this.#watchTerm(process);
    };
  }

  /** The node that holds the lock. */
  get holder(): string | undefined {
    return [...this.#holders].find(([lease, { isAlive }]) => isAlive && lease.isHeld())?.[1].name;
  }

  /** Begins the history of a restored cluster, which also has a new control store. */
  startOver(lists: Lists): void {
    this.history = new History(lists);
    this.#fence = 0;
  }

  /** A load spike: a few more clients work without a pause. Constant load like this would make seeds expensive. */
  spike(durationMs: number): void {
    const { mix, world } = this.#deployment;
    this.#busyUntilMs = world.nowMs + durationMs;
    const processes = [...this.#serving].filter(({ isAlive }) => isAlive);
    const sql = mix.workloads.filter((name) => name !== 'locks' && name !== 'sessions');
    const work = async (process: NodeProcess): Promise<void> => {
      while (this.isActive && world.nowMs < this.#busyUntilMs) {
        await this.perform(process, pick(this.#prng, sql)).catch(() => undefined);
        await process.sleep(this.#prng.exponential(10));
      }
    };
    for (let client = 0; client < 3; client++) {
      const process = this.#prng.pick(processes);
      process?.clock.setTimer(0, () => void work(process));
    }
  }

  /** Performs one operation in this process. @param writes makes a single statement a write. */
  async perform(process: NodeProcess, workload: Workload, writes = this.#prng.chance(0.6)): Promise<void> {
    const { databases, world } = this.#deployment;
    const id = `${process.name}.${++this.#operations}`;
    const think = (): Promise<void> => process.sleep(this.#prng.exponential(2));
    const operation = {
      manager: process.manager,
      prng: this.#prng,
      history: this.history,
      id,
      databases,
      think,
    };
    try {
      if (workload === 'locks') await this.#lock(process);
      else if (workload === 'sessions') await this.#callSession(process, id);
      else if (workload === 'statements') await this.#statement(process, operation, writes);
      else await (workload === 'interactive' ? interactive : distributed)(operation);
      world.counters.add(workload);
    } catch (error) {
      this.#deployment.note(`  ${id} (${workload}) fails: ${errorText(error).slice(0, 200)}`);
      throw error;
    }
  }

  async #run(process: NodeProcess): Promise<void> {
    const { thinkMs, workloads } = this.#deployment.mix;
    while (!process.isStopping) {
      // A slow operation does not hold back the next one.
      if (this.isActive) this.perform(process, pick(this.#prng, workloads)).catch(() => undefined);
      await process.sleep(this.#prng.exponential(thinkMs));
    }
  }

  async #watchTerm(process: NodeProcess): Promise<void> {
    for (let highest = 0; process.manager.state.startsWith('running'); await process.sleep(200)) {
      const { term } = process.manager.leadership.status();
      if (term < highest)
        void this.#deployment.fail(
          invariants.risingTerms,
          `${process.name} reports term ${term} after ${highest}`,
        );
      highest = term;
    }
  }

  async #statement(process: NodeProcess, operation: SqlOperation, writes: boolean): Promise<void> {
    const deployment = this.#deployment;
    const calledMs = deployment.world.nowMs;
    const mayLackData = process.isNew && !(await process.manager.healthCheck()).ready;
    try {
      await statement(operation, writes);
    } catch (error) {
      if (errorText(error).includes('no such table'))
        void deployment.fail(invariants.dataKept, `${operation.id} failed: ${errorText(error)}`);
      const hasHung = deployment.world.nowMs - calledMs > 9000;
      if (hasHung && !mayLackData && !process.isStopping && deployment.wasCalmSince(calledMs))
        void deployment.fail(invariants.available, `${operation.id} failed: ${errorText(error)}`);
      throw error;
    }
  }

  async #lock(process: NodeProcess): Promise<void> {
    const lease = await process.manager.leases.acquire('job', { timeoutMs: 10_000 });
    // After a pause, the lock may be lost before the caller sees it.
    if (lease.isHeld()) {
      const { holder } = this;
      if (holder !== undefined)
        void this.#deployment.fail(invariants.oneHolder, `${holder} and ${process.name} hold the lock`);
      if (lease.fence <= this.#fence)
        void this.#deployment.fail(
          invariants.oneHolder,
          `${process.name} got token ${lease.fence} after ${this.#fence}`,
        );
      this.#fence = lease.fence;
    }
    this.#holders.set(lease, process);
    await process.sleep(this.#prng.exponential(200));
    this.#holders.delete(lease);
    lease.release().catch(() => undefined);
  }

  async #callSession(process: NodeProcess, id: string): Promise<void> {
    const deployment = this.#deployment;
    const session = `cart-${this.#prng.below(3)}`;
    const [calledMs, before] = [deployment.world.nowMs, this.#acknowledged.get(session)];
    const response = decoder.decode(await process.manager.sessions.call(session, encoder.encode(id)));
    const applied = response.trimEnd().split(' ');
    const hasLost =
      before !== undefined && deployment.wasCalmSince(before.calledMs) && !applied.includes(before.id);
    if (hasLost || applied.at(-1) !== id || new Set(applied).size < applied.length)
      void deployment.fail(
        invariants.sessionsExact,
        `${session} answered ${id} after ${before?.id} with ${response}`,
      );
    this.#acknowledged.set(session, { id, calledMs });
  }
}
