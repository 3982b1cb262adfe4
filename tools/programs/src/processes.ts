/** Runs the programs of a test in one directory, with an almost empty environment, and ends them afterwards. */
import { type ChildProcess, execFile, fork, type ForkOptions, spawn } from 'node:child_process';
import { once } from 'node:events';
import { promisify } from 'node:util';

/** The end of a forked program, which defines an object `calls` before it. */
export const answerCalls = `
process.on('message', async ({ call, args }) => call && process.send({ answer: await calls[call](...args) }));
process.on('disconnect', () => process.exit());
process.send({ answer: 'started' });`;

interface Message {
  /** With `bytes`: a message for another process, which is relayed. */
  readonly to?: string;
  readonly bytes?: Uint8Array;
  readonly answer?: unknown;
}

/** A program that runs in the background. */
export interface Started {
  readonly child: ChildProcess;
  /** Its standard output and standard error so far. */
  output: string;
}

export class Processes {
  readonly #options: { readonly cwd: string; readonly env: NodeJS.ProcessEnv };
  readonly #prefix: readonly string[];
  readonly #started: ChildProcess[] = [];
  readonly #forked = new Map<string, ChildProcess>();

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
    this.#started.push(started.child);
    return started;
  }

  /** Runs `node.mjs` with the name as its argument, and without the prefix. It must end with {@link answerCalls}. */
  async fork(name: string, options: ForkOptions = {}): Promise<void> {
    const child = fork('node.mjs', [name], {
      ...this.#options,
      execArgv: [],
      serialization: 'advanced',
      ...options,
    });
    this.#started.push(child);
    this.#forked.set(name, child);
    child.on('message', ({ to, bytes, answer }: Message) => {
      if (to === undefined) child.emit('answer', answer);
      // The callback takes the error of a receiver that was killed.
      else this.#forked.get(to)?.send({ from: name, bytes }, () => undefined);
    });
    await answerOf(child);
  }

  /** A forked process answers one call at a time. */
  call<T>(name: string, call: string, ...args: readonly unknown[]): Promise<T> {
    const child = this.#forked.get(name) as ChildProcess;
    child.send({ call, args });
    return answerOf(child);
  }

  /** Sends SIGKILL, and waits for the exits. @param names of forked processes. Default: all that were started or forked. */
  async kill(names?: readonly string[]): Promise<void> {
    const children = names?.flatMap((name) => this.#forked.get(name) ?? []) ?? this.#started.splice(0);
    await Promise.all(children.map((child) => stopProcess(child, 'SIGKILL')));
  }
}

/** Signals a process unless it has exited, and waits for its exit. */
export async function stopProcess(child: ChildProcess, signal: NodeJS.Signals): Promise<void> {
  if (child.exitCode === null && child.signalCode === null && child.kill(signal)) await once(child, 'exit');
}

async function answerOf<T>(child: ChildProcess): Promise<T> {
  const exited = new AbortController();
  const abort = (): void => exited.abort(new Error('The process exited before it answered.'));
  child.once('exit', abort);
  const [answer] = (await once(child, 'answer', { signal: exited.signal })) as [T];
  child.off('exit', abort);
  return answer;
}
