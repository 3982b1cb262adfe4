/** Sends calls to the writer thread in order, and holds them back while a dry run has the write lock of the file. */
import type { Done } from '@cluster/core';
import { toPromise } from '@cluster/core/support';
import type { ReplicaFiles } from '../files/replica-files.ts';
import type { WriterCalls } from './messages.ts';
import { settle } from './settle.ts';

export type CallWriter = <Name extends keyof WriterCalls>(
  name: Name,
  args: Parameters<WriterCalls[Name]>,
  done: Done<ReturnType<WriterCalls[Name]>>,
) => void;

export class WriterQueue {
  readonly #files: ReplicaFiles;
  #calls = 0;
  /** Null: no dry run has the write lock. */
  #held: (() => void)[] | null = null;
  #lastPause: Promise<unknown> = Promise.resolve();

  constructor(files: ReplicaFiles) {
    this.#files = files;
  }

  /** The number of calls so far. Each may roll back the uncommitted work of an earlier one. */
  get calls(): number {
    return this.#calls;
  }

  readonly call: CallWriter = (name, args, done) => {
    this.#calls++;
    if (this.#held === null) this.callNow(name, args, done);
    else this.#held.push(() => this.callNow(name, args, done));
  };

  /** For a call that needs no write lock, and rolls nothing back. It opens the files if necessary. */
  readonly callNow: CallWriter = (name, args, done) => {
    const { open } = this.#files;
    if (open !== null) return open.writer.call(name, args as never, done as never);
    const reply = async (): Promise<never> => {
      const { writer } = await this.#files.ready();
      return toPromise<never>((settled) => writer.call(name, args as never, settled as never));
    };
    void settle(reply(), done);
  };

  /** Runs work while the writer thread leaves the database file unlocked. */
  exclusively(work: () => Promise<void>): Promise<void> {
    const run = async (): Promise<void> => {
      const suspended = toPromise<void>((done) => this.call('suspend', [], done));
      const held: (() => void)[] = (this.#held = []);
      try {
        await suspended;
        await work();
      } finally {
        this.#held = null;
        for (const call of held) call();
      }
    };
    const pause = this.#lastPause.then(run);
    this.#lastPause = pause.catch(() => undefined);
    return pause;
  }

  /** Runs work as soon as no dry run has the write lock. */
  async whenResumed<T>(work: () => Promise<T>): Promise<T> {
    while (this.#held !== null) await this.#lastPause;
    return work();
  }
}
