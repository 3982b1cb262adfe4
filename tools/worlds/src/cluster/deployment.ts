/** The machines of one run, and what its clients, operator and checks share. */
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ManagerConfigInput } from '@cluster/manager';
import type { World } from '@cluster/sim';
import { EventLoop } from './event-loop.ts';
import { type Host, idleHost } from './host/ambient.ts';
import { invariants } from './invariants.ts';
import { Machine } from './machine.ts';
import type { Form, Mix } from './mix.ts';
import type { DatabaseName, NodeProcess, ProcessOptions } from './node-process.ts';

const datacenterNames = ['north', 'south', 'west'];
const agedRaft = {
  snapshotEntries: 20,
  logTailEntries: 4,
  snapshotPieceBytes: 8192,
  snapshotBytesPerSecondMax: 16_384,
};
const timingsFor = (heartbeatMs: number): object => ({
  heartbeatMs,
  electionTimeoutMinMs: 5 * heartbeatMs,
  electionTimeoutMaxMs: 10 * heartbeatMs,
});

export class Deployment {
  readonly world: World;
  readonly mix: Mix;
  readonly loop: EventLoop;
  readonly databases: readonly DatabaseName[];
  readonly machines = new Map<string, Machine>();
  readonly timeline: string[] = [];
  /** The finished backups, by their paths. */
  readonly backupFiles = new Map<string, readonly Uint8Array[]>();
  /** A recovery from quorum loss changes it. */
  form: Form;
  isFormed = false;
  /** Since when nothing has happened that the guides do not call safe; null during such a disturbance. */
  calmSinceMs: number | null = null;
  /** Whether something has happened that a node rightly logs as an error. */
  expectsErrors = false;
  onServing: (process: NodeProcess) => void = () => undefined;
  readonly #root = mkdtempSync(join(existsSync('/dev/shm') ? '/dev/shm' : tmpdir(), 'cluster-sim-'));
  readonly #console = idleHost();
  #directories = 0;

  constructor(world: World, mix: Mix) {
    this.world = world;
    this.mix = mix;
    this.form = mix.form;
    this.loop = new EventLoop(world);
    const shards = Array.from({ length: mix.shards }, (_, at) => ({ group: 3 + at, name: `shard${3 + at}` }));
    this.databases = [{ group: 0, name: 'main' }, ...shards];
  }

  /** The host of the code that is running. */
  get host(): Host {
    const name = this.loop.isFrozen ? null : this.world.activeNode;
    return this.machines.get(name ?? '')?.process ?? this.#console;
  }

  /** The machines of the cluster that are meant to run, oldest first. */
  get members(): readonly Machine[] {
    return [...this.machines.values()].filter(({ isEnabled, isStranger }) => isEnabled && !isStranger);
  }

  get hasAutopilot(): boolean {
    return this.form === 'expect' || this.form === 'alone';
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
      processOptions: (one) => this.#processOptions(one),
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
    for (const connection of this.#console.connections) connection.dispose();
    rmSync(this.#root, { recursive: true, force: true });
  }

  #processOptions(machine: Machine): Omit<ProcessOptions, 'onExit'> {
    const { hasQuorum, hasRelays, heartbeatMs, isAged, sealsBootstrap, spareMs } = this.mix;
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
        relay: hasRelays,
        spareMs,
        raft: { ...(isAged && agedRaft), ...(heartbeatMs !== 50 && timingsFor(heartbeatMs)) },
      },
      seeds: joinsByCall ? seeds.filter((seed) => seed !== machine.address) : [],
      databases: this.databases,
      directory: this.newDirectory(),
      log: (level, message) => {
        this.note(`  ${machine.name} ${level}: ${message}`);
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
