/**
 * Opens, replaces and closes the files of a replica, with the threads that use them. A corrupt replica has nothing open that callers can
 * reach.
 */
import { chmodSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { ClusterError } from '@cluster/core';
import type { FolderLock } from '@cluster/core/node/support';
import { describeError, toPromise } from '@cluster/core/support';
import { Corruption } from '../integrity/corruption.ts';
import type { ApplyOptions } from '../apply/worker/engine.ts';
import { checkFreeDescriptors, describeFailure, shortageCodeIn } from './descriptor-shortage.ts';
import { type BudgetedWal, createWalBudget } from './wal-budget.ts';
import { MainDescriptor } from './main-descriptor.ts';
import type { HolderMark, Reply, WriterCalls } from '../threads/messages.ts';
import { ReadDispatch } from '../reads/read-dispatch.ts';
import { type ScrubCounters, Scrubber } from '../integrity/scrubber.ts';
import { finishInstall, removeSnapshotFiles, type Retry } from '../snapshots/snapshot-install.ts';
import { failed, Thread, type ThreadPort } from '../threads/thread.ts';
import { startWriter } from '../threads/writer-pool.ts';
import type { NodeResources } from '../node-resources.ts';
import type { SqlPorts } from '../ports.ts';

/** Opening takes nearly as many. So when descriptors run out while a node starts, it is here, where the error can say how many it needs. */
const descriptorsToOpen = 16;

/** A start fails instead of waiting. */
const once: Retry = async (step) => step();

/** The open parts of the database while a node runs. */
export interface Open {
  readonly writer: Thread<WriterCalls>;
  readonly reading: ReadDispatch;
  readonly scrubber: Scrubber;
  readonly main: MainDescriptor;
}

export interface ReplicaFilesOptions {
  /** The database file. */
  readonly path: string;
  readonly ports: SqlPorts;
  readonly node: NodeResources;
  readonly applying: ApplyOptions;
  readonly lightFirst: boolean;
  readonly memoryBytesMax: number | undefined;
  readonly scrubBytesPerSecond: number | undefined;
  /** False: the directory is not this database's now, and a late call must not create it again. */
  readonly mayOpen?: () => boolean;
  /** Called before the threads end. */
  readonly onClosing: () => void;
}

export class ReplicaFiles {
  readonly corruption: Corruption;
  readonly counters: ScrubCounters = { pagesVerified: 0, lastScrubAtMs: null };
  readonly #options: ReplicaFilesOptions;
  #locking: Promise<FolderLock> | null = null;
  #opening: Promise<Open> | null = null;
  #open: Open | null = null;
  #holderAtClose: HolderMark = null;
  /** Of the last attempt to open the database. */
  #main: MainDescriptor | null = null;
  /** Null while the files are closed, and for the only database of a node. */
  #wal: BudgetedWal | null = null;

  constructor(options: ReplicaFilesOptions) {
    this.#options = options;
    this.corruption = new Corruption(options.path);
  }

  /** Null while the files are closed or corrupt. */
  get open(): Open | null {
    return this.corruption.error === null ? this.#open : null;
  }

  /**
   * The transaction that held the database lock after the last applied entry, also while the files are closed or corrupt. A participant that
   * finds the lock free acknowledges a commit without applying it.
   */
  get holder(): HolderMark {
    return this.#open === null ? this.#holderAtClose : this.#open.writer.holder;
  }

  get isLocked(): boolean {
    return this.#locking !== null;
  }

  /** @returns a function that tells whether the directory has stayed locked since this call. */
  watchLock(): () => boolean {
    const locking = this.#locking;
    return () => locking !== null && this.#locking === locking;
  }

  /** Why {@link open} is null. */
  get unavailable(): ClusterError {
    return this.corruption.error ?? failed('it is closed');
  }

  /** Opens the files if necessary. @throws ClusterError `SQL_CORRUPT`, `SQL_DATABASE_FAILED`, `DISK_LOCKED` */
  async ready(): Promise<Open> {
    const open = await (this.#opening ?? this.#openAfter(this.lock(), once));
    this.corruption.check();
    return open;
  }

  /** Takes the directory, also if its database cannot be opened. */
  lock(): Promise<FolderLock> {
    if (this.#options.mayOpen?.() === false) return Promise.reject(failed('it is closed'));
    this.#locking ??= this.#lockDirectory().catch((error: unknown) => {
      this.#locking = null;
      throw error;
    });
    return this.#locking;
  }

  /**
   * Replaces the database by the snapshot that `snapshot-install.ts` has staged. Queries and transactions in flight fail; new calls wait.
   * @param retry waits for file descriptors.
   */
  replace(retry: Retry): Promise<Open> {
    if (!this.isLocked) return Promise.reject(failed('it is closed'));
    return this.#openAfter(this.#close(), retry);
  }

  async release(): Promise<void> {
    const locking = this.#locking;
    this.#locking = null;
    await this.#close();
    await (await locking?.catch(() => null))?.release();
    // The directory may be restored from a backup before the next start.
    this.corruption.forget();
  }

  async discardIfDeleted(): Promise<void> {
    await this.#main?.discardIfDeleted().catch(() => undefined);
  }

  async #lockDirectory(): Promise<FolderLock> {
    const { path, ports } = this.#options;
    const lock = await ports.files.lockFolder(dirname(path), {
      name: 'sql',
      owner: `process ${process.pid}`,
    });
    try {
      removeSnapshotFiles(path);
      return lock;
    } catch (error) {
      await lock.release();
      throw failed(describeError(error));
    }
  }

  #openAfter(before: Promise<unknown>, retry: Retry): Promise<Open> {
    const opening: Promise<Open> = before
      .then(() => this.#finishInstall(retry))
      .then(() => retry(() => this.#openFiles(), 'DISK_TOO_MANY_FILES'))
      .then(
        (open) => (this.#open = open),
        (error: unknown) => {
          // The next call tries again.
          if (this.#opening === opening) this.#opening = null;
          const why = describeFailure(error);
          const isKept =
            ClusterError.is(error) && (error.code !== 'SQL_DATABASE_FAILED' || shortageCodeIn(why) === null);
          throw isKept ? error : failed(why, this.#options.node.shardCount);
        },
      );
    return (this.#opening = opening);
  }

  async #finishInstall(retry: Retry): Promise<void> {
    const { path, ports } = this.#options;
    if (!(await finishInstall(path, ports.files, retry))) return;
    this.corruption.forget();
    await this.discardIfDeleted();
  }

  async #openFiles(): Promise<Open> {
    const { path, ports, node, applying, lightFirst, scrubBytesPerSecond: bytesPerSecond } = this.#options;
    checkFreeDescriptors(descriptorsToOpen);
    this.corruption.load();
    this.corruption.check();
    const main = (this.#main = await MainDescriptor.open(path, ports.files));
    const data = {
      purpose: 'write',
      path,
      applying,
      descriptor: main.handle.fd,
      reportsWal: !node.isAlone,
    } as const;
    const writer = main.keepFor(new Thread<WriterCalls>(this.#guarded(startWriter(data, ports, node))));
    try {
      // SQLite gives its other files the same permissions. Only the owner may change them.
      if (statSync(path).uid === process.getuid?.()) chmodSync(path, 0o600);
      // Two threads that create a file concurrently conflict.
      await toPromise<void>((done) => writer.call('start', [], done));
      // A shared thread may outlive the rest, and keep its connection until then.
      const guard = (port: ThreadPort): ThreadPort => main.keepFor(this.#guarded(port));
      const reading = main.keepFor(
        new ReadDispatch(ports, path, {
          node,
          lightFirst,
          guard,
          memoryBytesMax: this.#options.memoryBytesMax,
        }),
      );
      const checkStructure = (): Promise<void> => reading.checkStructure();
      const scrubber = new Scrubber({
        ports,
        node,
        writer,
        bytesPerSecond,
        counters: this.counters,
        checkStructure,
      });
      if (data.reportsWal)
        this.#wal = node.shared(createWalBudget).open((done) => writer.call('checkpoint', [], done));
      return { writer, reading, scrubber, main };
    } catch (error) {
      await writer.close();
      throw error;
    }
  }

  async #close(): Promise<void> {
    const opening = this.#opening;
    this.#opening = null;
    const open = await opening?.catch(() => null);
    if (open === undefined || open === null) return;
    this.#holderAtClose = open.writer.holder;
    this.#open = null;
    this.#options.onClosing();
    open.scrubber.stop();
    this.#wal?.close();
    this.#wal = null;
    await Promise.all([open.writer.close(), open.reading.close()]);
  }

  readonly #guarded = (port: ThreadPort): ThreadPort => Object.assign(port, { screen: this.#screen });

  /** Once the replica is corrupt, every reply is that error, also for the calls in flight. */
  readonly #screen = (reply: Reply, deliver: (error: ClusterError | null) => void): void => {
    if (!reply.ok && reply.isCorrupt === true) this.corruption.report(reply.error);
    if (!reply.ok && shortageCodeIn(reply.error) !== null)
      return deliver(this.corruption.error ?? failed(reply.error, this.#options.node.shardCount));
    if (reply.ok && reply.walBytes !== undefined) this.#wal?.report(reply.walBytes);
    const scrubber = reply.isSuspect === true ? this.open?.scrubber : undefined;
    if (scrubber === undefined) deliver(this.corruption.error);
    else void scrubber.investigate().then(() => deliver(this.corruption.error));
  };
}
