/**
 * A thread or process that reads the files of several databases. Each use has its own connection, which looks like a thread of its own.
 *
 * A pool ends every thread that has served a file when that file closes: nothing else frees its descriptors and locks for certain.
 */
import type { Calls, Reply, Request } from './messages.ts';
import { Thread, type ThreadPort } from './thread.ts';

/** A database file from its opening until it is closed or replaced. */
export interface SharedFile {
  readonly path: string;
  /** Of one statement in a child process. Undefined: the default. */
  readonly memoryBytesMax?: number | undefined;
  /** Is applied to every connection. */
  readonly guard?: (port: ThreadPort) => ThreadPort;
}

type Address = NonNullable<Request['connection']>;
type Listeners = Map<string, (given?: unknown) => void>;

export class SharedThread<C extends Calls> {
  readonly #port: ThreadPort;
  /** For the calls that concern no file. */
  readonly #own: Thread<C>;
  readonly #connections = new Map<SharedFile, Thread<C>[]>();
  readonly #addresses = new Map<Thread<C>, Address>();
  readonly #listeners: Listeners[] = [];
  /** The connections with a call in flight. */
  readonly #referenced = new Set<Listeners>();
  readonly #replyTo = new Map<number, (reply: Reply) => void>();
  #nextId = 1;
  #isKilled = false;
  #isEnding = false;

  constructor(port: ThreadPort) {
    this.#port = port;
    port.on('message', (reply) => {
      const deliver = this.#replyTo.get(reply.id);
      this.#replyTo.delete(reply.id);
      deliver?.(reply);
    });
    port.on('error', (error) => this.#emit('error', error));
    port.on('exit', () => this.#emit('exit'));
    this.#own = new Thread(this.#portFor(null));
  }

  get hasFailed(): boolean {
    return this.#isKilled || this.#own.hasFailed;
  }

  /** The number of calls in flight. */
  get pending(): number {
    return this.#replyTo.size;
  }

  hasServed(file: SharedFile): boolean {
    return this.#connections.has(file);
  }

  /** A cached connection, or a new one, which its first call opens. The thread must not have failed. */
  connect(file: SharedFile, isFree: (connection: Thread<C>) => boolean = () => true): Thread<C> {
    const connections = this.#connections.get(file) ?? [];
    const cached = connections.find(isFree);
    if (cached !== undefined) return cached;
    const address = { id: this.#addresses.size + 1, path: file.path, memoryBytesMax: file.memoryBytesMax };
    const port = this.#portFor(address);
    const connection = new Thread<C>(file.guard?.(port) ?? port);
    this.#addresses.set(connection, address);
    this.#connections.set(file, [...connections, connection]);
    return connection;
  }

  /** Closes the files of an idle connection. Its next call opens them again. */
  suspend(idle: Thread<C>): void {
    const connection = this.#addresses.get(idle);
    if (connection === undefined || this.#isEnding || this.hasFailed) return;
    this.#port.postMessage({ id: this.#nextId++, call: 'disconnect', args: [], connection });
  }

  /** Finishes the calls in flight for this file, and refuses further ones. */
  async disconnect(file: SharedFile): Promise<void> {
    await Promise.all((this.#connections.get(file) ?? []).map((connection) => connection.close()));
  }

  /** Kills a process. A thread first finishes what is in flight. */
  async end(): Promise<void> {
    this.#isEnding = true;
    if (this.#port.kill !== undefined) return this.#kill();
    const closing = [...this.#connections.keys()].map((file) => this.disconnect(file));
    await Promise.all([...closing, this.#own.close()]);
  }

  #kill(): void {
    this.#isKilled = true;
    this.#port.kill?.();
  }

  #emit(event: 'error' | 'exit', error?: Error): void {
    for (const listeners of this.#listeners) listeners.get(event)?.(error);
  }

  #portFor(connection: Address | null): ThreadPort {
    const listeners: Listeners = new Map();
    this.#listeners.push(listeners);
    const postMessage = ({ id: callerId, call, args }: Request): void => {
      const id = this.#nextId++;
      this.#replyTo.set(id, (reply) => listeners.get('message')?.({ ...reply, id: callerId }));
      this.#port.postMessage(
        connection === null
          ? { id, call, args }
          : { id, call: call === 'close' ? 'disconnect' : call, args, connection },
      );
    };
    return {
      postMessage,
      on: (event: string, listener: (given: never) => void) =>
        listeners.set(event, listener as (given?: unknown) => void),
      ref: () => {
        if (this.#referenced.add(listeners).size === 1) this.#port.ref();
      },
      unref: () => {
        this.#referenced.delete(listeners);
        if (this.#referenced.size === 0) this.#port.unref();
      },
      ...(this.#port.kill !== undefined && { kill: () => this.#kill() }),
    };
  }
}
