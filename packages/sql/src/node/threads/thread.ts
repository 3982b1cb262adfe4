/** Calls a thread of a database. */
import { fork } from 'node:child_process';
import { constants, getPriority, setPriority } from 'node:os';
import { fileURLToPath } from 'node:url';
import { Worker } from 'node:worker_threads';
import { ClusterError, type Done } from '@cluster/core';
import { startGated } from './gated-threads.ts';
import { inheritedOptions } from './inherited-flags.ts';
import type { Calls, HolderMark, Reply, Request, ThreadData } from './messages.ts';
import { serve } from './worker/serve.ts';

export interface ThreadPort {
  postMessage(request: Request): void;
  on(event: 'message', listener: (reply: Reply) => void): unknown;
  on(event: 'error', listener: (error: Error) => void): unknown;
  on(event: 'exit', listener: () => void): unknown;
  /** Whether the thread keeps the process alive. */
  ref(): void;
  unref(): void;
  /** Ends it, also while it is inside a statement; absent where that is impossible. */
  kill?(): void;
  /** Sees each reply before its caller does, and may replace it by an error. */
  screen?(reply: Reply, deliver: (error: ClusterError | null) => void): void;
}

/** @param program null: there is none, and the calls run in this thread. */
export function startThread(program: URL | null, workerData: ThreadData): ThreadPort {
  return program === null
    ? new SameThread(workerData)
    : startGated(
        (gate) => new Worker(program, { workerData: { ...workerData, gate }, ...inheritedOptions(program) }),
      );
}

/** A thread in a process of its own, which can be ended while it is inside a statement. */
export function startProcess(program: URL, data: ThreadData): ThreadPort {
  const child = fork(fileURLToPath(program), [JSON.stringify(data), `${process.pid}`], {
    ...inheritedOptions(program),
    serialization: 'advanced',
    stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
  });
  if (child.pid !== undefined) lowerPriority(child.pid);
  return {
    // A process that has not started, for lack of file descriptors, has no `send`. It emits an error.
    postMessage: (request) => void (child.pid === undefined || child.send(request, () => undefined)),
    on: (event: string, listener: (given: never) => void) => child.on(event, listener as () => void),
    ref: () => {
      child.ref();
      child.channel?.ref();
    },
    unref: () => {
      child.unref();
      child.channel?.unref();
    },
    kill: () => void (child.pid === undefined || child.kill('SIGKILL')),
  };
}

/** Long-running work yields the CPU to short work. That includes its start, which a client can cause again and again. */
function lowerPriority(pid: number): void {
  try {
    setPriority(pid, Math.min(getPriority() + 10, constants.priority.PRIORITY_LOW));
  } catch {
    // It has ended already, or the system does not allow it.
  }
}

class SameThread implements ThreadPort {
  readonly #take: (request: Request) => Promise<void>;
  #listener: ((reply: Reply) => void) | null = null;

  constructor(data: ThreadData) {
    this.#take = serve(data, (reply) => this.#listener?.(reply));
  }

  postMessage(request: Request): void {
    void this.#take(request);
  }

  on(event: string, listener: (given: never) => void): void {
    if (event === 'message') this.#listener = listener as (reply: Reply) => void;
  }

  ref(): void {}

  unref(): void {}
}

export const failed = (why: string): ClusterError =>
  new ClusterError({
    code: 'SQL_DATABASE_FAILED',
    fault: 'environment',
    message: `The database of this node failed: ${why}.`,
    advice: 'Check the data directory and its free space, then restart the node.',
    retry: 'unsafe',
  });

type Args<C, Name extends keyof C> = C[Name] extends (...args: infer Given) => unknown ? Given : never;
type Value<C, Name extends keyof C> = C[Name] extends (...args: never) => infer Given ? Given : never;

export class Thread<C extends Calls> {
  readonly #port: ThreadPort;
  readonly #pending = new Map<number, Done<unknown>>();
  #nextId = 1;
  #failure: string | null = null;
  #holder: HolderMark = null;

  constructor(port: ThreadPort) {
    this.#port = port;
    port.unref();
    port.on('message', (reply) => {
      if (port.screen === undefined) this.#take(reply, null);
      else port.screen(reply, (error) => this.#take(reply, error));
    });
    port.on('error', (error) => this.#fail(error.message));
    port.on('exit', () => this.#fail('its worker thread has exited'));
  }

  /** The transaction that holds the database lock, as of the last response. */
  get holder(): HolderMark {
    return this.#holder;
  }

  get hasFailed(): boolean {
    return this.#failure !== null;
  }

  get pending(): number {
    return this.#pending.size;
  }

  call<Name extends keyof C & string>(name: Name, args: Args<C, Name>, done: Done<Value<C, Name>>): void {
    this.#request(name as unknown as Request['call'], args, done as Done<unknown>);
  }

  /** Finishes what is in flight and closes the file. */
  close(): Promise<void> {
    return new Promise((resolve) => {
      if (this.#failure === null) this.#request('close', [], () => resolve());
      else resolve();
      // A later call must not look like the end of a result.
      this.#failure ??= 'it is closed';
    });
  }

  /** Ends what is in flight, if that is possible. */
  kill(): void {
    this.#port.kill?.();
  }

  /** Terminates immediately where that is possible. Otherwise finishes what is in flight. */
  async end(): Promise<void> {
    if (this.#port.kill === undefined) await this.close();
    else this.kill();
  }

  #request(call: Request['call'], args: readonly unknown[], done: Done<unknown>): void {
    if (this.#failure !== null) {
      done({ ok: false, error: failed(this.#failure) });
      return;
    }
    const id = this.#nextId++;
    if (this.#pending.size === 0) this.#port.ref();
    this.#pending.set(id, done);
    this.#port.postMessage({ id, call, args });
  }

  #take(reply: Reply, error: ClusterError | null): void {
    const done = this.#pending.get(reply.id);
    this.#pending.delete(reply.id);
    if (this.#pending.size === 0) this.#port.unref();
    if (reply.ok) this.#holder = reply.holder;
    if (error !== null) done?.({ ok: false, error });
    else done?.(reply.ok ? { ok: true, value: reply.value } : { ok: false, error: failed(reply.error) });
  }

  #fail(why: string): void {
    this.#failure ??= why;
    const waiting = [...this.#pending.values()];
    this.#pending.clear();
    for (const done of waiting) done({ ok: false, error: failed(why) });
  }
}
