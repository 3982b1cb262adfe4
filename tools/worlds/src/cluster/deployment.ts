/** The machines of one run, and what its clients, operator and checks share. */
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Address, Prng } from '@cluster/core';
import { priorities, type Priority } from '@cluster/core/support';
import type { ManagerConfigInput } from '@cluster/manager';
import type { World } from '@cluster/sim';
import { clientName, ClientProcess } from './client-process.ts';
import { EventLoop } from './event-loop.ts';
import type { Host } from './host/ambient.ts';
import { invariants } from './invariants.ts';
import { Machine } from './machine.ts';
import { coordinatedWorkloads, type Form, type Mix, type Workload } from './mix.ts';
import { type DatabaseName, type NodeProcess, type ProcessOptions, shardName } from './node-process.ts';
import { Shell } from './shell.ts';

const datacenterNames = ['north', 'south', 'west'];
const agedRaft = {
  snapshotEntries: 20,
  logTailEntries: 4,
  wal: { cacheBytes: 512 },
  snapshotChunkBytes: 8192,
  snapshotBytesPerSecondMax: 16_384,
};
const timingsFor = (heartbeatMs: number): object => ({
  heartbeatMs,
  electionTimeoutMinMs: 5 * heartbeatMs,
  electionTimeoutMaxMs: 10 * heartbeatMs,
});

/** `maxPendingQueries` of a seed that sheds queries. */
export const pendingMax = 16;

export class Deployment {
  readonly world: World;
  readonly mix: Mix;
  readonly loop: EventLoop;
  readonly shell: Shell;
  /** The databases of each process that starts from now on, the main one first. */
  readonly configuredDatabases: DatabaseName[] = [{ group: 0, name: 'main' }];
  /** The databases that the clients use. */
  databases: readonly DatabaseName[];
  #priorities: Prng | undefined;
  /** `configured`: new processes have a control store, but the clients do not rely on it yet. */
  coordination: 'off' | 'configured' | 'used';
  /** The processes outside the cluster. */
  readonly services = new Map<string, ClientProcess>();
  readonly machines = new Map<string, Machine>();
  readonly timeline: string[] = [];
  /** How often a leader has staged a spare. */
  promotions = 0;
  /** The finished backups, by their paths. */
  readonly backupFiles = new Map<string, readonly Uint8Array[]>();
  /** A recovery from quorum loss changes it. */
  form: Form;
  /** The setting of each process that starts from now on. */
  replicas: Mix['replicas'];
  isFormed = false;
  /** Since when nothing has happened that the guides do not call safe; null during such a disturbance. */
  calmSinceMs: number | null = null;
  /** The total time for which the slow snapshots of backups hold the write locks. */
  backupPausesMs = 0;
  /** Whether something has happened that a node rightly logs as an error. */
  expectsErrors = false;
  onServing: (process: NodeProcess) => void = () => undefined;
  readonly #root = mkdtempSync(join(existsSync('/dev/shm') ? '/dev/shm' : tmpdir(), 'cluster-sim-'));
  #directories = 0;

  constructor(world: World, mix: Mix) {
    this.world = world;
    this.mix = mix;
    this.form = mix.form;
    this.replicas = mix.replicas;
    this.loop = new EventLoop(world);
    this.shell = new Shell(this);
    for (let shard = 0; shard < mix.shards; shard++) this.configureShard();
    this.databases = [...this.configuredDatabases];
    this.coordination = mix.startsCoordinated ? 'used' : 'off';
  }

  /** The host of the code that is running. */
  get host(): Host {
    const name = this.loop.isFrozen ? null : this.world.activeNode;
    return this.machines.get(name ?? '')?.process ?? this.services.get(name ?? '') ?? this.shell;
  }

  /** The machines of the cluster that are meant to run, oldest first. */
  get members(): readonly Machine[] {
    return [...this.machines.values()].filter(({ isEnabled, isStranger }) => isEnabled && !isStranger);
  }

  get runningServices(): readonly ClientProcess[] {
    return [...this.services.values()].filter(({ isStopping }) => !isStopping);
  }

  get hasAutopilot(): boolean {
    return this.form === 'expect' || this.form === 'alone';
  }

  /** The workloads of the seed that the cluster supports now. */
  get workloads(): readonly Workload[] {
    return this.mix.workloads.filter(
      (name) => this.coordination === 'used' || !coordinatedWorkloads.includes(name),
    );
  }

  configureShard(): DatabaseName {
    const group = 2 + this.configuredDatabases.length;
    const shard = { group, name: this.replicas === null ? `shard${group}` : shardName(group) };
    this.configuredDatabases.push(shard);
    return shard;
  }

  addService(): ClientProcess {
    const { services, world } = this;
    const name = `c${services.size + 1}`;
    const resolve = (): ReadonlyMap<string, Address> =>
      new Map(
        this.members.map((member) => [member.name, { host: world.addressOf(member.name), port: 7947 }]),
      );
    world.spawn(name, (ports) => {
      services.set(name, new ClientProcess(world, ports, resolve));
      return {};
    });
    return services.get(name) as ClientProcess;
  }

  note(line: string): void {
    this.timeline.push(
      `${(this.world.nowMs / 1000).toFixed(3).padStart(8)}  ${line.replaceAll(this.#root, '')}`,
    );
  }

  disturb(): void {
    this.calmSinceMs = null;
  }

  wasCalmSince(atMs: number): boolean {
    return this.calmSinceMs !== null && this.calmSinceMs <= atMs;
  }

  newDirectory(): string {
    return join(this.#root, String(++this.#directories).padStart(4, '0'));
  }

  /** Adds a machine, which is not started yet. */
  add(settings: ManagerConfigInput, isStranger = false): Machine {
    const { datacenters } = this.mix;
    const { size } = this.machines;
    const name = `${isStranger ? 's' : 'n'}${size + 1}`;
    const datacenter = datacenters === 0 ? '' : (datacenterNames[size % datacenters] as string);
    const machine = new Machine(this.world, {
      name,
      isStranger,
      settings: { datacenter, ...settings },
      processOptions: (one) => this.processOptions(one),
    });
    this.machines.set(name, machine);
    return machine;
  }

  /** The `join` list for these machines. */
  seedsAmong(machines: readonly Machine[]): string[] {
    return machines.slice(0, this.mix.seeds).map(({ address }) => address);
  }

  /** Ends the run here. */
  fail(invariant: string, detail: string): Promise<never> {
    this.world.fail(invariant, detail.replaceAll(this.#root, ''));
    return new Promise(() => undefined);
  }

  dispose(): void {
    for (const { process } of this.machines.values()) process?.dispose();
    rmSync(this.#root, { recursive: true, force: true });
  }

  /** The option for the next query of a client. */
  nextPriority(): { readonly priority?: Priority } {
    if (this.mix.priorities === undefined) return {};
    this.#priorities ??= Prng.fromSeed(this.world.seed, 'query priorities');
    return { priority: this.#priorities.pick(priorities) as Priority };
  }

  protected processOptions(machine: Machine): Omit<ProcessOptions, 'onExit'> {
    const { hasQuorum, hasRelays, heartbeatMs, isAged, sealsBootstrap, leaveQuorumWaitMs } = this.mix;
    const { join: seeds = [], ...settings } = machine.settings;
    const isSealed = this.isFormed && sealsBootstrap && !machine.isStranger;
    const joinsByCall = settings.bootstrap === 'alone' && !isSealed;
    this.note(`${machine.name} starts with ${JSON.stringify(machine.settings)}`);
    return {
      config: {
        ...settings,
        ...(isSealed && { bootstrap: 'never' }),
        ...(hasQuorum && this.form === 'listed' && !machine.isStranger && { quorum: {} }),
        join: joinsByCall ? [] : seeds,
        ...(this.coordination === 'off' && { coordination: false }),
        clients: { [clientName]: { changes: true, sessions: true } },
        relay: hasRelays,
        ...(this.mix.priorities === 'shed' && { maxPendingQueries: pendingMax }),
        leaveQuorumWaitMs,
        raft: { ...(isAged && agedRaft), ...(heartbeatMs !== 50 && timingsFor(heartbeatMs)) },
      },
      seeds: joinsByCall ? seeds.filter((seed) => seed !== machine.address) : [],
      databases: this.mix.stateless ? [] : [...this.configuredDatabases],
      directory: this.newDirectory(),
      log: (level, message) => {
        if (message.includes('discarding the empty Raft log')) machine.discardedLogAtMs = this.world.nowMs;
        this.note(`  ${machine.name} ${level}: ${message}`);
        machine.hasRaftLog ||= /"(?:Leader|Roster)Changed"/.test(message);
        if (message.startsWith('promoting a spare')) this.promotions++;
        if (level === 'error' && !this.expectsErrors)
          void this.fail(invariants.noErrors, `${machine.name}: ${message}`);
      },
      writeBackup: async (path, chunks) => {
        const file: Uint8Array[] = [];
        for await (const chunk of chunks) file.push(new Uint8Array(chunk));
        this.backupFiles.set(path, file);
      },
      onServing: (process) => {
        if (!machine.isStranger) this.onServing(process);
      },
    };
  }
}
