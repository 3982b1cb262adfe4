/** Three managers in virtual time, which record as deployed nodes do: each has a ring of its own, and knows nothing of the faults. */
import { ClusterError, type Disk, type Done, RingRecorder, type TraceRecord, Tracer } from '@cluster/core';
import { traceHeader } from '@cluster/core/internal';
import { FailureLog } from '@cluster/core/support';
import { type ClusterStatus, participant } from '@cluster/manager';
import { type SimulatedPorts, simulatedManager } from '@cluster/manager/simulated';
import { World } from '@cluster/sim';
import type { Database, DatabaseLoad } from '@cluster/transactions';
import { KvDatabase } from '@cluster/transactions/testing';

export const names = ['n1', 'n2', 'n3'] as const;
const originMs = Date.UTC(2027, 0, 2, 3, 4, 5);
const raft = { heartbeatMs: 200, electionTimeoutMinMs: 600, electionTimeoutMaxMs: 1000 };

/** What is wrong with a node. A test changes it while the node runs. */
export interface Faults {
  fsyncMs: number;
  applyMs: number;
  /** How long the one worker takes for a query. */
  readMs: number;
  participantHangs: boolean;
}

const healthy: Readonly<Faults> = { fsyncMs: 0, applyMs: 0, readMs: 0, participantHangs: false };

interface Node {
  readonly manager: ReturnType<typeof simulatedManager>;
  readonly faults: Faults;
  readonly ring: RingRecorder;
  readonly rejections: FailureLog;
}

const after = ({ clock }: SimulatedPorts, ms: number, run: () => void): void =>
  ms === 0 ? run() : void clock.setTimer(ms, run);

/** A copy of a port in which one method is replaced. */
const replacing = <T extends object>(port: T, methods: Partial<T>): T =>
  new Proxy(port, {
    has: (target, name) => name in methods || name in target,
    get(target, name) {
      const value: unknown = Reflect.get(Object.hasOwn(methods, name) ? methods : target, name);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });

const slowDisk = (ports: SimulatedPorts, faults: Faults): Disk =>
  replacing(ports.disk, {
    open: (path, options, done) =>
      ports.disk.open(path, options, (file) => {
        if (!file.ok) return done(file);
        const sync = (synced: Done<void>): void =>
          after(ports, faults.fsyncMs, () => file.value.sync(synced));
        done({ ok: true, value: replacing(file.value, { sync }) });
      }),
  });

function slowDatabase(ports: SimulatedPorts, faults: Faults): Database {
  const database = new KvDatabase();
  const queue: { readonly sinceMs: number; readonly serve: () => void }[] = [];
  const work = (): void =>
    after(ports, faults.readMs, () => {
      queue.shift()?.serve();
      if (queue.length > 0) work();
    });
  return replacing<Database>(database, {
    stateMachine: {
      ...database.stateMachine,
      apply: (batch, done) => after(ports, faults.applyMs, () => database.stateMachine.apply(batch, done)),
    },
    read: (sql, params) =>
      new Promise((resolve) => {
        const serve = (): void => resolve(database.read(sql, params));
        if (queue.push({ sinceMs: ports.clock.nowMs(), serve }) === 1) work();
      }),
    load: (): DatabaseLoad => ({
      queueDepth: Math.max(0, queue.length - 1),
      utilization: Math.min(1, queue.length),
      queuedMs: ports.clock.nowMs() - (queue[1]?.sinceMs ?? ports.clock.nowMs()),
    }),
  });
}

export class SlowCluster {
  readonly world = new World({ seed: 7 });
  /** As `node: message`. */
  readonly warnings: string[] = [];
  readonly #nodes = new Map<string, Node>();

  static async start(): Promise<SlowCluster> {
    const cluster = new SlowCluster();
    const { world } = cluster;
    for (const name of names) world.spawn(name, (ports) => cluster.#boot(ports), { down: true });
    for (const name of names) {
      world.restart(name);
      await world.settle(cluster.at(name).manager.start());
    }
    await world.pass(5000);
    return cluster;
  }

  at(name: string): Node {
    return this.#nodes.get(name) as Node;
  }

  status(): Promise<ClusterStatus> {
    return this.world.settle(this.at('n1').manager.status());
  }

  /** The leader first. */
  async byRole(): Promise<readonly [string, string, string]> {
    const { leaderId } = await this.status();
    return names.toSorted((a, b) => Number(b === leaderId) - Number(a === leaderId)) as [
      string,
      string,
      string,
    ];
  }

  /** Sends each statement twice a second. A simulated manager does not record its rejected calls itself. */
  async load(ms: number, statements: readonly (readonly [node: string, sql: string])[]): Promise<void> {
    for (const endMs = this.world.nowMs + ms; this.world.nowMs < endMs; await this.world.pass(500))
      for (const [name, sql] of statements)
        this.at(name)
          .manager.query(sql)
          .catch((error: unknown) => {
            if (!ClusterError.is(error)) throw error;
            const call = { what: 'call rejected', call: 'query', reason: 'query() failed' };
            this.at(name).rejections.record({ ...call, code: error.code, error });
          });
  }

  /** Ends all faults, and waits until the cluster has recovered. */
  async heal(): Promise<void> {
    this.world.heal();
    for (const { faults } of this.#nodes.values()) Object.assign(faults, healthy);
    await this.load(12_000, [['n1', 'ADD writes 1']]);
  }

  /** Cuts a node off for some time. */
  async partition(name: string, ms: number): Promise<void> {
    this.world.partition([[name], names.filter((other) => other !== name)]);
    await this.world.pass(ms);
    await this.heal();
  }

  traces(): readonly (readonly TraceRecord[])[] {
    return [...this.#nodes.values()].map(({ ring }) => [...ring.dump(traceHeader())]);
  }

  #boot(given: SimulatedPorts): object {
    const { name, clock } = given;
    const ring = new RingRecorder(2048, 2 ** 24, 1024);
    const tracer = new Tracer({ sink: ring, sharedMs: () => originMs + this.world.nowMs });
    const faults = { ...healthy };
    const log = (level: string, message: string): void => {
      if (level === 'warn' || level === 'error') this.warnings.push(`${name}: ${message}`);
    };
    const ports = { ...given, tracer, logger: { log }, disk: slowDisk(given, faults) };
    const billing = participant({
      work: async () => ({ columns: [], rows: [], rowsAffected: 1, lastInsertRowid: null }),
      prepare: async () => 'yes',
      finish: () => (faults.participantHangs ? new Promise(() => undefined) : Promise.resolve()),
      inDoubt: async () => [],
    });
    const manager = simulatedManager(ports, {
      config: { raft, voters: [...names], join: names.map((one) => `${this.world.addressOf(one)}:7946`) },
      database: slowDatabase(ports, faults),
      participants: { billing },
    });
    this.#nodes.set(name, {
      manager,
      faults,
      ring,
      rejections: new FailureLog({ node: name, clock, tracer }),
    });
    return {};
  }
}
