/**
 * Snapshots all Raft groups of a node at one consistent cut: after a restore, every transaction is in all its databases or in none.
 *
 * The backup takes the write lock of every database, as a transaction does. The Raft log enforces that lock, so it also
 * binds nodes before 0.4, and a leader releases it if this node dies. Writes pause only until each state machine has
 * begun its snapshot, however long that takes. Reads continue. `write-gate.ts` keeps writes from being rejected meanwhile.
 *
 * A transaction that is prepared in one database may be waiting for the backup's lock in another. Such a database is
 * frozen just as well, so the backup does not wait for it. It reads that transaction's decision from the control
 * store, and then checks with a read barrier that no lock has changed hands. All databases were then frozen at the same
 * moment, at which the decision was valid, and a snapshot with the same holder has the data of that moment. The barrier
 * precedes the snapshots, because a replica applies nothing while it takes one. The backup carries one command per lock,
 * which the restore appends to the log: it commits or aborts the holder.
 */
import { type Clock, describeError, toPromise } from '@cluster/core';
import { backoffMs } from '@cluster/core/support';
import type { DatabaseTransactions, TransactionOutcome } from '@cluster/transactions';
import { Deadline } from '../deadline.ts';
import { managerError } from '../errors.ts';
import { mainGroup } from '../replication/durable-state.ts';
import type { Replica } from '../replication/replica.ts';
import type { Shard } from '../replication/shard.ts';
import type { WriteGates } from './write-gates.ts';

/** What a backup needs from distributed transactions. */
export interface BackupTransactions {
  /** Whether every replica of this database can apply the entries of transactions. */
  mayLock(database: string): boolean;
  /** A new ID for the write locks, which nodes release without a decision. */
  lockId(): string;
  /** The decision as of now: `aborted` if there is none. Null if another control store decides the transaction. */
  outcomeOf(id: string): Promise<TransactionOutcome | null>;
}

export interface CutOptions {
  readonly clock: Clock;
  readonly gates: Pick<WriteGates, 'set'>;
  /** The main group first. */
  readonly replicas: readonly Replica[];
  /** Null without a control store, where no transaction can exist. */
  readonly transactions: BackupTransactions | null;
  /** Takes the snapshots as they are: without locks, barriers or the control store. */
  readonly isStale: boolean;
  readonly timeMs: number;
  readonly signal: AbortSignal | undefined;
}

/** The backups of all groups. Each holds a file open until it is read or passed to `discard`. */
export type Cut = readonly AsyncIterable<Uint8Array>[];

/** The subdirectory of the data directory that the Raft logs of all shards share. */
const shardsFolder = 'shards';
/** How long one attempt may hold the locks, and when the leader releases them. */
const lockMs = { attempt: 2000, abandoned: 3000 };
/** How long a lock holder is given to finish before the cut includes it. It doubles with each attempt. */
const graceMs = { first: 100, last: 1000 };
const pollMs = 5;

/** A database that supports transactions, during one attempt. */
class Lock {
  readonly replica: Replica;
  readonly #shard: Shard;
  readonly #transactions: DatabaseTransactions;
  /** The holders that the snapshot may contain, and whether each is a prepared transaction. */
  readonly holders = new Map<string, boolean>();
  /** Releases those holders in a restored log. */
  readonly closingCommands: Uint8Array[] = [];
  #wasFree = false;

  constructor(replica: Replica, shard: Shard, transactions: DatabaseTransactions) {
    this.replica = replica;
    this.#shard = shard;
    this.#transactions = transactions;
  }

  get name(): string {
    return this.#shard.name;
  }

  get holderId(): string | null {
    return this.#shard.watch.holderId;
  }

  noteHolder(): void {
    const { holderId, preparedId } = this.#shard.watch;
    if (holderId === null) this.#wasFree = true;
    else this.holders.set(holderId, preparedId !== null);
  }

  /** Whether every call of `noteHolder` has found the same holder. */
  get hasOneHolder(): boolean {
    return this.holders.size === 1 && !this.#wasFree;
  }

  close(id: string, outcome: TransactionOutcome): void {
    this.closingCommands.push(this.#transactions.encode({ kind: 'finish', id, outcome }));
  }

  /** Contends for the lock, and holds it until `released` resolves. */
  async hold(id: string, deadline: Deadline, released: Promise<void>): Promise<void> {
    const { proposer } = this.replica;
    const { watch } = this.#shard;
    let isReleased = false;
    void released.then(() => (isReleased = true));
    const isOver = (): boolean => isReleased || this.holderId === id;
    const prepare = this.#transactions.encode({
      kind: 'prepare',
      id,
      statements: [],
      timeoutMs: lockMs.abandoned,
    });
    while (!isOver()) {
      const { index } = await proposer.propose(prepare, deadline);
      await toPromise<void>((done) => watch.applied(index, deadline.leftMs, done));
      if (!isOver()) await Promise.race([released, this.#shard.released(deadline)]);
    }
    await released;
    await proposer.propose(this.#transactions.encode({ kind: 'finish', id, outcome: 'aborted' }), deadline);
  }
}

/**
 * One attempt at a cut.
 * @param attempt counts from 0.
 * @returns null if a transaction has moved during the attempt, or the locks were not available in time.
 */
export async function tryCut(options: CutOptions, attempt: number): Promise<Cut | null> {
  const { clock, gates, isStale, replicas, signal, timeMs, transactions } = options;
  const locks = replicas.flatMap((replica) => {
    const { shard } = replica;
    const own = shard?.database.transactions;
    return shard === undefined || own === undefined ? [] : [new Lock(replica, shard, own)];
  });
  const isSeveral = replicas.length > 1;
  const contended =
    isStale || !isSeveral ? [] : locks.filter(({ name }) => transactions?.mayLock(name) === true);
  const id = transactions?.lockId() ?? '';
  if (contended.length > 0) await gates.set(id, true, replicas);
  const deadline = new Deadline(clock, lockMs.attempt, signal);
  const { promise: released, resolve: release } = deferred();
  // If a proposal fails, the attempt times out. The leader releases a lock that is left behind.
  const holding = contended.map((lock) =>
    lock.hold(id, new Deadline(clock, 2 * lockMs.abandoned, undefined), released).catch(() => undefined),
  );
  const backups: Promise<AsyncIterable<Uint8Array>>[] = [];
  let isValid = false;
  try {
    const grace = backoffMs(graceMs.first, attempt, graceMs.last);
    if (!(await frozen(contended, id, grace, clock, deadline))) return null;
    // A transaction that is being decided may have been acknowledged.
    const undecided = isStale || isSeveral ? null : await outlasting(replicas[0], deadline);
    // In a single database, a transaction that was prepared after the call has not happened yet.
    const needsDecision = (holder: string): boolean => isSeveral || isStale || holder === undecided;
    for (const lock of locks) lock.noteHolder();
    await closeHolders(contended, needsDecision, options);
    // The barrier also brings Raft's applied index, at which a snapshot is taken, up to the state machine.
    if (!(await isUnchanged(contended, deadline))) return null;
    const label = {
      timeMs,
      signal,
      logs: replicas.length,
      isOneCut: !isSeveral || !isStale || transactions === null,
    };
    const pinned = Promise.all(
      replicas.map((replica) => {
        const lock = locks.find((one) => one.replica === replica);
        return pin(replica, lock, label, backups);
      }),
    );
    // Without locks, nothing waits for the snapshots.
    if (contended.length === 0) await pinned;
    else if (
      !(await deadline.limit(pinned, 'MANAGER_QUERY_TIMEOUT').then(
        () => true,
        () => false,
      ))
    )
      return null;
    if (!contended.every(({ hasOneHolder }) => hasOneHolder)) return null;
    release();
    const others = locks.filter((lock) => !contended.includes(lock));
    await closeHolders(others, needsDecision, options);
    if (undecided !== null && !(await isUnchanged(locks, new Deadline(clock, lockMs.attempt, signal))))
      return null;
    const cut = await Promise.all(backups);
    isValid = true;
    return cut;
  } finally {
    release();
    await Promise.all(holding);
    if (contended.length > 0) void gates.set(id, false, replicas);
    if (!isValid) await discardAll(backups);
  }
}

/** Adds the commands that release the holders in a restored log. */
async function closeHolders(
  locks: readonly Lock[],
  needsDecision: (holder: string) => boolean,
  options: CutOptions,
): Promise<void> {
  for (const lock of locks)
    for (const [holder, isPrepared] of lock.holders) {
      const outcome = isPrepared && needsDecision(holder) ? await decisionOf(holder, options) : 'aborted';
      if (outcome !== null) lock.close(holder, outcome);
    }
}

function deferred(): { readonly promise: Promise<void>; readonly resolve: () => void } {
  let resolve = (): void => undefined;
  const promise = new Promise<void>((fulfil) => (resolve = fulfil));
  return { promise, resolve };
}

/** Waits until every lock belongs to the backup, or has had the same holder for `grace` ms. */
async function frozen(
  locks: readonly Lock[],
  id: string,
  grace: number,
  clock: Clock,
  deadline: Deadline,
): Promise<boolean> {
  let last = { holders: '', sinceMs: 0 };
  for (;;) {
    const holders = locks.map(({ holderId }) => holderId);
    if (holders.every((holder) => holder === id)) return true;
    if (holders.join() !== last.holders) last = { holders: holders.join(), sinceMs: clock.nowMs() };
    else if (!holders.includes(null) && clock.nowMs() - last.sinceMs >= grace) return true;
    if (deadline.leftMs <= 0 || deadline.signal?.aborted === true) return false;
    await deadline.sleep(pollMs);
  }
}

/** Waits for the outcome of the prepared transaction. @returns its ID if it is still in doubt at the deadline. */
async function outlasting(replica: Replica | undefined, deadline: Deadline): Promise<string | null> {
  const id = replica?.shard?.watch.preparedId ?? null;
  return (
    (await replica?.shard?.decided(deadline)?.then(
      () => null,
      () => id,
    )) ?? null
  );
}

/** Proves by read barriers that each lock still had its first holder when this call began. */
async function isUnchanged(locks: readonly Lock[], { leftMs, signal }: Deadline): Promise<boolean> {
  const call = { timeoutMs: Math.max(1, leftMs), signal };
  const outcomes = await Promise.allSettled(locks.map(({ replica }) => replica.log.barrier(call)));
  for (const lock of locks) lock.noteHolder();
  return (
    outcomes.every(({ status }) => status === 'fulfilled') && locks.every(({ hasOneHolder }) => hasOneHolder)
  );
}

/** Starts the backup of one group, and adds it to `backups`. Resolves once its contents are fixed, or it has failed. */
function pin(
  { group, log }: Replica,
  lock: Lock | undefined,
  label: {
    readonly timeMs: number;
    readonly logs: number;
    readonly isOneCut: boolean;
    readonly signal: AbortSignal | undefined;
  },
  backups: Promise<AsyncIterable<Uint8Array>>[],
): Promise<void> {
  return new Promise((resolve) => {
    const backup = log.backup({
      ...label,
      folder: group === mainGroup ? '.' : shardsFolder,
      closingCommands: lock?.closingCommands,
      onPinned: () => {
        lock?.noteHolder();
        resolve();
      },
    });
    backups.push(backup);
    backup.catch(() => resolve());
  });
}

/** Null leaves the transaction in doubt after a restore, where `inDoubt()` lists it. */
async function decisionOf(
  id: string,
  { isStale, replicas, transactions }: CutOptions,
): Promise<TransactionOutcome | null> {
  if (isStale || transactions === null) return null;
  try {
    return await transactions.outcomeOf(id);
  } catch (cause) {
    if (replicas.length === 1) return null;
    throw managerError(
      'MANAGER_BACKUP_FAILED',
      `Cannot read the decision of transaction ${id}: ${describeError(cause)}`,
      {
        cause,
        advice: 'Retry when the control store is available, or pass --stale or `stale: true`.',
      },
    );
  }
}

/** Closes the files of a backup that is not read. */
export async function discard(backup: AsyncIterable<Uint8Array>): Promise<void> {
  const chunks = backup[Symbol.asyncIterator]();
  await chunks.next();
  await chunks.return?.();
}

/** Waits until the snapshots are written, so that the next attempt can pin its own without delay. */
async function discardAll(backups: readonly Promise<AsyncIterable<Uint8Array>>[]): Promise<void> {
  await Promise.allSettled(backups.map(async (backup) => discard(await backup)));
}
