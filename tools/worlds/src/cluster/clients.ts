/** The application: it runs in every node, whatever its role, and in services outside the cluster. */
import { Prng } from '@cluster/core';
import type { Deployment } from './deployment.ts';
import { History } from './history.ts';
import { invariants } from './invariants.ts';
import { pick, type Workload } from './mix.ts';
import { NodeProcess } from './node-process.ts';
import type { Process } from './process.ts';
import { errorText } from './result.ts';
import { Locks } from './workloads/locks.ts';
import { metadata } from './workloads/metadata.ts';
import { type ClientApi, codeOf, type NodeOperation, type Operation } from './workloads/operation.ts';
import { Positions } from './workloads/positions.ts';
import { openSession, Sessions } from './workloads/sessions.ts';
import { append, batch, burst, command, distributed, interactive, read, stream } from './workloads/sql.ts';

export type Caller = Process<ClientApi>;

type Workloads<Given> = Partial<Record<Workload, (operation: Given, writes: boolean) => Promise<unknown>>>;

const spikeWorkloads: readonly Workload[] = [
  'statements',
  'interactive',
  'distributed',
  'numbered',
  'idempotent',
  'commands',
];

export class Clients {
  history = new History();
  /** Whether the clients begin operations. */
  isActive = false;
  /** False while a new, empty cluster is set up. */
  expectsTables = true;
  readonly locks: Locks;
  /** Until this time the clients hardly pause. */
  #busyUntilMs = 0;
  readonly #deployment: Deployment;
  readonly #prng: Prng;
  #positions: Positions | null = new Positions();
  /** The processes of the operations in flight that hold positions. */
  readonly #positionHolders = new Map<string, Operation['process']>();
  readonly #sessions = new Sessions();
  readonly #serving = new Set<Caller>();
  #operations = 0;
  #batches = 0;
  #batchPrng: Prng | undefined;

  readonly #anywhere: Workloads<Operation> = {
    statements: (operation, writes) =>
      !writes ? read(operation) : this.#isBurstDue() ? burst(operation) : append(operation),
    streams: stream,
    idempotent: (operation) => append(operation, { idempotencyKey: operation.id }, 2),
    numbered: (operation) => this.#withPositions('numbered', operation),
    ownWrites: (operation) => this.#withPositions('ownWrites', operation),
    changes: (operation) => this.#withPositions('changes', operation),
    sessions: (operation) => this.#sessions.call(operation),
    listeners: (operation) => this.#sessions.listen(operation),
    sessionEnds: (operation) => this.#sessions.end(operation),
  };

  readonly #onNodes: Workloads<NodeOperation> = {
    interactive,
    distributed,
    commands: command,
    metadata,
    locks: (operation) => this.locks.lock(operation),
    once: (operation) => this.locks.once(operation),
    singleton: (operation) => this.locks.singleton(operation),
    migrations: (operation) => this.#sessions.migrate(operation),
  };

  constructor(deployment: Deployment, prng: Prng) {
    this.#deployment = deployment;
    this.#prng = prng;
    this.locks = new Locks(deployment);
    // That disables quiescence, which most seeds should have.
    const watchesLeadership = Prng.fromSeed(deployment.world.seed, 'leadership').chance(0.2);
    deployment.onServing = (process) => {
      const workloads = process.options.config.coordination === false ? [] : deployment.mix.workloads;
      if (workloads.includes('sessions')) process.api.sessions.serve(openSession);
      if (workloads.includes('singleton')) this.locks.campaign(process);
      void this.#run(process);
      if (watchesLeadership) void this.#watchTerm(process);
    };
  }

  /** Starts another process of the service, if the seed has one. */
  connect(): void {
    if (!this.#deployment.mix.hasService) return;
    const process = this.#deployment.addService();
    process.clock.setTimer(50, () => void this.#run(process));
  }

  /** The application discards its stored log positions, as `backups.md` demands before indexes are used again. */
  async dropPositions(): Promise<void> {
    this.#positions = null;
    while ([...this.#positionHolders.values()].some(({ isAlive }) => isAlive))
      await this.#deployment.world.wait(50);
  }

  resumePositions(): void {
    this.#positions = new Positions();
  }

  /** The current workloads that can run in this process. */
  workloadsOf(process: Caller): readonly Workload[] {
    return this.#deployment.workloads.filter(
      (name) => process instanceof NodeProcess || name in this.#anywhere,
    );
  }

  /** A load spike: a few more clients work without a pause. Constant load like this would make seeds expensive. */
  spike(durationMs: number): void {
    const { world } = this.#deployment;
    this.#busyUntilMs = world.nowMs + durationMs;
    const processes = [...this.#serving].filter(({ isAlive }) => isAlive);
    const work = async (process: Caller): Promise<void> => {
      const sql = this.workloadsOf(process).filter((name) => spikeWorkloads.includes(name));
      while (this.isActive && sql.length > 0 && world.nowMs < this.#busyUntilMs) {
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
  async perform(process: Caller, workload: Workload, writes = this.#prng.chance(0.6)): Promise<void> {
    const deployment = this.#deployment;
    const id = `${process.name}.${++this.#operations}`;
    const operation = { id, process, deployment, prng: this.#prng, history: () => this.history };
    const [calledMs, pausesBeforeMs] = [deployment.world.nowMs, deployment.backupPausesMs];
    const mayLackData =
      process instanceof NodeProcess && process.isNew && !(await process.api.healthCheck()).ready;
    try {
      if (workload in this.#anywhere)
        await this.#anywhere[workload]?.({ ...operation, api: process.api }, writes);
      else await this.#onNodes[workload]?.({ ...operation, api: (process as NodeProcess).api }, writes);
      deployment.world.counters.add(workload);
    } catch (error) {
      deployment.note(`  ${id} (${workload}) fails: ${errorText(error).slice(0, 200)}`);
      if (workload === 'statements' && this.expectsTables && errorText(error).includes('no such table'))
        void deployment.fail(invariants.dataKept, `${id} failed: ${errorText(error)}`);
      // Each statement of a transaction may wait for another backup, before it ends in an ordinary conflict.
      const isConflict =
        codeOf(error) === 'MANAGER_TRANSACTION_REFUSED' && !errorText(error).includes('timed out');
      const pausedMs = isConflict ? deployment.backupPausesMs - pausesBeforeMs : 0;
      const hasHung = deployment.world.nowMs - calledMs - pausedMs > 9000;
      if (hasHung && !mayLackData && !process.isStopping && deployment.wasCalmSince(calledMs))
        void deployment.fail(invariants.available, `${id} failed: ${errorText(error)}`);
      throw error;
    }
  }

  #isBurstDue(): boolean {
    return this.isActive && this.#deployment.mix.priorities === 'shed' && this.#prng.chance(0.05);
  }

  #withPositions(workload: keyof Positions, operation: Operation): Promise<unknown> {
    if (this.#positions === null) return append(operation);
    this.#positionHolders.set(operation.id, operation.process);
    const ended = (): boolean => this.#positionHolders.delete(operation.id);
    const running = this.#positions[workload](operation);
    running.then(ended, ended);
    return running;
  }

  async #run(process: Caller): Promise<void> {
    this.#serving.add(process);
    const { sendsBatches = false, workloads } = this.#deployment.mix;
    if (sendsBatches && workloads.includes('statements')) void this.#sendBatches(process);
    while (!process.isStopping) {
      // A slow operation does not hold back the next one.
      const workload = this.isActive ? this.#prng.pick(this.workloadsOf(process)) : undefined;
      if (workload !== undefined) this.perform(process, workload).catch(() => undefined);
      await process.sleep(this.#prng.exponential(this.#deployment.mix.thinkMs));
    }
  }

  async #sendBatches(process: Caller): Promise<void> {
    const deployment = this.#deployment;
    const prng = (this.#batchPrng ??= Prng.fromSeed(deployment.world.seed, 'batches'));
    while (!process.isStopping) {
      const id = `${process.name}.b${++this.#batches}`;
      if (this.isActive)
        void batch({ id, process, deployment, prng, api: process.api, history: () => this.history });
      await process.sleep(prng.exponential(3 * deployment.mix.thinkMs));
    }
  }

  async #watchTerm(process: NodeProcess): Promise<void> {
    for (let highest = 0; process.api.state.startsWith('running'); await process.sleep(200)) {
      const { term } = process.api.leadership.status();
      if (term < highest)
        void this.#deployment.fail(
          invariants.risingTerms,
          `${process.name} reports term ${term} after ${highest}`,
        );
      highest = term;
    }
  }
}
