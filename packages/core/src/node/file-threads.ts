/**
 * Writes and syncs open files on threads of our own. libuv's pool has four threads and one queue for the whole process, so there a Raft log
 * flush would wait behind the application's password hashes, compression and DNS lookups.
 *
 * The threads start on demand, and keep the process alive only while they work. libuv's pool is used until the first one is online, and
 * where threads are not permitted.
 */
import * as fs from 'node:fs';
import type { Worker } from 'node:worker_threads';
import { Fifo } from '../fifo.ts';
import { withoutAsyncContext } from './async-context.ts';

type Callback = (error: NodeJS.ErrnoException | null, written: number) => void;

/** Without `write`, it is an fdatasync. */
interface Operation {
  readonly descriptor: number;
  readonly write?: { readonly bytes: Uint8Array; readonly position: number };
}

interface Job extends Operation {
  readonly done: Callback;
}

interface Response {
  readonly written?: number;
  readonly failure?: Pick<NodeJS.ErrnoException, 'message' | 'code' | 'errno' | 'syscall'>;
}

/** A string, so that it also works in a bundle. */
const program = `
const fs = process.getBuiltinModule('node:fs');
const { parentPort } = process.getBuiltinModule('node:worker_threads');
parentPort.on('message', ({ descriptor, write }) => {
  try {
    const written = write ? fs.writeSync(descriptor, write.bytes, 0, write.bytes.length, write.position) : fs.fdatasyncSync(descriptor);
    parentPort.postMessage({ written });
  } catch ({ message, code, errno, syscall }) {
    parentPort.postMessage({ failure: { message, code, errno, syscall } });
  }
});`;

/** Enough for the data log, the control store's log and a snapshot to sync concurrently. */
const threadsMax = 3;

class FileThreads {
  /** The threads that are online, and the job of each. */
  readonly #threads = new Map<Worker, Job | null>();
  readonly #queue = new Fifo<Job>();
  /** False while a thread starts, and after one has failed. */
  #mayStart = true;

  submit(job: Job): void {
    for (const [thread, current] of this.#threads) if (current === null) return this.#run(thread, job);
    if (this.#mayStart && this.#threads.size < threadsMax) withoutAsyncContext(() => this.#start());
    if (this.#threads.size > 0) this.#queue.push(job);
    else runInPool(job);
  }

  #start(): void {
    this.#mayStart = false;
    let thread: Worker;
    try {
      const threads = process.getBuiltinModule('node:worker_threads');
      // It inherits neither the host's preloads nor its output streams.
      thread = new threads.Worker(program, { eval: true, execArgv: [], env: {}, stdout: true, stderr: true });
    } catch {
      return;
    }
    thread.on('online', () => {
      this.#mayStart = true;
      this.#runNext(thread);
    });
    thread.on('message', ({ written = 0, failure }: Response) => {
      const job = this.#threads.get(thread);
      this.#runNext(thread);
      job?.done(failure === undefined ? null : Object.assign(new Error(failure.message), failure), written);
    });
    thread.on('error', (error: Error) => {
      const job = this.#threads.get(thread);
      this.#threads.delete(thread);
      while (this.#threads.size === 0 && this.#queue.size > 0) runInPool(this.#queue.shift() as Job);
      job?.done(error, 0);
    });
    thread.unref();
  }

  #runNext(thread: Worker): void {
    const job = this.#queue.shift();
    if (job !== undefined) return this.#run(thread, job);
    this.#threads.set(thread, null);
    thread.unref();
  }

  #run(thread: Worker, job: Job): void {
    const { descriptor, write } = job;
    this.#threads.set(thread, job);
    thread.ref();
    if (write === undefined) return thread.postMessage({ descriptor } satisfies Operation, []);
    // A view would be cloned with its whole buffer.
    const bytes = new Uint8Array(write.bytes);
    thread.postMessage({ descriptor, write: { ...write, bytes } } satisfies Operation, [bytes.buffer]);
  }
}

function runInPool({ descriptor, write, done }: Job): void {
  if (write === undefined) fs.fdatasync(descriptor, (error) => done(error, 0));
  else fs.write(descriptor, write.bytes, 0, write.bytes.length, write.position, done);
}

let shared: FileThreads | undefined;

/** Like `fs.write`. It may write only a part. */
export const writeFileAt = (descriptor: number, bytes: Uint8Array, position: number, done: Callback): void =>
  (shared ??= new FileThreads()).submit({ descriptor, write: { bytes, position }, done });

/** Like `fs.fdatasync`. */
export const syncFile = (descriptor: number, done: (error: NodeJS.ErrnoException | null) => void): void =>
  (shared ??= new FileThreads()).submit({ descriptor, done });
