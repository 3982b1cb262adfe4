/**
 * The ageing test: two nodes and a client run for the whole time, while everything around them is replaced.
 *
 * In each round a new node takes the place of the third voter, a new client connects, and all of them use every feature under new names.
 * Between rounds all processes are suspended for days, which costs no events. So every retention time passes many times.
 */
import { existsSync, mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Address, Clock } from '@cluster/core';
import { Records } from '@cluster/leases/support';
import { ClusterClient } from '@cluster/manager/node';
import { type NodePorts, World } from '@cluster/sim';
import { EventLoop } from '../cluster/event-loop.ts';
import { ambient, type NetworkFacility } from '../cluster/host/ambient.ts';
import { NodeProcess } from '../cluster/node-process.ts';
import { Process } from '../cluster/process.ts';
import { takeCensus } from './heap-census.ts';
import { scaledSettings } from './limits.ts';
import { createTables, openSession, shard, useAsClient, useAsNode } from './workload.ts';

/** The size of each store, table and metric, by name. */
export type Sizes = ReadonlyMap<string, number>;

const suspendedMs = 2.5 * 86_400_000;
const permanentNodes = ['n1', 'n2'];
const fewHeartbeats = { heartbeatMs: 200, electionTimeoutMinMs: 1000, electionTimeoutMaxMs: 2000 };
const clients = { '*': { changes: true, sessions: true } };
const simulator = [
  'World',
  'Kernel',
  'Host',
  'Fabric',
  'SimulatedDisk',
  'Inode',
  'NodeProcess',
  'MainDescriptor',
  'Service',
  'Ageing',
];

/** Keeps the pending timers of a process, so that the census finds them. */
class Timers implements Clock {
  readonly nowMs: () => number;
  readonly #clock: Clock;
  readonly #pending = new Set<() => void>();

  constructor(clock: Clock) {
    this.#clock = clock;
    this.nowMs = () => clock.nowMs();
  }

  readonly setTimer: Clock['setTimer'] = (delayMs, callback) => {
    const fire = (): void => (this.#pending.delete(fire), callback());
    const timer = this.#clock.setTimer(delayMs, fire);
    this.#pending.add(fire);
    return { cancel: () => (this.#pending.delete(fire), timer.cancel()) };
  };
}

class Service extends Process<ClusterClient> {
  readonly network: NetworkFacility;

  constructor(world: World, ports: NodePorts, resolve: NetworkFacility['resolve']) {
    super(world, ports);
    this.network = { streams: ports.streams, resolve };
    const tls = { ca: '', cert: ports.name, key: '' };
    const connect = async (): Promise<void> => {
      this.started = await ClusterClient.connect({ clusterName: 'cluster', tls, nodes: 'db.invalid:7947' });
    };
    this.clock.setTimer(0, () => void connect());
  }
}

/** The census starts from the instance of this class. */
class Specimen {
  readonly processes: readonly object[];

  constructor(processes: readonly Process<object>[]) {
    this.processes = processes.flatMap(({ api, clock }) => [api, clock]);
  }
}

class Ageing {
  readonly world = new World({ seed: 1 });
  readonly loop = new EventLoop(this.world);
  readonly nodes = new Map<string, NodeProcess>();
  readonly services = new Map<string, Service>();
  /** The replica of the control store on each permanent node. */
  readonly records = new Map<string, Records>();
  specimen: Specimen | null = null;
  readonly #root = mkdtempSync(join(existsSync('/dev/shm') ? '/dev/shm' : tmpdir(), 'cluster-ageing-'));
  #calls = 0;

  /** The process whose code is running. */
  get running(): NodeProcess | Service | undefined {
    const name = this.world.activeNode ?? '';
    return this.nodes.get(name) ?? this.services.get(name);
  }

  noteRecords(records: Records): void {
    const name = this.world.activeNode ?? '';
    if (permanentNodes.includes(name)) this.records.set(name, records);
  }

  async run(measuredAfter: readonly number[]): Promise<readonly Sizes[]> {
    const measured: Sizes[] = [];
    const scenario = async (): Promise<void> => {
      await this.#form();
      for (let round = 1; round <= Math.max(...measuredAfter); round++) {
        await this.#round(round);
        if (measuredAfter.includes(round)) measured.push(await this.#measure());
      }
    };
    await this.loop.run(scenario());
    return measured;
  }

  async #form(): Promise<void> {
    for (const name of [...permanentNodes, 'node-0']) this.world.spawn(name, this.#bootNode, { down: true });
    for (const name of this.world.nodes) this.world.restart(name);
    await this.#retry(this.#node('n1'), createTables);
    this.#connect('web');
  }

  /** Odd rounds end their processes gracefully, and even ones kill them. */
  async #round(number: number): Promise<void> {
    const { nodes, services, world } = this;
    const [old, name, isGraceful] = [`node-${number - 1}`, `node-${number}`, number % 2 === 1];
    world.spawn(name, this.#bootNode);
    await this.#retry(this.#node(name), (manager) => manager.locks.acquire(`never-released-${name}`));
    if (isGraceful) await this.#node(old).call((manager) => manager.leave(), 90_000);
    this.#kill(old);
    await this.#untilStable(name);
    const service = this.#connect(`client-${number}`);
    for (const process of nodes.values()) await this.#retry(process, useAsNode);
    for (const process of services.values()) await this.#retry(process, useAsClient);
    if (isGraceful) await service.call((client) => client.stop());
    this.#kill(service.name);
    await this.#retry(this.#node('n1'), (manager) => manager.backup('backup'));
    const running = [...nodes.keys(), ...services.keys()];
    for (const one of running) world.pause(one);
    await this.#pass(suspendedMs);
    for (const one of running) world.resume(one);
    await this.#untilStable(name);
  }

  async #measure(): Promise<Sizes> {
    // Lets the periodic sweeps run.
    await this.#pass(125_000);
    const sizes = new Map<string, number>();
    const note = (name: string, size: number): void =>
      void sizes.set(name, Math.max(size, sizes.get(name) ?? 0));
    const noteEach = (names: readonly string[]): void => {
      for (const name of new Set(names)) note(name, names.filter((one) => one === name).length);
    };
    const permanent = [
      ...permanentNodes.map((name) => this.#node(name)),
      this.services.get('web') as Service,
    ];
    this.specimen ??= new Specimen(permanent);
    for (const process of permanent) {
      const metrics = await process.call((api) => api.prometheus());
      if (!metrics.ok) throw new Error(metrics.error);
      noteEach(Array.from(metrics.value.matchAll(/^\w+/gm), ([family]) => `series of ${family}`));
    }
    for (const name of permanentNodes) {
      const { entries } = (this.records.get(name) as Records).image();
      noteEach(entries.map(({ key }) => `control store ${key.replace(/\/.*/, '/')}`));
      const { names } = this.world.diskOf(name);
      note('files in the data directory', names.files().length);
      const fileBytes = [...names.inodes()].reduce((sum, { current }) => sum + current.length, 0);
      note('KiB in the data directory', Math.ceil(fileBytes / 1024));
      const directory = join(this.#root, name);
      const files = readdirSync(directory, { recursive: true, encoding: 'utf8' });
      note('files of the databases', files.length);
      for (const file of files.filter((path) => path.endsWith('.db')))
        note('KiB in a database file', statSync(join(directory, file)).size / 1024);
    }
    const census = await this.loop.freeze(() => takeCensus({ root: 'Specimen', outside: simulator }));
    return new Map([...sizes, ...census.entries, ['KiB of memory', Math.ceil(census.bytes / 1024)]]);
  }

  dispose(): void {
    for (const process of this.nodes.values()) process.dispose();
    rmSync(this.#root, { recursive: true, force: true });
  }

  readonly #bootNode = (ports: NodePorts): object => {
    const { name } = ports;
    const seeds = permanentNodes.map((seed) => `${this.world.addressOf(seed)}:7946`);
    const process = new NodeProcess(this.world, withTimers(ports), {
      config: {
        voters: { expect: 3, replaceAfterMs: 3000 },
        join: seeds,
        clients,
        ...scaledSettings,
        raft: { ...scaledSettings.raft, ...fewHeartbeats },
      },
      seeds: [],
      databases: [{ group: 0, name: 'main' }, shard],
      directory: join(this.#root, name),
      log: () => undefined,
      writeBackup: async (_path, chunks) => {
        for await (const chunk of chunks) this.world.counters.add('backupBytes', chunk.length);
      },
      onServing: ({ api }) => api.sessions.serve(openSession),
      onExit: (error) => this.world.fail('no node fails', `${name}: ${error}`),
    });
    this.nodes.set(name, process);
    return {};
  };

  #node(name: string): NodeProcess {
    return this.nodes.get(name) as NodeProcess;
  }

  #connect(name: string): Service {
    const { nodes, services, world } = this;
    const resolve = (): ReadonlyMap<string, Address> =>
      new Map([...nodes.keys()].map((node) => [node, { host: world.addressOf(node), port: 7947 }]));
    world.spawn(name, (ports) => (services.set(name, new Service(world, withTimers(ports), resolve)), {}));
    return services.get(name) as Service;
  }

  #kill(name: string): void {
    this.world.crash(name);
    this.nodes.get(name)?.dispose();
    this.nodes.delete(name);
    this.services.delete(name);
    this.world.diskOf(name).wipe();
    rmSync(join(this.#root, name), { recursive: true, force: true });
  }

  #untilStable(newest: string): Promise<void> {
    return this.#retry(this.#node('n1'), (manager) => {
      const { voters } = manager.leadership.status();
      if (voters.join() !== [...permanentNodes, newest].join() || manager.survives().nodes < 1)
        throw new Error(`the voters are ${voters.join()}`);
    });
  }

  /** @param work gets a new name at each attempt. */
  async #retry<Api>(process: Process<Api>, work: (api: Api, name: string) => unknown): Promise<void> {
    for (const endMs = this.world.nowMs + 120_000; ; await this.#pass(500)) {
      const result = await process.call((api) => work(api, `name-${++this.#calls}`), 60_000);
      if (result.ok) return;
      if (this.world.nowMs > endMs) throw new Error(`${process.name}: ${result.error}`);
    }
  }

  #pass(durationMs: number): Promise<void> {
    return new Promise((resolve) => void this.world.after(durationMs, resolve));
  }
}

const withTimers = (ports: NodePorts): NodePorts => ({ ...ports, clock: new Timers(ports.clock) });

/** Runs the cluster, and measures it after each of these numbers of rounds. Runs of one bundle must not overlap. */
export async function age(measuredAfter: readonly number[]): Promise<readonly Sizes[]> {
  const ageing = new Ageing();
  const idle = ambient.host();
  ambient.host = () => ageing.running ?? idle;
  // The manager does not expose its replica of the control store.
  // oxlint-disable-next-line typescript/unbound-method
  const { commit } = Records.prototype;
  Records.prototype.commit = function (...args) {
    ageing.noteRecords(this);
    return commit.apply(this, args);
  };
  try {
    return await ageing.run(measuredAfter);
  } finally {
    Records.prototype.commit = commit;
    ambient.host = () => idle;
    ageing.dispose();
  }
}
