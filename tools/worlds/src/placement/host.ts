/** A machine that runs one production manager with counted shards. */
import type { Disk } from '@cluster/core';
import type { ManagerConfigInput } from '@cluster/manager';
import { simulatedManager } from '@cluster/manager/simulated';
import type { NodePorts, World } from '@cluster/sim';
import type { Manager } from '../cluster/node-process.ts';
import { Process } from '../cluster/process.ts';
import { errorText } from '../cluster/result.ts';
import { ListDatabase } from './list-database.ts';
import type { Mix } from './mix.ts';

/** What a host needs of the fleet that owns it. */
export interface Site {
  readonly world: World;
  readonly mix: Mix;
  /** The setting of each process that starts from now on. */
  readonly replicas: Mix['replicas'];
  readonly isFormed: boolean;
  configOf(host: Host): ManagerConfigInput;
  note(line: string): void;
  onFileRemoved(host: Host, path: string): void;
  onExit(host: Host, error: string): void;
  storeBackup(path: string, chunks: AsyncIterable<Uint8Array>): Promise<void>;
}

export const shardName = (group: number): string => (group === 0 ? 'main' : `shard-${group}`);

export class HostProcess extends Process<Manager> {
  /** The latest database of each group. */
  readonly databases = new Map<number, ListDatabase>();
  isServing = false;

  constructor(site: Site, host: Host, ports: NodePorts) {
    super(site.world, ports);
    const exit = (error: unknown): void => this.#exit(site, host, errorText(error));
    this.clock.setTimer(0, () => void this.#run(site, host, ports).catch(exit));
  }

  #exit(site: Site, host: Host, error: string): void {
    if (this.isAlive && !this.isStopping) site.onExit(host, error);
  }

  async #run(site: Site, host: Host, ports: NodePorts): Promise<void> {
    const { mix, replicas, world } = site;
    const open = ({ dir, group }: { readonly dir: string; readonly group: number }): ListDatabase => {
      const database = new ListDatabase({
        world,
        node: host.name,
        group,
        dir,
        prng: this.entropy,
        // `cluster recover` can read only SQLite files as the base of a log.
        flushes: mix.flushes && group !== 0,
      });
      this.databases.set(group, database);
      return database;
    };
    const logger: NodePorts['logger'] = {
      log: (level, message, fields) => {
        if (level !== 'debug')
          site.note(`  ${host.name} ${level}: ${message} ${JSON.stringify(fields ?? {})}`);
        // Bootstrap replaces the Raft logs. As at a start, that does not wait for disk space, and the operator restarts the node.
        if (level === 'error' && message.startsWith('DISK_FULL') && !site.isFormed)
          this.#exit(site, host, message);
      },
    };
    const disk: Disk = {
      ...ports.disk,
      remove: (path, done) => {
        site.onFileRemoved(host, path);
        ports.disk.remove(path, done);
      },
      freeBytes: (done) => done({ ok: true, value: host.disk.full ? 0 : 2 ** 40 }),
    };
    const placement =
      replicas === 'all' || host.isGateway || host.isOld
        ? {}
        : { replicas, replaceAfterMs: mix.replaceAfterMs };
    const manager = simulatedManager(
      { ...ports, disk, logger },
      {
        config: site.configOf(host),
        database: open({ dir: 'main', group: 0 }),
        shards: { count: mix.shards, open, ...placement },
        writeBackup: (path, chunks) => site.storeBackup(path, chunks),
      },
    );
    this.started = manager;
    await manager.start();
    this.isServing = true;
    while (manager.state !== 'failed') await this.sleep(2000);
    throw new Error((await manager.healthCheck()).reasons.join('; '));
  }
}

export class Host {
  readonly name: string;
  /** Its list of `voters` omits it, so it has no Raft log. */
  readonly isGateway: boolean;
  /** Whether it is meant to run. A process that a fault has ended is then restarted. */
  isEnabled = false;
  /** It starts without a number of replicas, so its handshake is that of a release without placement. */
  isOld = false;
  /** The latest process, which may have ended. */
  process: HostProcess | null = null;
  /** When the operator has last stopped it. */
  stoppedAtMs = 0;
  readonly #world: World;

  constructor(site: Site, name: string, isGateway: boolean) {
    this.#world = site.world;
    this.name = name;
    this.isGateway = isGateway;
    const boot = (ports: NodePorts): object => {
      if (this.process !== null) this.process.isSuperseded = true;
      if (this.isEnabled) {
        site.note(`${name} starts`);
        this.process = new HostProcess(site, this, ports);
      }
      return {};
    };
    site.world.spawn(name, boot, { down: true });
  }

  get disk(): ReturnType<World['diskOf']> {
    return this.#world.diskOf(this.name);
  }

  /** Whether its disk has the database or a snapshot of a shard. */
  hasFilesOf(group: number): boolean {
    const prefixes = [`${shardName(group)}/`, `shards/snapshots/${group.toString(16).padStart(8, '0')}-`];
    return this.disk.names.files().some((path) => prefixes.some((prefix) => path.startsWith(prefix)));
  }

  hasSetAside(group: number): boolean {
    return this.disk.names.files().some((path) => path.startsWith(`set-aside/${shardName(group)}.`));
  }

  start(): void {
    if (this.isEnabled) return;
    this.isEnabled = true;
    this.#world.stop(this.name);
    this.#world.restart(this.name);
  }

  /** A power cut. The process is not restarted. */
  kill(): void {
    if (this.isEnabled) this.stoppedAtMs = this.#world.nowMs;
    this.isEnabled = false;
    this.#world.crash(this.name);
  }

  async shutDown(): Promise<void> {
    if (this.process !== null) this.process.isStopping = true;
    await this.call((manager) => manager.stop());
    this.#world.stop(this.name);
    this.kill();
  }

  wipe(): void {
    this.kill();
    this.disk.wipe();
  }

  /** `rm -r` in the data directory of a stopped node. */
  removeDirectory(path: string): void {
    const { names } = this.disk;
    if (names.get(path) === 'directory')
      for (const name of names.list(path)) this.removeDirectory(`${path}/${name}`);
    names.force(path, null);
  }

  readonly call: HostProcess['call'] = async (work, timeoutMs) =>
    (await this.process?.call(work, timeoutMs)) ?? { ok: false, error: `${this.name} has not started` };
}
