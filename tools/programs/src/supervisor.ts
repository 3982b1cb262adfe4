/** Starts the child processes of a tool, reports unexpected exits, and leaves no process behind. */
import { type ChildProcess, execFile, spawn, spawnSync, type StdioOptions } from 'node:child_process';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { configVariable } from './child.ts';

export interface StartOptions {
  /** A wrapper such as `ip netns exec` or `taskset`. It must `exec` the program, so that signals reach it. */
  readonly prefix?: readonly string[] | undefined;
  /** Added to the supervisor's environment. */
  readonly env?: Readonly<Record<string, string>> | undefined;
  readonly cwd?: string;
  readonly user?: { readonly uid: number; readonly gid: number } | null;
  /** The program reads it with `attachToParent()`. */
  readonly config?: object | undefined;
  /** Receives each line of standard output. */
  readonly onLine?: ((line: string) => void) | undefined;
  /** Receives standard output and standard error. */
  readonly onOutput?: (text: string) => void;
  /** Collects both in {@link Child.output}. */
  readonly keepsOutput?: boolean;
  /** Called with a description when the process cannot start or exits unexpectedly. */
  readonly onFailure?: (description: string) => void;
}

/** The exit code, or the signal that ended a process. Null if it is running, or could not be started. */
export type Exit = number | NodeJS.Signals | null;

/** Signals that are sent to end a process: the exit that follows is expected. */
const terminating = new Set<NodeJS.Signals>(['SIGKILL', 'SIGTERM', 'SIGINT']);
const stderrCharactersMax = 4000;

/** A supervised process. `In` and `Out` are the messages to and from it. */
export class Child<In = never, Out = never> {
  readonly name: string;
  /** Resolves with a description of the exit, including the end of standard error. Never rejects. */
  readonly exited: Promise<string>;
  /** Its standard output and standard error so far, with `keepsOutput`. */
  output = '';
  readonly #process: ChildProcess;
  #isRunning = true;
  #isKilled = false;
  #expectedExit: Exit = null;

  constructor(name: string, child: ChildProcess, { keepsOutput, onFailure, onLine, onOutput }: StartOptions) {
    this.name = name;
    this.#process = child;
    let stderr = '';
    child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      stderr = (stderr + text).slice(-stderrCharactersMax);
    });
    for (const stream of [child.stdout, child.stderr])
      stream?.setEncoding('utf8').on('data', (text: string) => {
        if (keepsOutput === true) this.output += text;
        onOutput?.(text);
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

  get exit(): Exit {
    return this.pid === 0 ? null : (this.#process.signalCode ?? this.#process.exitCode);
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

  /** Sends a signal unless the process has exited, and waits for the exit. @param graceMs after this time, SIGKILL follows. */
  async stop(signal: NodeJS.Signals, graceMs?: number): Promise<Exit> {
    this.kill(signal);
    const timer = graceMs === undefined ? undefined : setTimeout(() => this.kill('SIGKILL'), graceMs);
    await this.exited;
    clearTimeout(timer);
    return this.exit;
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
  readonly #defaults: StartOptions;
  readonly #env: NodeJS.ProcessEnv;

  /** @param defaults the options of every child, unless it has its own. */
  constructor(defaults: Omit<StartOptions, 'env'> = {}, env: NodeJS.ProcessEnv = process.env) {
    this.#defaults = defaults;
    this.#env = env;
  }

  /** For a test: the children run in a directory that is also their home, inherit only `PATH`, and keep their output. */
  static isolated(cwd: string, env: NodeJS.ProcessEnv = {}, prefix: readonly string[] = []): Supervisor {
    return new Supervisor(
      { cwd, prefix, keepsOutput: true },
      { PATH: process.env['PATH'], HOME: cwd, ...env },
    );
  }

  /** The pids of the running children. */
  get pids(): readonly number[] {
    return [...this.#children].map(({ pid }) => pid);
  }

  /** Runs a command to its end. @returns its standard output. @throws Error with its standard error, if it fails. */
  async run(...command: readonly string[]): Promise<string> {
    const { cwd, user, prefix = [] } = this.#defaults;
    const [file = '', ...args] = [...prefix, ...command];
    return (await promisify(execFile)(file, args, { ...user, cwd, env: this.#env })).stdout;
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
    own: StartOptions,
    channel: readonly 'ipc'[],
  ): Child<In, Out> {
    const options = { ...this.#defaults, ...own };
    const { prefix = [], env, cwd, user, config, keepsOutput = false, onLine, onOutput } = options;
    const [file = '', ...args] = [...prefix, ...command];
    const isRead = keepsOutput || onLine !== undefined || onOutput !== undefined;
    const stdio: StdioOptions = ['ignore', isRead ? 'pipe' : 'ignore', 'pipe', ...channel];
    const spawned = spawn(file, args, {
      ...user,
      stdio,
      cwd,
      env: { ...this.#env, ...env, ...(config && { [configVariable]: JSON.stringify(config) }) },
      serialization: 'advanced',
    });
    const child = new Child<In, Out>(name, spawned, options);
    this.#children.add(child);
    void child.exited.then(() => this.#children.delete(child));
    return child;
  }
}
