/**
 * The thread of read transactions. Each sees the data of its first read until it ends. Transactions that begin on the same data share a
 * connection.
 */
import type { SqlFailure, SqlResult } from '../../../results.ts';
import type { Counters, DescribeStep, SqlStep } from '../../../script.ts';
import type { SnapshotCalls } from '../../threads/messages.ts';
import { Reader } from '../../reads/worker/read-worker.ts';
import type { WorkerPorts } from '../../worker-ports.ts';

/** Each takes two file descriptors. Beyond this number, the oldest is closed. */
const snapshotsMax = 128;
/** Opening a connection takes about as long as a hundred queries. */
const idleMax = 4;

const tooOld: SqlFailure = {
  ok: false,
  held: true,
  error: `the snapshot of the transaction is too old, since this node has reached its limit of ${snapshotsMax} snapshots`,
};

interface Snapshot {
  readonly reader: Reader;
  readonly version: number;
  transactions: number;
}

export class SnapshotWorker implements SnapshotCalls {
  readonly #path: string;
  readonly #ports: WorkerPorts;
  readonly #byTransaction = new Map<number, Snapshot>();
  /** Oldest first. */
  readonly #open: Snapshot[] = [];
  readonly #idle: Reader[] = [];

  constructor(path: string, ports: WorkerPorts) {
    this.#ports = ports;
    this.#path = path;
  }

  read(
    transaction: number,
    step: SqlStep | DescribeStep,
    counters: Counters,
    resultBytesMax: number,
    isAdmitted: boolean,
  ): { readonly result: SqlResult; readonly version: number } {
    const snapshot = this.#byTransaction.get(transaction) ?? this.#begin(transaction);
    const { reader, version } = snapshot;
    if (!this.#open.includes(snapshot)) return { result: tooOld, version };
    if (step.kind === 'describe') return { result: reader.describe(step.sql), version };
    return {
      result: reader[isAdmitted ? 'readTyped' : 'readBounded'](step, counters, resultBytesMax),
      version,
    };
  }

  end(transaction: number): void {
    const snapshot = this.#byTransaction.get(transaction);
    this.#byTransaction.delete(transaction);
    if (snapshot !== undefined && --snapshot.transactions === 0) this.#close(snapshot);
  }

  shrink(): void {
    for (const reader of this.#idle) reader.shrink();
  }

  close(): void {
    for (const reader of [...this.#open.map((snapshot) => snapshot.reader), ...this.#idle]) reader.close();
  }

  #begin(transaction: number): Snapshot {
    const reader = this.#idle.pop() ?? new Reader(this.#path, false, this.#ports);
    const [newest, fresh] = [this.#open.at(-1), { reader, version: reader.beginSnapshot(), transactions: 0 }];
    // Version 0 stands for all data before the first command of version 3.
    const snapshot = newest?.version === fresh.version && fresh.version !== 0 ? newest : fresh;
    this.#open.push(fresh);
    if (snapshot !== fresh) this.#close(fresh);
    if (this.#open.length > snapshotsMax) this.#close(this.#open[0] as Snapshot);
    snapshot.transactions++;
    this.#byTransaction.set(transaction, snapshot);
    return snapshot;
  }

  #close(snapshot: Snapshot): void {
    const at = this.#open.indexOf(snapshot);
    if (at === -1) return;
    this.#open.splice(at, 1);
    snapshot.reader.endSnapshot();
    if (this.#idle.push(snapshot.reader) > idleMax) this.#idle.shift()?.close();
  }
}
