/** Calls a thread of a database. */
import { ClusterError, type Done } from '@cluster/core';
import { describeShortage } from '../files/descriptor-needs.ts';
import { describeFailure } from '../files/descriptor-shortage.ts';
import type { Calls, HolderMark, Reply, Request } from './messages.ts';

export interface ThreadPort<Sent = Request, Received = Reply> {
  postMessage(request: Sent): void;
  on(event: 'message', listener: (reply: Received) => void): unknown;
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

/** @param shardCount of the cluster, so that a lack of file descriptors can say how many the node needs. */
export function failed(why: string, shardCount?: number): ClusterError {
  const shortage = describeShortage(why, shardCount);
  return new ClusterError({
    code: 'SQL_DATABASE_FAILED',
    fault: 'environment',
    message: `The database of this node failed: ${shortage ?? why}.`,
    advice:
      shortage === null
        ? 'Check the data directory and its free space, then restart the node.'
        : 'Raise the limit of open files (ulimit -n) of this process.',
    retry: 'unsafe',
    ...(shortage !== null && { cause: new Error(why) }),
  });
}

const asError = (why: ClusterError | string): ClusterError => (typeof why === 'string' ? failed(why) : why);

type Args<C, Name extends keyof C> = C[Name] extends (...args: infer Given) => unknown ? Given : never;
type Value<C, Name extends keyof C> = C[Name] extends (...args: never) => infer Given ? Given : never;

export class Thread<C extends Calls> {
  readonly #port: ThreadPort;
  readonly #pending = new Map<number, Done<unknown>>();
  #nextId = 1;
  #failure: ClusterError | string | null = null;
  #holder: HolderMark = null;

  constructor(port: ThreadPort) {
    this.#port = port;
    port.unref();
    port.on('message', (reply) => {
      if (port.screen === undefined) this.#take(reply, null);
      else port.screen(reply, (error) => this.#take(reply, error));
    });
    port.on('error', (error) => this.#fail(ClusterError.is(error) ? error : describeFailure(error)));
    port.on('exit', () => this.#fail('its worker thread has exited'));
  }

  /** The transaction that holds the database lock, as of the last response that knew it. */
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
      done({ ok: false, error: asError(this.#failure) });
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
    if (reply.ok && reply.holder !== undefined) this.#holder = reply.holder;
    if (error !== null) done?.({ ok: false, error });
    else done?.(reply.ok ? { ok: true, value: reply.value } : { ok: false, error: failed(reply.error) });
  }

  #fail(why: ClusterError | string): void {
    this.#failure ??= why;
    const waiting = [...this.#pending.values()];
    this.#pending.clear();
    for (const done of waiting) done({ ok: false, error: asError(why) });
  }
}
