/** A benchmark's temporary directory and child processes. Both are removed at the end, also after Ctrl-C. */
import { spawnSync } from 'node:child_process';
import { mkdtemp } from 'node:fs/promises';
import { rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Supervisor } from '@cluster/programs';
import { Remote } from './remote.ts';

export interface StartOptions {
  /** The core to pin it to; null: not pinned. */
  readonly core: number | null;
  readonly nodeFlags?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** A wrapper command, e.g. to enter a network namespace; it must exec the program. */
  readonly prefix?: readonly string[];
}

export interface ForeignOptions {
  readonly prefix?: readonly string[];
  /** The core to pin it to; null: not pinned. */
  readonly core?: number | null;
  /** Receives each line of its standard output. */
  readonly onLine?: (line: string) => void;
}

/** A process that is not ours: etcd, nats-server. */
export interface Foreign {
  readonly pid: number;
  kill(signal: 'SIGKILL' | 'SIGTERM' | 'SIGINT'): Promise<void>;
}

export class Workplace {
  readonly folder: string;
  readonly #supervisor = new Supervisor();
  readonly #canPin: boolean;

  private constructor(folder: string, canPin: boolean) {
    this.folder = folder;
    this.#canPin = canPin;
  }

  /** @param parent where the temporary directory is created: its file system determines the cost of a flush. */
  static async use<T>(run: (place: Workplace) => Promise<T>, parent = tmpdir()): Promise<T> {
    const folder = await mkdtemp(join(parent, 'cluster-bench-'));
    const place = new Workplace(folder, canPin());
    const leave = (): void => place.#clear();
    const interrupted = (): never => {
      leave();
      process.exit(130);
    };
    process.once('SIGINT', interrupted).once('SIGTERM', interrupted).once('exit', leave);
    try {
      return await run(place);
    } finally {
      process.off('SIGINT', interrupted).off('SIGTERM', interrupted).off('exit', leave);
      await place.#end();
    }
  }

  get pinned(): boolean {
    return this.#canPin;
  }

  /** Starts one of our programs, which serves calls over IPC. */
  start(name: string, program: string, args: readonly string[], options: StartOptions): Remote {
    const { core, nodeFlags = [], env, prefix = [] } = options;
    return new Remote(
      this.#supervisor.startNode(name, [...nodeFlags, program, ...args], {
        prefix: this.#pin(core, prefix),
        env,
        onLine: (line) => console.log(line),
      }),
    );
  }

  /** Starts a third-party program. @param onDeath called when it exits unexpectedly. */
  startForeign(
    name: string,
    command: string,
    args: readonly string[],
    onDeath: (error: Error) => void,
    { prefix = [], core = null, onLine }: ForeignOptions = {},
  ): Foreign {
    const child = this.#supervisor.start(name, [command, ...args], {
      prefix: this.#pin(core, prefix),
      cwd: this.folder,
      onLine,
      onFailure: (description) => onDeath(new Error(description)),
    });
    return {
      pid: child.pid,
      kill: async (signal) => {
        child.kill(signal);
        await child.exited;
      },
    };
  }

  #pin(core: number | null, prefix: readonly string[]): readonly string[] {
    return core === null || !this.#canPin ? prefix : ['taskset', '-c', String(core), ...prefix];
  }

  /** Resolves when all child processes have exited. The directory stays. */
  killAll(): Promise<void> {
    return this.#supervisor.killAll();
  }

  async #end(): Promise<void> {
    await this.killAll();
    this.#clear();
  }

  #clear(): void {
    void this.killAll();
    rmSync(this.folder, { recursive: true, force: true, maxRetries: 3 });
  }
}

/** Whether processes can be pinned to one core each: this needs two cores and taskset. */
const canPin = (): boolean => spawnSync('taskset', ['-c', '0,1', 'true'], { stdio: 'ignore' }).status === 0;

/** Whether a command exists here. */
export const hasCommand = (command: string, ...args: string[]): boolean =>
  spawnSync(command, args, { stdio: 'ignore' }).status === 0;
