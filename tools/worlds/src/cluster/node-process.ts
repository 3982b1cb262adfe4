/** One process of a node: the program that the guides show, with its databases. */
import { cpSync, existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { Disk, DiskFile } from '@cluster/core';
import type { CountedShards, ShardInput } from '@cluster/manager';
import { simulatedManager, type SimulatedOptions } from '@cluster/manager/simulated';
import type { NodePorts, World } from '@cluster/sim';
import { SimulatedPorts, sqliteOn } from '@cluster/sql/internal';
import type { AppliedEntry, Database } from '@cluster/transactions';
import { countingCalls } from './api-coverage.ts';
import { invariants } from './invariants.ts';
import { ListDatabase, type ListDatabaseOptions } from './list-database.ts';
import { Process } from './process.ts';
import { errorText } from './result.ts';
import { TrackedClock } from './tracked-clock.ts';

export type Manager = ReturnType<typeof simulatedManager>;

export interface DatabaseName {
  readonly group: number;
  readonly name: string;
}

export const shardName = (group: number): string => (group === 0 ? 'main' : `shard-${group}`);

/** The one file of a counted shard's database on the simulated disk, where the manager deletes it or sets it aside. */
export const shardFile = (group: number): string => `${shardName(group)}/lists`;

export interface ProcessOptions {
  readonly config: NonNullable<SimulatedOptions['config']>;
  /** For `joinCluster()`, which the program retries until it succeeds. */
  readonly seeds: readonly string[];
  /** The main database first. A node without one has no data directory either. */
  readonly databases: readonly DatabaseName[];
  /** They take the place of all databases but the main one. */
  readonly counted?:
    | (Omit<CountedShards, 'open'> & {
        readonly freeBytes: () => number;
        /** The size that a file seems to have; undefined: its real one. */
        readonly sizeOf: (path: string) => number | undefined;
        readonly onFileRemoved: (path: string) => void;
      })
    | undefined;
  /** Lists take the place of SQLite. */
  readonly lists?: {
    readonly flushes: boolean;
    readonly spaceOf?: (group: number) => ListDatabaseOptions['space'];
  };
  /** Creates the databases, in place of SQLite and lists. */
  readonly open?: (name: DatabaseName) => Database;
  /** Asked before each batch of a shard. False: the batch never completes. */
  readonly survives?: (entries: readonly AppliedEntry[]) => boolean;
  /** Sees each batch before a database applies it. */
  readonly onApply?: (entries: readonly AppliedEntry[]) => void;
  /** How far the manager's wall clock is ahead. */
  readonly clockOffsetMs?: () => number;
  /** A new directory for its databases. */
  readonly directory: string;
  readonly log: (level: string, message: string) => void;
  readonly writeBackup: (path: string, chunks: AsyncIterable<Uint8Array>) => Promise<void>;
  /** The node has started, and has joined its cluster if it calls `joinCluster()`. */
  readonly onServing: (process: NodeProcess) => void;
  /** The node has failed, or did not start. */
  readonly onExit: (error: string) => void;
}

/** Copies the files of databases as a crash leaves them. */
export function copyDatabases(from: string, to: string): void {
  if (existsSync(from)) cpSync(from, to, { recursive: true, filter: (path) => !path.endsWith('-shm') });
}

/** A file that claims this size, and can be read whole. */
const withSize = (file: DiskFile, bytes: number): DiskFile => ({
  ...file,
  size: (done) => done({ ok: true, value: bytes }),
  read: (offset, length, done) =>
    file.size((size) =>
      size.ok ? file.read(offset, Math.min(length, size.value - offset), done) : done(size),
    ),
});

/** A closed connection waits up to a second for the peer's FIN, so that its last frames arrive. `stop()` must not wait for a dead peer. */
const socketLinger = /^in (?:\d{1,3}|1000) ms: \(\) ?=> ?stream\d*\. ?destroy\( ?\)/;

const processes = new WeakMap<Manager, NodeProcess>();

/** The database that a node's program has given to its manager for a Raft group. */
export function databaseOf(manager: Manager, group: number): Database {
  const database = processes.get(manager)?.databases.get(group);
  if (database === undefined) throw new Error(`this node has no database for Raft group ${group}`);
  return database;
}

export class NodeProcess extends Process<Manager> {
  readonly options: ProcessOptions;
  /** It has started without data, and may have to fetch a snapshot first. */
  readonly isNew: boolean;
  /** The latest database of each Raft group. */
  readonly databases = new Map<number, Database>();
  isServing = false;
  /** How long the main database needs to take a snapshot. */
  snapshotDelayMs = 0;
  readonly #sqlPorts = new SimulatedPorts(this);
  readonly #managerClock = new TrackedClock(this.clock, this.world.tracer !== undefined);

  constructor(world: World, ports: NodePorts, options: ProcessOptions) {
    super(world, ports);
    this.options = options;
    this.isNew = !existsSync(options.directory);
    this.clock.setTimer(0, () => void this.#run(ports).catch((error) => options.onExit(errorText(error))));
  }

  isDiskFull(): boolean {
    return this.world.diskOf(this.name).full || this.options.counted?.freeBytes() === 0;
  }

  warn(message: string): void {
    this.options.log('warn', message.replaceAll(this.options.directory, ''));
  }

  /** Call it when the process ends, in a later event than the end of `stop()`: the calls that it rejects cancel their timers first. */
  checkTimers(): void {
    if (!this.isAlive || this.started?.state !== 'stopped') return;
    const pending = this.#managerClock.pending.filter((timer) => !socketLinger.test(timer));
    if (pending.length > 0) this.world.fail(invariants.noTimerLeft, `${this.name}: ${pending.join('; ')}`);
  }

  /** Releases what the process has left open. */
  dispose(): void {
    this.#sqlPorts.dispose();
  }

  #open({ group, name }: DatabaseName): Database {
    const { counted, directory, lists, open } = this.options;
    const { entropy: prng, name: node, world } = this;
    // `cluster recover` can read only SQLite files as the base of a log.
    const flushes = lists?.flushes === true && group !== 0;
    const database: Database =
      open?.({ group, name }) ??
      (lists === undefined
        ? sqliteOn(this.#sqlPorts, { dir: join(directory, name) })
        : new ListDatabase({ world, node, group, dir: name, prng, flushes, space: lists.spaceOf?.(group) }));
    this.databases.set(group, database);
    if ((open ?? lists) === undefined && counted !== undefined && group !== 0)
      this.#bindToDisk(database, group);
    const { onApply, survives } = this.options;
    const apply = database.stateMachine.apply.bind(database.stateMachine);
    if (survives !== undefined || onApply !== undefined)
      database.stateMachine.apply = (batch, done) => {
        onApply?.(batch.entries);
        if (group === 0 || (survives?.(batch.entries) ?? true)) apply(batch, done);
      };
    const { snapshots } = database.stateMachine;
    if (group !== 0 || snapshots === undefined) return database;
    const take = snapshots.take.bind(snapshots);
    snapshots.take = (done) =>
      this.snapshotDelayMs === 0
        ? take(done)
        : void this.clock.setTimer(this.snapshotDelayMs, () => take(done));
    return database;
  }

  /** SQLite's files are real. They are dropped if their stand-in on the simulated disk is gone. */
  #bindToDisk({ stateMachine }: Database, group: number): void {
    const restore = stateMachine.restore.bind(stateMachine);
    stateMachine.restore = (done) => {
      const disk = this.world.diskOf(this.name);
      if (disk.names.get(shardFile(group)) === undefined) {
        rmSync(join(this.options.directory, shardName(group)), { recursive: true, force: true });
        disk.writeFile(shardFile(group), new Uint8Array(1));
      }
      restore(done);
    };
  }

  #withShards(disk: Disk): { readonly disk: Disk; readonly shards: CountedShards | ShardInput[] } {
    const { counted, databases } = this.options;
    if (counted === undefined)
      return { disk, shards: databases.slice(1).map((one) => ({ ...one, database: this.#open(one) })) };
    const { freeBytes, onFileRemoved, sizeOf, ...setting } = counted;
    return {
      shards: { ...setting, open: ({ dir, group }) => this.#open({ group, name: dir }) },
      disk: {
        ...disk,
        open: (path, options, done) => {
          const bytes = sizeOf(path);
          disk.open(path, options, (file) =>
            done(file.ok && bytes !== undefined ? { ok: true, value: withSize(file.value, bytes) } : file),
          );
        },
        remove: (path, done) => {
          onFileRemoved(path);
          disk.remove(path, done);
        },
        freeBytes: (done) => done({ ok: true, value: freeBytes() }),
      },
    };
  }

  async #run(ports: NodePorts): Promise<void> {
    const { clockOffsetMs, config, databases, log, onExit, onServing, seeds, writeBackup } = this.options;
    const database = databases[0] && this.#open(databases[0]);
    const { disk, shards } = this.#withShards(ports.disk);
    const logger: NodePorts['logger'] = {
      log: (level, message, fields) => {
        if (level !== 'debug')
          log(level, fields === undefined ? message : `${message} ${JSON.stringify(fields)}`);
      },
    };
    const wallClock = { nowMs: () => ports.wallClock.nowMs() + (clockOffsetMs?.() ?? 0) };
    const options = { database, shards, config, writeBackup, inMemory: database === undefined };
    const manager = countingCalls(
      simulatedManager(
        { ...ports, name: config.nodeId ?? ports.name, clock: this.#managerClock, disk, logger, wallClock },
        options,
      ),
      'manager',
      this.world.counters,
    );
    this.started = manager;
    processes.set(manager, this);
    await manager.start().catch(async (error: unknown) => {
      await manager.stop();
      throw error;
    });
    // A restarted node also rejoins through its stored peers, even if the seeds are gone.
    const hasRejoined = (): boolean =>
      !this.isNew && manager.getAliveMembers().some(({ id }) => id !== this.name);
    while (seeds.length > 0 && !(await manager.joinCluster(seeds).then(Boolean, hasRejoined)))
      await this.sleep(1000);
    this.isServing = true;
    onServing(this);
    while (manager.state !== 'failed') await this.sleep(1000);
    const { reasons } = await manager.healthCheck();
    await manager.stop();
    onExit(reasons.join('; '));
  }
}
