/** Starts the child processes of a tool, reports unexpected exits, and leaves no process behind. */
import { type ChildProcess, spawn, spawnSync, type StdioOptions } from 'node:child_process';
import { createInterface } from 'node:readline';

export interface StartOptions {
  /** A wrapper such as `ip netns exec` or `taskset`. It must `exec` the program, so that signals reach it. */
  readonly prefix?: readonly string[] | undefined;
  /** Added to the environment of this process. */
  readonly env?: Readonly<Record<string, string>> | undefined;
  readonly cwd?: string;
  /** Receives each line of standard output. Default: the output is discarded. */
  readonly onLine?: ((line: string) => void) | undefined;
  /** Called with a description when the process cannot start or exits unexpectedly. */
  readonly onFailure?: (description: string) => void;
}

/** Signals that are sent to end a process: the exit that follows is expected. */
const terminating = new Set<NodeJS.Signals>(['SIGKILL', 'SIGTERM', 'SIGINT']);
const stderrCharactersMax = 4000;

/** A supervised process. `In` and `Out` are the messages to and from it. */
export class Child<In = never, Out = never> {
  readonly name: string;
  /** Resolves with a description of the exit, including the end of standard error. Never rejects. */
  readonly exited: Promise<string>;
  readonly #process: ChildProcess;
  #isRunning = true;
  #isKilled = false;
  #expectedExit: number | NodeJS.Signals | null = null;

  constructor(name: string, child: ChildProcess, { onLine, onFailure }: StartOptions) {
    this.name = name;
    this.#process = child;
    let stderr = '';
    child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      stderr = (stderr + text).slice(-stderrCharactersMax);
    });
    if (onLine !== undefined && child.stdout !== null) createInterface(child.stdout).on('line', onLine);
    this.exited = new Promise((resolve) => {
      const ended = (what: string, isExpected = false): void => {
        if (!this.#isRunning) return;
        this.#isRunning = false;
        const description = `${name} ${what}. ${stderr}`.trim();
        if (!isExpected && !this.#isKilled) onFailure?.(description);
        resolve(description);
      };
      child.once('exit', (code, signal) =>
        ended(`exited with ${signal ?? `code ${String(code)}`}`, (signal ?? code) === this.#expectedExit),
      );
      // With a pid, the error is a message sent to a process that has just died: its exit reports that.
      child.on('error', (error) => {
        if (child.pid === undefined) ended(`could not be started: ${error.message}`);
      });
    });
  }

  get pid(): number {
    return this.#process.pid ?? 0;
  }

  get running(): boolean {
    return this.#isRunning;
  }

  /** The message is dropped if the process has exited. */
  send(message: In): void {
    if (this.#process.connected) this.#process.send(message as object);
  }

  onMessage(listener: (message: Out) => void): void {
    this.#process.on('message', (message) => listener(message as Out));
  }

  kill(signal: NodeJS.Signals): void {
    this.#isKilled ||= terminating.has(signal);
    if (this.#process.pid !== undefined) this.#process.kill(signal);
  }

  /** From now on, an exit with this code or by this signal is not a failure. */
  expectExit(how: number | NodeJS.Signals): void {
    this.#expectedExit = how;
  }
}

/** Whether a command exists here. */
export const hasCommand = (command: string, ...args: string[]): boolean =>
  spawnSync(command, args, { stdio: 'ignore' }).status === 0;

export class Supervisor {
  readonly #children = new Set<Pick<Child, 'pid' | 'kill' | 'exited'>>();

  /** The pids of the running children. */
  get pids(): readonly number[] {
    return [...this.#children].map(({ pid }) => pid);
  }

  /** Starts any program, such as etcd. */
  start(name: string, command: readonly string[], options: StartOptions = {}): Child {
    return this.#spawn(name, command, options, []);
  }

  /** Starts Node with an IPC channel. @param args Node's flags, the script, and its arguments. */
  startNode<In, Out>(name: string, args: readonly string[], options: StartOptions = {}): Child<In, Out> {
    return this.#spawn(name, [process.execPath, ...args], options, ['ipc']);
  }

  /** Sends SIGKILL before it returns, so it is safe in an exit handler. Resolves when all children have exited. */
  async killAll(): Promise<void> {
    const children = [...this.#children];
    for (const child of children) child.kill('SIGKILL');
    await Promise.all(children.map(({ exited }) => exited));
  }

  #spawn<In, Out>(
    name: string,
    command: readonly string[],
    options: StartOptions,
    channel: readonly 'ipc'[],
  ): Child<In, Out> {
    const { prefix = [], env, cwd, onLine } = options;
    const [file = '', ...args] = [...prefix, ...command];
    const stdio: StdioOptions = ['ignore', onLine === undefined ? 'ignore' : 'pipe', 'pipe', ...channel];
    const spawned = spawn(file, args, {
      stdio,
      cwd,
      env: { ...process.env, ...env },
      serialization: 'advanced',
    });
    const child = new Child<In, Out>(name, spawned, options);
    this.#children.add(child);
    void child.exited.then(() => this.#children.delete(child));
    return child;
  }
}
