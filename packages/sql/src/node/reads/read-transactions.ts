/**
 * Keeps the read transactions of one database on a thread of the node. They share it, so that those on the same data share a connection.
 * One of several databases returns its thread when its last transaction has ended.
 */
import { toPromise } from '@cluster/core/support';
import { shortageCodeIn } from '../files/descriptor-shortage.ts';
import type { SnapshotCalls } from '../threads/messages.ts';
import type { SharedFile } from '../threads/shared-thread.ts';
import { failed } from '../threads/thread.ts';
import type { PooledWorker, WorkerPool } from '../threads/worker-pool.ts';

interface Lease extends PooledWorker<SnapshotCalls> {
  transactions: number;
}

export class ReadTransactions {
  readonly #pool: WorkerPool<SnapshotCalls>;
  readonly #file: SharedFile;
  readonly #keepsThread: boolean;
  /** A transaction stays on a failed thread: on another one, it would see later data. */
  readonly #leases = new Map<number, Lease>();
  /** For new transactions. */
  #current: Lease | null = null;
  #isClosed = false;

  constructor(pool: WorkerPool<SnapshotCalls>, file: SharedFile, keepsThread: boolean) {
    this.#keepsThread = keepsThread;
    this.#pool = pool;
    this.#file = file;
  }

  read(call: Parameters<SnapshotCalls['read']>): Promise<ReturnType<SnapshotCalls['read']>> {
    if (this.#isClosed) return Promise.reject(failed('it is closed'));
    const [transaction] = call;
    const { thread } = this.#leases.get(transaction) ?? this.#begin(transaction);
    return toPromise((done) =>
      thread.call('read', call, (outcome) => {
        // A thread that could not start, for lack of file descriptors, holds no snapshot. The next read tries again.
        const why = outcome.ok ? '' : outcome.error.message;
        if (
          thread.hasFailed &&
          (why.includes('Worker initialization failure') || shortageCodeIn(why) !== null)
        )
          this.end(transaction);
        done(outcome);
      }),
    );
  }

  end(transaction: number): void {
    const lease = this.#leases.get(transaction);
    this.#leases.delete(transaction);
    // The last query of the transaction may still run, and must not delay another database.
    lease?.thread.call('end', [transaction], () => {
      if (--lease.transactions > 0 || (this.#keepsThread && !lease.thread.hasFailed)) return;
      if (this.#current === lease) this.#current = null;
      lease.leave();
    });
  }

  close(): Promise<void> {
    this.#isClosed = true;
    return this.#pool.close(this.#file);
  }

  #begin(transaction: number): Lease {
    if (this.#current === null || this.#current.thread.hasFailed)
      this.#current = { ...this.#pool.lease(this.#file), transactions: 0 };
    this.#current.transactions++;
    this.#leases.set(transaction, this.#current);
    return this.#current;
  }
}
