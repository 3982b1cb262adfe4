/** Runs programs for a test, above all the installed `cluster` command, and ends them afterwards. */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { promisify } from 'node:util';

/** The packages that the `cluster` command needs. */
export const commandPackages: readonly string[] =
  'balancer cli core health leases manager raft sessions sql swim transactions transport'.split(' ');

/** The command line that runs the installed command. */
export const clusterCommand: readonly string[] = [process.execPath, 'node_modules/.bin/cluster'];

/** A program that runs in the background. */
export interface Started {
  readonly child: ChildProcess;
  /** Its standard output and standard error so far. */
  output: string;
}

export class Processes {
  readonly #options: { readonly cwd: string; readonly env: NodeJS.ProcessEnv };
  readonly #prefix: readonly string[];
  readonly #started: Started[] = [];

  /** @param prefix a program that runs each command, such as `nsenter`. */
  constructor(cwd: string, env: NodeJS.ProcessEnv = {}, prefix: readonly string[] = []) {
    this.#options = { cwd, env: { PATH: process.env['PATH'], HOME: cwd, ...env } };
    this.#prefix = prefix;
  }

  /** @returns its standard output. @throws Error with its standard error, if it fails. */
  async run(...words: readonly string[]): Promise<string> {
    const [program = '', ...args] = [...this.#prefix, ...words];
    return (await promisify(execFile)(program, args, this.#options)).stdout;
  }

  start(...words: readonly string[]): Started {
    const [program = '', ...args] = [...this.#prefix, ...words];
    const started = { child: spawn(program, args, this.#options), output: '' };
    for (const stream of [started.child.stdout, started.child.stderr])
      stream.on('data', (text: Buffer) => (started.output += text.toString()));
    this.#started.push(started);
    return started;
  }

  /** Sends SIGKILL to all that were started, and waits for their exit. */
  async kill(): Promise<void> {
    const running = this.#started.splice(0).filter(({ child }) => child.kill('SIGKILL'));
    await Promise.all(running.map(({ child }) => once(child, 'exit')));
  }
}
