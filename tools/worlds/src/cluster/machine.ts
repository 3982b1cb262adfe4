/** A machine of the simulated world: its disk, the settings of its node, and a supervisor that restarts a failed process. */
import { rmSync } from 'node:fs';
import type { ManagerConfigInput } from '@cluster/manager';
import type { NodePorts, World } from '@cluster/sim';
import { copyDatabases, NodeProcess, type ProcessOptions } from './node-process.ts';
import type { Result } from './result.ts';

const restartDelayMs = 2000;

export interface MachineOptions {
  readonly name: string;
  /** It does not belong to the cluster that the clients use. */
  readonly isStranger: boolean;
  readonly settings: ManagerConfigInput;
  readonly processOptions: (machine: Machine) => Omit<ProcessOptions, 'onExit'>;
}

export const namesOf = (machines: readonly Machine[]): string[] => machines.map(({ name }) => name);

export class Machine {
  readonly name: string;
  readonly isStranger: boolean;
  /** The settings of the next process. */
  settings: ManagerConfigInput;
  /** Whether the supervisor keeps a process running. */
  isEnabled = false;
  /** Since when the operator keeps it stopped. */
  stoppedAtMs = Infinity;
  /** Its log output has shown it as a member, so its disk has a Raft log even if it is a spare now. */
  hasRaftLog = false;
  /** When it last gave up a cluster of its own, which was empty. */
  discardedLogAtMs = -Infinity;
  /** The latest process, which may have ended. */
  process: NodeProcess | null = null;
  /** Why the latest process has exited by itself. */
  exitError: string | null = null;
  /** Changes the files of the databases before the next process opens them. */
  beforeStart: ((directory: string) => void) | null = null;
  readonly #world: World;
  readonly #options: MachineOptions;

  constructor(world: World, options: MachineOptions) {
    this.#world = world;
    this.#options = options;
    this.name = options.name;
    this.isStranger = options.isStranger;
    this.settings = options.settings;
    const boot = (ports: NodePorts): object => {
      if (this.process !== null) this.process.isSuperseded = true;
      if (this.isEnabled) this.#boot(ports);
      return {};
    };
    world.spawn(this.name, boot, { down: true });
  }

  get address(): string {
    return `${this.#world.addressOf(this.name)}:7946`;
  }

  get disk(): ReturnType<World['diskOf']> {
    return this.#world.diskOf(this.name);
  }

  /** The real directory of its databases. It is lost together with the simulated disk. */
  get databaseDirectory(): string | undefined {
    return this.disk.database as string | undefined;
  }

  start(): void {
    if (this.isEnabled) return;
    this.isEnabled = true;
    this.stoppedAtMs = Infinity;
    this.#world.stop(this.name);
    this.#world.restart(this.name);
  }

  /** SIGKILL, or with `isPowerCut` the loss of what was not synced. The process is not restarted. */
  kill(isPowerCut = false): void {
    this.isEnabled = false;
    this.stoppedAtMs = Math.min(this.stoppedAtMs, this.#world.nowMs);
    this.#world.crash(this.name, { keepsMemory: !isPowerCut });
  }

  /** SIGTERM, and SIGKILL after a grace period. */
  async shutDown(leaves = true): Promise<void> {
    const { process } = this;
    this.isEnabled = false;
    if (process !== null) process.isStopping = true;
    await this.call(async (manager) => {
      if (leaves) await manager.leave().catch(() => undefined);
      await manager.stop();
    }, 90_000);
    process?.checkTimers();
    this.stoppedAtMs = Math.min(this.stoppedAtMs, this.#world.nowMs);
    this.#world.stop(this.name);
  }

  /** Replaces the disk. The guides then call for `bootstrap: 'never'`. */
  wipe(): void {
    this.kill();
    this.hasRaftLog = false;
    this.disk.wipe();
    this.settings = { ...this.settings, bootstrap: 'never' };
  }

  /** Copies the data directory, as a snapshot of its volume does. @param directory takes its databases. */
  copyDisk(directory: string): { putBack(at?: Machine): void } {
    const names = this.disk.names.copy();
    copyDatabases(this.databaseDirectory ?? '', directory);
    return { putBack: (at = this) => this.#world.diskOf(at.name).restore({ names, database: directory }) };
  }

  /** `rm -r` in the data directory of a stopped node. */
  removeDirectory(path: string): void {
    const { names } = this.disk;
    if (names.get(path) === 'directory')
      for (const name of names.list(path)) this.removeDirectory(`${path}/${name}`);
    names.force(path, null);
  }

  readonly call: NodeProcess['call'] = (work, timeoutMs) =>
    this.process?.call(work, timeoutMs) ?? Promise.resolve(this.#notStarted());

  #notStarted(): Result<never> {
    return { ok: false, error: `${this.name} has not started` };
  }

  /** Each process gets a copy of the files, because the connections of a crashed one still hold locks on the originals. */
  #boot(ports: NodePorts): void {
    const options = this.#options.processOptions(this);
    const previous = this.process;
    if (this.databaseDirectory !== undefined) copyDatabases(this.databaseDirectory, options.directory);
    previous?.dispose();
    if (previous !== null) rmSync(previous.options.directory, { recursive: true, force: true });
    this.disk.database = options.directory;
    this.beforeStart?.(options.directory);
    this.beforeStart = null;
    const onServing = (serving: NodeProcess): void => {
      this.exitError = null;
      options.onServing(serving);
    };
    const process: NodeProcess = new NodeProcess(this.#world, ports, {
      ...options,
      onServing,
      onExit: (error) => void this.#world.after(0, () => this.#exited(process, error)),
    });
    this.process = process;
  }

  #exited(process: NodeProcess, error: string): void {
    if (!process.isAlive || process.isStopping) return;
    process.checkTimers();
    this.exitError = error;
    process.options.log('error', `the process exits: ${error}`);
    this.#world.stop(this.name);
    this.#world.after(restartDelayMs, () => this.#world.restart(this.name));
  }
}
