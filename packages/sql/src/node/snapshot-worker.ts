/** The thread of read transactions. Each has a connection of its own, and sees the data of its first read until it ends. */
import { mayBeLong, type SqlResult } from '../results.ts';
import type { Counters, SqlStep } from '../script.ts';
import type { SnapshotCalls } from './messages.ts';
import { Reader } from './read-worker.ts';

/** Opening a connection takes about as long as a hundred queries. */
const idleMax = 4;

export class SnapshotWorker implements SnapshotCalls {
  readonly #path: string;
  readonly #open = new Map<number, { readonly reader: Reader; readonly version: number }>();
  readonly #idle: Reader[] = [];

  constructor(path: string) {
    this.#path = path;
  }

  read(
    transaction: number,
    step: SqlStep,
    counters: Counters,
    resultBytesMax: number,
    isAdmitted: boolean,
  ): { readonly result: SqlResult; readonly version: number } {
    let snapshot = this.#open.get(transaction);
    if (snapshot === undefined) {
      const reader = this.#idle.pop() ?? new Reader(this.#path);
      snapshot = { reader, version: reader.beginSnapshot() };
      this.#open.set(transaction, snapshot);
    }
    const { reader, version } = snapshot;
    if (!isAdmitted && !reader.isProportional(step.sql)) return { result: mayBeLong, version };
    return { result: reader.readTyped(step, counters, resultBytesMax), version };
  }

  end(transaction: number): void {
    const reader = this.#open.get(transaction)?.reader;
    this.#open.delete(transaction);
    reader?.endSnapshot();
    if (reader !== undefined && this.#idle.push(reader) > idleMax) this.#idle.shift()?.close();
  }

  close(): void {
    for (const { reader } of this.#open.values()) reader.close();
    for (const reader of this.#idle) reader.close();
  }
}
