/** The machines of one run, and what its workload, operator and checks share. */
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Address, Prng } from '@cluster/core';
import type { ManagerConfigInput } from '@cluster/manager';
import type { World } from '@cluster/sim';
import { clientName, ClientProcess } from '../cluster/client-process.ts';
import { EventLoop } from '../cluster/event-loop.ts';
import type { Host as Ambient } from '../cluster/host/ambient.ts';
import { pick } from '../cluster/mix.ts';
import { Shell } from '../cluster/shell.ts';
import { Host, type Site } from './host.ts';
import { invariants } from './invariants.ts';
import { type Mix, timingsOf } from './mix.ts';
import { Observer } from './observer.ts';

export const leaveQuorumWaitMs = 60_000;

export class Fleet implements Site {
  readonly world: World;
  readonly mix: Mix;
  readonly prng: Prng;
  readonly loop: EventLoop;
  readonly shell: Shell;
  readonly observer: Observer = new Observer(this);
  readonly machines = new Map<string, Host>();
  readonly backupFiles = new Map<string, readonly Uint8Array[]>();
  readonly timeline: string[] = [];
  /** The Raft groups of the shards. */
  readonly groups: readonly number[];
  /** The hosts that have a reason to refuse their start. */
  readonly mayExit = new Set<Host>();
  replicas: Mix['replicas'];
  client: ClientProcess | null = null;
  isFormed = false;
  /** Since when there has been no fault; Infinity during one. */
  calmSinceMs = Infinity;
  #root: string | null = null;
  #paths = 0;

  constructor(world: World, mix: Mix) {
    this.world = world;
    this.mix = mix;
    this.prng = world.prng.fork('operator');
    this.replicas = mix.replicas;
    this.groups = Array.from({ length: mix.shards }, (_, at) => 3 + at);
    this.loop = new EventLoop(world);
    this.shell = new Shell(this);
  }

  /** The process of the code that is running. */
  get host(): Ambient {
    const name = this.loop.isFrozen ? null : this.world.activeNode;
    return name === null ? this.shell : (this.machines.get(name)?.process ?? this.client ?? this.shell);
  }

  /** The machines that are meant to run, oldest first. */
  get nodes(): Host[] {
    return [...this.machines.values()].filter(({ isEnabled }) => isEnabled);
  }

  get hosts(): Host[] {
    return this.nodes.filter(({ isGateway }) => !isGateway);
  }

  anyHost(): Host {
    return pick(this.prng, this.hosts);
  }

  /** The running hosts that vote in a group. */
  votersOf(group: number): Host[] {
    const voters = this.observer.votersOf(group);
    return this.hosts.filter(({ name }) => voters.includes(name));
  }

  /** Adds a machine, which is not started yet. */
  add(isGateway = false): Host {
    const host = new Host(this, `${isGateway ? 'g' : 'n'}${this.machines.size + 1}`, isGateway);
    this.machines.set(host.name, host);
    return host;
  }

  connectClient(): void {
    const { world } = this;
    const resolve = (): ReadonlyMap<string, Address> =>
      new Map(this.nodes.map(({ name }) => [name, { host: world.addressOf(name), port: 7947 }]));
    world.spawn('client', (ports) => {
      this.client = new ClientProcess(world, ports, resolve);
      return {};
    });
  }

  configOf({ isGateway, name }: Host): ManagerConfigInput {
    const { racks, replaceAfterMs, voters } = this.mix;
    // No host has a gateway as its seed, so one that starts first needs those that are still down.
    const seeds = isGateway ? [...this.machines.values()].filter((one) => !one.isGateway) : this.hosts;
    return {
      ...timingsOf(this.mix),
      ...(this.isFormed && { bootstrap: 'never' }),
      voters: isGateway ? this.observer.votersOf(0) : { expect: voters, replaceAfterMs },
      join: seeds.map((host) => `${this.world.addressOf(host.name)}:7946`),
      rack: `rack${Number(name.slice(1)) % racks}`,
      clients: { [clientName]: {} },
      leaveQuorumWaitMs,
    };
  }

  onFileRemoved({ name }: Host, path: string): void {
    const group = /^shard-(\d+)\/lists$/.exec(path)?.[1];
    if (group !== undefined) this.observer.deletes('filesRemoved', name, Number(group));
  }

  onExit(host: Host, error: string): void {
    const { world } = this;
    this.did('exit', `${host.name}: ${error}`);
    if (!this.mayExit.has(host) && !error.includes('DISK_FULL') && !host.disk.full)
      world.fail(invariants.noFailure, `${host.name}: ${error}`);
    world.after(0, () => world.stop(host.name));
    world.after(2000, () => world.restart(host.name));
  }

  async storeBackup(path: string, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const file: Uint8Array[] = [];
    for await (const chunk of chunks) file.push(new Uint8Array(chunk));
    this.backupFiles.set(path, file);
  }

  /** A new path in the real file system, for the offline commands. */
  newPath(): string {
    this.#root ??= mkdtempSync(join(existsSync('/dev/shm') ? '/dev/shm' : tmpdir(), 'cluster-sim-'));
    return join(this.#root, String(++this.#paths));
  }

  note(line: string): void {
    const text = this.#root === null ? line : line.replaceAll(this.#root, '');
    this.timeline.push(`${(this.world.nowMs / 1000).toFixed(3).padStart(8)}  ${text}`);
  }

  /** Records an action in the timeline and in the coverage counters. */
  did(action: string, detail = ''): void {
    this.note(`${action} ${detail}`);
    this.world.counters.add(action);
  }

  /** Records an action after which calls may fail. */
  disturb(action: string, detail = ''): void {
    this.calmSinceMs = Infinity;
    this.did(action, detail);
  }

  /** Repeats an attempt until it reports no problem. The run fails if that takes too long. */
  async expect(
    invariant: string,
    attempt: () => Promise<string | null> | string | null,
    timeoutMs = 120_000,
  ): Promise<void> {
    const { world } = this;
    for (const beganMs = world.nowMs; ;) {
      const problem = await attempt();
      if (problem === null) return;
      if (world.nowMs - beganMs > timeoutMs) return this.fail(invariant, problem);
      await world.wait(Math.min(2000, 200 + (world.nowMs - beganMs) / 8));
    }
  }

  /** Ends the run here. */
  fail(invariant: string, detail: string): Promise<never> {
    this.world.fail(invariant, detail);
    return new Promise(() => undefined);
  }

  dispose(): void {
    if (this.#root !== null) rmSync(this.#root, { recursive: true, force: true });
  }
}
