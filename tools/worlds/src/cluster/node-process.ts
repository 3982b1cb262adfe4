/** One process of a node: the program that the guides show, with its SQLite databases. */
import { cpSync, existsSync } from 'node:fs';
import { join } from 'node:path';
import { ClusterError, describeError, Prng } from '@cluster/core';
import type { ManagerConfigInput } from '@cluster/manager';
import { simulatedManager } from '@cluster/manager/simulated';
import type { NodePorts, World } from '@cluster/sim';
import { sqlite } from '@cluster/sql';
import type { Host } from './host/ambient.ts';

export type Manager = ReturnType<typeof simulatedManager>;

export interface DatabaseName {
  readonly group: number;
  readonly name: string;
}

export type Result<T> =
  | { readonly ok: true; readonly value: T }
  | { readonly ok: false; readonly error: string };

export const errorText = (error: unknown): string =>
  ClusterError.is(error) ? error.line : describeError(error);

export interface ProcessOptions {
  readonly config: ManagerConfigInput;
  /** For `joinCluster()`, which the program retries until it succeeds. */
  readonly seeds: readonly string[];
  /** The main database first. */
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

export class NodeProcess implements Host {
  readonly name: string;
  readonly clock: NodePorts['clock'];
  readonly wallClock: NodePorts['wallClock'];
  readonly entropy: Prng;
  readonly connections: Host['connections'] = new Set();
  readonly options: ProcessOptions;
  /** It has started without data, and may have to fetch a snapshot first. */
  readonly isNew: boolean;
  /** Its program has called `leave()` or `stop()`. */
  isStopping = false;
  /** Its machine has booted again. */
  isSuperseded = false;
  readonly #world: World;
  #manager: Manager | null = null;

  constructor(world: World, ports: NodePorts, options: ProcessOptions) {
    this.#world = world;
    this.options = options;
    this.name = ports.name;
    this.clock = ports.clock;
    this.wallClock = ports.wallClock;
    this.entropy = Prng.fromSeed(ports.seed, 'entropy');
    this.isNew = !existsSync(options.directory);
    this.clock.setTimer(0, () => void this.#run(ports).catch((error) => options.onExit(errorText(error))));
  }

  get isAlive(): boolean {
    return !this.isSuperseded && this.#world.isUp(this.name);
  }

  /** Only for code that runs in this process; other code uses {@link call}. */
  get manager(): Manager {
    if (this.#manager === null) throw new Error(`${this.name} has not started`);
    return this.#manager;
  }

  isDiskFull(): boolean {
    return this.#world.diskOf(this.name).full;
  }

  warn(message: string): void {
    this.options.log('warn', message.replaceAll(this.options.directory, ''));
  }

  sleep(durationMs: number): Promise<void> {
    return new Promise((resolve) => void this.clock.setTimer(durationMs, resolve));
  }

  /** Runs work in this process for a caller outside of it, such as the operator. */
  call<T>(work: (manager: Manager) => T | Promise<T>, timeoutMs = 15_000): Promise<Result<T>> {
    return new Promise((resolve) => {
      const answer = (result: Result<T>): void => void this.#world.after(0.1, () => resolve(result));
      const watch = (leftMs: number): void => {
        if (!this.isAlive) answer({ ok: false, error: `${this.name} is not running` });
        else if (leftMs <= 0) answer({ ok: false, error: `${this.name} did not respond in ${timeoutMs} ms` });
        else timer = this.#world.after(500, () => watch(leftMs - 500));
      };
      let timer = this.#world.after(0, () => watch(timeoutMs));
      const run = async (): Promise<void> => {
        try {
          answer({ ok: true, value: await work(this.manager) });
        } catch (error) {
          answer({ ok: false, error: errorText(error) });
        }
        timer.cancel();
      };
      this.clock.setTimer(0, () => void run());
    });
  }

  /** Releases what the process has left open. */
  dispose(): void {
    for (const connection of this.connections) connection.dispose();
    this.connections.clear();
  }

  async #run(ports: NodePorts): Promise<void> {
    const { config, databases, directory, log, onExit, onServing, seeds, writeBackup } = this.options;
    const [main, ...shards] = databases.map((one) => ({
      ...one,
      database: sqlite({ dir: join(directory, one.name), worker: null }),
    }));
    const logger: NodePorts['logger'] = {
      log: (level, message, fields) => {
        if (level !== 'debug')
          log(level, fields === undefined ? message : `${message} ${JSON.stringify(fields)}`);
      },
    };
    const options = { database: main?.database, shards, config, writeBackup };
    const manager = (this.#manager = simulatedManager({ ...ports, logger }, options));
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
