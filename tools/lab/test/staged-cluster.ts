/** Managers in virtual time, which record as deployed nodes do, and a workload that notes which writes succeeded. */
import { RingRecorder, type TraceRecord, Tracer } from '@cluster/core';
import { traceHeader } from '@cluster/core/internal';
import { recordingLogger } from '@cluster/core/support';
import { type SimulatedPorts, simulatedManager } from '@cluster/manager/simulated';
import { StoredKvDatabase } from '@cluster/manager/testing/database';
import { World } from '@cluster/sim';

export const originMs = Date.UTC(2027, 0, 2, 3, 4, 5);
const voters = ['n1', 'n2', 'n3'];
/** How a cluster replicates its shards, if it has any. */
export const kinds = ['no shards', "replicas: 'all'", 'placed shards'] as const;
export type Kind = (typeof kinds)[number];

type Manager = ReturnType<typeof simulatedManager>;

/** An acknowledged write, in the time of the world. */
export interface Write {
  readonly database: string;
  readonly sentMs: number;
  readonly acknowledgedMs: number;
}

export class StagedCluster {
  readonly world: World;
  readonly kind: Kind;
  readonly names: readonly string[];
  /** By name: the Raft group of each database. */
  readonly databases: Readonly<Record<string, number>>;
  readonly writes: Write[] = [];
  /** That of the nodes that start from now on. */
  electionTimeoutMs = 600;
  /** How long the nodes that start from now on take to open each database. */
  openMs = 0;
  readonly #managers = new Map<string, Manager>();
  readonly #rings = new Map<string, RingRecorder>();
  #rounds = 0;

  constructor(seed: number, nodes: number, kind: Kind = 'placed shards') {
    this.kind = kind;
    this.databases = { main: 0, ...(kind !== 'no shards' && { 'shard-3': 3, 'shard-4': 4 }) };
    this.world = new World({ seed });
    this.names = Array.from({ length: nodes }, (_, at) => `n${at + 1}`);
    for (const name of this.names) this.world.spawn(name, (ports) => this.#boot(ports), { down: true });
  }

  get running(): readonly string[] {
    return this.names.filter((name) => this.world.isUp(name));
  }

  at(name: string): Manager {
    return this.#managers.get(name) as Manager;
  }

  async start(...names: readonly string[]): Promise<void> {
    for (const name of names) await this.world.settle(this.launch(name));
  }

  /** Starts a node, and lets no time pass. */
  launch(name: string): Promise<unknown> {
    this.world.restart(name);
    return this.at(name).start();
  }

  async stop(name: string): Promise<void> {
    await this.world.settle(this.at(name).stop());
    this.world.crash(name);
  }

  isolate(...names: readonly string[]): void {
    this.world.partition([names, this.names.filter((name) => !names.includes(name))]);
  }

  /** The voters of a database's Raft group, the leader first. It needs a healthy cluster. */
  async hostsOf(database: string): Promise<readonly [string, string, string]> {
    const status = await this.world.settle(this.at(this.running[0] as string).status());
    const shard = status.shards?.find(({ name }) => name === database);
    const { leaderId } = shard ?? status;
    const hosts = (shard?.hosts ?? status.nodes.filter(({ votes }) => votes)).map(({ id }) => id);
    return hosts.toSorted((a, b) => Number(b === leaderId) - Number(a === leaderId)) as [
      string,
      string,
      string,
    ];
  }

  /** Writes to each database once a second, through the nodes in turn. @param hot gets 60 reads a second. */
  async work(ms: number, hot?: string): Promise<void> {
    const { world } = this;
    for (const endMs = world.nowMs + ms; world.nowMs < endMs; await world.pass(1000)) {
      const { running } = this;
      const manager = this.at(running[this.#rounds++ % running.length] as string);
      const sentMs = world.nowMs;
      for (const [database, group] of Object.entries(this.databases)) {
        manager.query('ADD writes 1', { group, timeoutMs: 3000 }).then(
          () => this.writes.push({ database, sentMs, acknowledgedMs: world.nowMs }),
          () => undefined,
        );
        for (let read = 0; read < (database === hot ? 60 : 0); read++)
          manager.query('COUNT', { group, consistency: 'stale' }).catch(() => undefined);
      }
    }
  }

  /** What `cluster trace` collects: a killed process leaves no trace. */
  traces(): readonly (readonly TraceRecord[])[] {
    return this.running.map((name) => [...(this.#rings.get(name)?.dump(traceHeader()) ?? [])]);
  }

  #boot(given: SimulatedPorts): object {
    const { name } = given;
    const { world } = this;
    const ring = new RingRecorder(4096, 2 ** 24, 1024);
    const tracer = new Tracer({ sink: ring, sharedMs: () => originMs + world.nowMs });
    const logger = recordingLogger(given.logger, tracer, given.clock, name);
    const { kind, openMs } = this;
    const open = (dir: string): StoredKvDatabase => {
      const database = new StoredKvDatabase(world.diskOf(name), dir);
      const { stateMachine } = database;
      const restore: typeof stateMachine.restore = (...args) =>
        void given.clock.setTimer(openMs, () => stateMachine.restore?.(...args));
      return openMs === 0
        ? database
        : Object.assign(database, { stateMachine: { ...stateMachine, restore } });
    };
    const config = {
      raft: {
        heartbeatMs: 200,
        electionTimeoutMinMs: this.electionTimeoutMs,
        electionTimeoutMaxMs: 1.6 * this.electionTimeoutMs,
      },
      voters: { expect: voters.length },
      join: voters.map((one) => `${world.addressOf(one)}:7946`),
      ...(!voters.includes(name) && { bootstrap: 'never' as const }),
    };
    const replicas = kind === 'placed shards' ? (3 as const) : ('all' as const);
    const shards = { count: 2, replicas, open: ({ dir }: { readonly dir: string }) => open(dir) };
    this.#managers.set(
      name,
      simulatedManager(
        { ...given, tracer, logger },
        { config, database: open('main'), ...(kind !== 'no shards' && { shards }) },
      ),
    );
    this.#rings.set(name, ring);
    return {};
  }
}
