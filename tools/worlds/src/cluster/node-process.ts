/** One process of a node: the program that the guides show, with its SQLite databases. */
import { cpSync, existsSync } from 'node:fs';
import { join } from 'node:path';
import type { ManagerConfigInput } from '@cluster/manager';
import { simulatedManager } from '@cluster/manager/simulated';
import type { NodePorts, World } from '@cluster/sim';
import type { SqliteDatabase } from '@cluster/sql';
import { SimulatedPorts, sqliteOn } from '@cluster/sql/internal';
import { countingCalls } from './api-coverage.ts';
import { Process } from './process.ts';
import { errorText } from './result.ts';

export type Manager = ReturnType<typeof simulatedManager>;

export interface DatabaseName {
  readonly group: number;
  readonly name: string;
}

export interface ProcessOptions {
  readonly config: ManagerConfigInput;
  /** For `joinCluster()`, which the program retries until it succeeds. */
  readonly seeds: readonly string[];
  /** The main database first. A node without one has no data directory either. */
  readonly databases: readonly DatabaseName[];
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

const processes = new WeakMap<Manager, NodeProcess>();

/** The database that a node's program has given to its manager for a Raft group. */
export function databaseOf(manager: Manager, group: number): SqliteDatabase {
  const database = processes.get(manager)?.databases.get(group);
  if (database === undefined) throw new Error(`this node has no database for Raft group ${group}`);
  return database;
}

export class NodeProcess extends Process<Manager> {
  readonly options: ProcessOptions;
  /** It has started without data, and may have to fetch a snapshot first. */
  readonly isNew: boolean;
  /** Its replicas, by Raft group. */
  readonly databases = new Map<number, SqliteDatabase>();
  /** How long the main database needs to take a snapshot. */
  snapshotDelayMs = 0;
  readonly #sqlPorts = new SimulatedPorts(this);

  constructor(world: World, ports: NodePorts, options: ProcessOptions) {
    super(world, ports);
    this.options = options;
    this.isNew = !existsSync(options.directory);
    this.clock.setTimer(0, () => void this.#run(ports).catch((error) => options.onExit(errorText(error))));
  }

  isDiskFull(): boolean {
    return this.world.diskOf(this.name).full;
  }

  warn(message: string): void {
    this.options.log('warn', message.replaceAll(this.options.directory, ''));
  }

  /** Releases what the process has left open. */
  dispose(): void {
    this.#sqlPorts.dispose();
  }

  #open({ group, name }: DatabaseName): SqliteDatabase {
    const database = sqliteOn(this.#sqlPorts, { dir: join(this.options.directory, name) });
    this.databases.set(group, database);
    const { images } = database.stateMachine;
    if (group !== 0 || images === undefined) return database;
    const take = images.take.bind(images);
    images.take = (done) =>
      this.snapshotDelayMs === 0
        ? take(done)
        : void this.clock.setTimer(this.snapshotDelayMs, () => take(done));
    return database;
  }

  async #run(ports: NodePorts): Promise<void> {
    const { config, databases, log, onExit, onServing, seeds, writeBackup } = this.options;
    const [main, ...shards] = databases.map((one) => ({ ...one, database: this.#open(one) }));
    const logger: NodePorts['logger'] = {
      log: (level, message, fields) => {
        if (level !== 'debug')
          log(level, fields === undefined ? message : `${message} ${JSON.stringify(fields)}`);
      },
    };
    const options = { database: main?.database, shards, config, writeBackup, inMemory: main === undefined };
    const manager = countingCalls(
      simulatedManager({ ...ports, name: config.nodeId ?? ports.name, logger }, options),
      'manager',
      this.world.counters,
    );
    this.started = manager;
    processes.set(manager, this);
    await manager.start();
    // A restarted node also rejoins through its stored peers, even if the seeds are gone.
    const hasRejoined = (): boolean =>
      !this.isNew && manager.getAliveMembers().some(({ id }) => id !== this.name);
    while (seeds.length > 0 && !(await manager.joinCluster(seeds).then(Boolean, hasRejoined)))
      await this.sleep(1000);
    onServing(this);
    while (manager.state !== 'failed') await this.sleep(1000);
    onExit((await manager.healthCheck()).reasons.join('; '));
  }
}
