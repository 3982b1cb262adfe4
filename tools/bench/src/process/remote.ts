/** Calls to a process that this one has started, over its IPC channel. */
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import type { Child } from '@cluster/programs';
import { sum } from '../statistics.ts';
import { startProfile, stopProfile } from './profile.ts';

interface Call {
  readonly id: number;
  readonly method: string;
  readonly argument: unknown;
}

interface Reply {
  readonly id: number;
  readonly value?: unknown;
  readonly error?: string;
}

/** The parent's side. */
export class Remote {
  readonly name: string;
  readonly #child: Child<Call, Reply>;
  readonly #waiting = new Map<number, { resolve(value: unknown): void; reject(error: Error): void }>();
  readonly #gone: Promise<void>;
  #calls = 0;
  #dead: Error | null = null;

  constructor(child: Child<Call, Reply>) {
    const { name } = child;
    this.name = name;
    this.#child = child;
    child.onMessage((reply) => {
      const waiting = this.#waiting.get(reply.id);
      this.#waiting.delete(reply.id);
      if (reply.error === undefined) waiting?.resolve(reply.value);
      else waiting?.reject(new Error(`${name}: ${reply.error}`));
    });
    this.#gone = child.exited.then((description) => this.#died(new Error(description)));
  }

  call<T>(method: string, argument: unknown = null): Promise<T> {
    if (this.#dead !== null) return Promise.reject(this.#dead);
    const id = ++this.#calls;
    return new Promise<T>((resolve, reject) => {
      this.#waiting.set(id, { resolve, reject });
      this.#child.send({ id, method, argument });
    });
  }

  get pid(): number {
    return this.#child.pid;
  }

  /** Suspends or resumes the process. */
  signal(signal: 'SIGSTOP' | 'SIGCONT'): void {
    this.#child.kill(signal);
  }

  /** Resolves when the process has exited. */
  kill(signal: 'SIGKILL' | 'SIGTERM' = 'SIGKILL'): Promise<void> {
    this.#child.kill(signal);
    return this.#gone;
  }

  #died(error: Error): void {
    this.#dead ??= error;
    for (const waiting of this.#waiting.values()) waiting.reject(this.#dead);
    this.#waiting.clear();
  }
}

export const callAll = <T>(remotes: Iterable<Remote>, method: string, argument?: unknown): Promise<T[]> =>
  Promise.all(Array.from(remotes, (remote) => remote.call<T>(method, argument)));

/** The sum of a figure that each process reports, such as `cpuUs`. */
export const totalOf = async (remotes: Iterable<Remote>, method: string): Promise<number> =>
  sum(await callAll<number>(remotes, method));

/** Ends our processes or those of a peer. */
export async function killAll(
  processes: Iterable<{ kill(signal: 'SIGKILL'): Promise<void> }>,
): Promise<void> {
  await Promise.all(Array.from(processes, (one) => one.kill('SIGKILL')));
}

/**
 * Runs something while each process writes a CPU profile to `<directory>/<label>-<its name>.cpuprofile`; without a directory it just runs.
 */
export async function profiled<T>(
  remotes: readonly Remote[],
  directory: string | undefined,
  label: string,
  run: () => Promise<T>,
): Promise<T> {
  if (directory === undefined) return await run();
  await callAll(remotes, 'startProfile');
  const result = await run();
  await mkdir(directory, { recursive: true });
  for (const remote of remotes)
    await remote.call('stopProfile', join(directory, `${label}-${remote.name}.cpuprofile`));
  return result;
}

export type Methods = Readonly<Record<string, (argument: never) => unknown>>;

/** Methods that every process serves. `cpuUs`: its CPU time so far. `rss`: its resident memory, in bytes. */
const common: Methods = {
  startProfile,
  stopProfile,
  rss: (): number => process.memoryUsage.rss(),
  cpuUs: (): number => {
    const { user, system } = process.cpuUsage();
    return user + system;
  },
};

/** The child's side: serves calls until its parent exits. */
export function serveParent(methods: Methods): void {
  process.on('disconnect', () => process.exit());
  process.on('message', ({ id, method, argument }: { id: number; method: string; argument: never }) => {
    const run = async (): Promise<unknown> => await (methods[method] ?? common[method])?.(argument);
    run().then(
      (value) => process.send?.({ id, value }),
      (error: unknown) =>
        process.send?.({
          id,
          error: error instanceof Error ? (error.stack ?? error.message) : String(error),
        }),
    );
  });
}
