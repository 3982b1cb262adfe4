/** Child processes that run one program and answer calls over IPC. */
import { type ChildProcess, fork, type ForkOptions } from 'node:child_process';
import { once } from 'node:events';

/** The end of the program, which defines an object `calls` before it. */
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

export class Processes {
  readonly #children = new Map<string, ChildProcess>();

  /** Runs `node.mjs` of the directory `cwd`, with the name as its argument. */
  async start(name: string, options: ForkOptions): Promise<void> {
    const child = fork('node.mjs', [name], { execArgv: [], env: {}, serialization: 'advanced', ...options });
    this.#children.set(name, child);
    child.on('message', ({ to, bytes, answer }: Message) => {
      if (to === undefined) child.emit('answer', answer);
      // The callback takes the error of a receiver that was killed.
      else this.#children.get(to)?.send({ from: name, bytes }, () => undefined);
    });
    await answerOf(child);
  }

  /** A process answers one call at a time. */
  call<T>(name: string, call: string, ...args: readonly unknown[]): Promise<T> {
    const child = this.#children.get(name) as ChildProcess;
    child.send({ call, args });
    return answerOf(child);
  }

  /** @param names Default: all. */
  kill(names: Iterable<string> = this.#children.keys()): void {
    for (const name of names) this.#children.get(name)?.kill('SIGKILL');
  }
}

async function answerOf<T>(child: ChildProcess): Promise<T> {
  const exited = new AbortController();
  const abort = (): void => exited.abort(new Error('The process exited before it answered.'));
  child.once('exit', abort);
  const [answer] = (await once(child, 'answer', { signal: exited.signal })) as [T];
  child.off('exit', abort);
  return answer;
}
