/** A benchmark's temporary directory and child processes. Both are removed at the end, also after Ctrl-C. */
import {
  hasCommand,
  interruptedCode,
  type RunContext,
  type Supervisor,
  withRunContext,
} from '@cluster/programs';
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
  readonly #supervisor: Supervisor;
  /** Pinning each process to a core needs two cores and taskset. */
  readonly #canPin = hasCommand('taskset', '-c', '0,1', 'true');

  private constructor({ folder, processes, signal }: RunContext) {
    this.folder = folder;
    this.#supervisor = processes;
    signal.addEventListener('abort', () => process.exit(interruptedCode));
  }

  /** @param parent where the temporary directory is created. */
  static use<T>(run: (place: Workplace) => Promise<T>, parent?: string): Promise<T> {
    return withRunContext('bench', (context) => run(new Workplace(context)), parent);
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
}
