/** Executes reads on this node's replica of one database, once that is as fresh as each read requires. */
import type { Clock, Counter } from '@cluster/core';
import { isPromise } from '@cluster/core/support';
import { LazySignal, ticketOf, withTicket } from '@cluster/core/support';
import type { Database, QueryResult, QueryRows } from '@cluster/transactions';
import type { ManagerMetrics } from '../../../base/metrics.ts';
import { takesSignal } from '../../../base/takes-signal.ts';
import type { Deadline } from '../../../base/deadline.ts';
import { managerError } from '../../../base/errors.ts';
import type { ReplicaReport } from '../../../network/messaging/control-schemas.ts';
import { AppliedWatch } from '../../../replication/applied-watch.ts';
import { mayBeOfEarlierHistory } from '../../../replication/proposals/earlier-history.ts';
import { longMs } from '../../../replication/progress/replica-progress.ts';
import type { Replica } from '../../../replication/replica.ts';
import { databaseError, requireDatabase } from '../database-error.ts';
import type { BalancerPort } from '../ports.ts';
import type { LoadMeter } from './load.ts';
import { beyondLogHint, type ReadRequest } from './read-router.ts';
import { RecentMaximum } from './recent-maximum.ts';

export interface LocalReadsOptions {
  readonly nodeId: string;
  readonly clock: Clock;
  readonly database: Database | null;
  readonly replica: Replica | null;
  readonly balancer: BalancerPort;
  readonly load: LoadMeter;
  readonly metrics: ManagerMetrics;
  readonly attemptTimeoutMs: number;
}

type Read = Pick<ReadRequest, 'sql' | 'params'> & Partial<Pick<ReadRequest, 'caller'>>;

export interface LocalRead extends Read, Pick<ReadRequest, 'consistency' | 'minIndex'> {
  readonly key?: string | null | undefined;
  /** Limits the wait for a leader, so that the sender can retry on the other side of a partition. */
  readonly barrierMs?: number;
  /** Whether the caller has to stay on this node, instead of trying a replica that has finished a long write. */
  readonly isPinned?: boolean;
}

const applyPollMs = 2;

/** Calls `readNow`. Only an asynchronous result costs a timer, and a deadline of its own. */
function shortRead(
  database: Database | null,
  { sql, params }: Read,
  deadline: Deadline,
): QueryRows | Promise<QueryRows | null> | null {
  const result = database?.readNow?.(sql, params) ?? null;
  if (!isPromise(result)) return result;
  // A database that has deferred the read finds the ticket on its own promise.
  const deferred = Promise.resolve(result);
  if (Object.isExtensible(deferred)) void withTicket(deferred, ticketOf(deadline.signal));
  return deadline.ofRead().limit(deferred, 'MANAGER_QUERY_TIMEOUT');
}

/** Reads the data as it is now. */
export async function executeRead(database: Database, read: Read, deadline: Deadline): Promise<QueryRows> {
  const short = shortRead(database, read, deadline);
  const found = isPromise(short) ? await short : short;
  if (found) return found;
  deadline.check('MANAGER_QUERY_TIMEOUT');
  const stop = new LazySignal();
  const ticket = ticketOf(deadline.signal);
  if (ticket !== undefined) ticket.executions++;
  try {
    // oxlint-disable-next-line typescript/unbound-method -- it is inspected, not called
    const signal = takesSignal(database.read, 3) ? withTicket(stop.native, ticket) : stop;
    return await deadline.limit(
      database.read(read.sql, read.params, signal, read.caller),
      'MANAGER_QUERY_TIMEOUT',
    );
  } catch (error) {
    stop.abort(error);
    throw error;
  } finally {
    if (ticket !== undefined) ticket.executions--;
  }
}

/** Rejects a stale read on a replica that is not fresh enough. */
export async function rejectAsBehind(replica: Replica): Promise<never> {
  await replica.rejectIfFenced();
  throw managerError('MANAGER_REPLICA_BEHIND', 'The replication lag of this replica exceeds maxStalenessMs.');
}

export class LocalReads {
  readonly #options: LocalReadsOptions;
  readonly #waits = new RecentMaximum();
  readonly #applying: AppliedWatch;
  readonly #shardReads: Counter | null;

  constructor(options: LocalReadsOptions) {
    this.#options = options;
    this.#shardReads = options.metrics.ofShard('shard_reads', options.replica?.group);
    this.#applying = new AppliedWatch(options.clock, applyPollMs, () => options.replica?.log ?? null);
  }

  /** Whether this replica may serve stale reads. */
  get isFresh(): boolean {
    return this.#options.replica?.isFresh === true;
  }

  /** Null without a replica. */
  get appliedIndex(): number | null {
    return this.#options.replica?.log.position().appliedIndex ?? null;
  }

  /** The progress of this replica, for the other nodes; null: there is no replica here. */
  report(): ReplicaReport | null {
    const { clock, replica } = this.#options;
    if (replica === null) return null;
    const { appliedIndex, role } = replica.log.status();
    return { appliedIndex, isLeader: role === 'leader', waitedMs: this.#waits.read(clock.nowMs()) };
  }

  async read(request: LocalRead, deadline: Deadline): Promise<QueryResult> {
    const { balancer, load, metrics, replica } = this.#options;
    const { consistency, minIndex } = request;
    balancer.countServed(request.key ?? undefined);
    load.inFlight++;
    try {
      const database = requireDatabase(this.#options.database, 'query');
      // Without its log, the data here would become outdated unnoticed.
      if (replica === null) throw managerError('MANAGER_REPLICA_BEHIND', 'This node has no running replica.');
      replica.assertCurrent();
      if (consistency !== 'linearizable' && replica.log.mayBeReplaced?.() === true)
        await rejectAsBehind(replica);
      if (consistency === 'stale' && !this.isFresh) {
        metrics.add('reads_behind');
        await rejectAsBehind(replica);
      }
      let index: number | null = null;
      // A barrier covers every position that this history has issued.
      if (
        consistency === 'linearizable' ||
        (minIndex > 0 && mayBeOfEarlierHistory(minIndex, this.appliedIndex ?? 0))
      )
        index = await this.#barrier(replica, request, deadline);
      else if (minIndex > 0) index = await this.#applied(request, deadline);
      replica.assertCurrent();
      try {
        return this.#served(await executeRead(database, request, deadline), index);
      } catch (error) {
        throw databaseError(error, database.retriesReads);
      }
    } catch (error) {
      replica?.assertCurrent();
      throw error;
    } finally {
      load.inFlight--;
    }
  }

  /** Serves a short read, for a caller that has checked the freshness. Null: it is not short, or this replica gets no read index. */
  async readNow(
    read: Read,
    isLinearizable: boolean,
    minIndex: number,
    deadline: Deadline,
  ): Promise<QueryResult | null> {
    const { attemptTimeoutMs, balancer, database, replica } = this.#options;
    let index = isLinearizable || minIndex > 0 ? this.appliedIndex : null;
    try {
      let result = await shortRead(database, read, deadline);
      if (result && isLinearizable && replica !== null) {
        const readAt = index;
        index = await this.#barrier(replica, { barrierMs: attemptTimeoutMs }, deadline.ofRead()).catch(
          () => null,
        );
        if (index === null) return null;
        // Otherwise the result already has every write that was acknowledged before the call.
        if (index !== readAt) result = await shortRead(database, read, deadline);
      }
      if (!result) return null;
      balancer.countServed(undefined);
      return this.#served(result, index);
    } catch (error) {
      // Its database may have closed meanwhile.
      if (replica?.isRetired === true) return null;
      throw error;
    }
  }

  #served({ columns, rows }: QueryRows, index: number | null): QueryResult {
    this.#options.metrics.add('queries_served');
    this.#shardReads?.add();
    return { columns, rows, rowsAffected: 0, lastInsertRowid: null, nodeId: this.#options.nodeId, index };
  }

  /** Waits until this replica has every write that was acknowledged before. @returns an index that covers them. */
  async #barrier(
    replica: Replica,
    { barrierMs = Infinity, isPinned }: Pick<LocalRead, 'barrierMs' | 'isPinned'>,
    deadline: Deadline,
  ): Promise<number> {
    if (replica.isBypassed)
      throw managerError('MANAGER_REPLICA_BEHIND', 'This replica cannot reach the leader.');
    const confirmed = replica.confirmedSoon(deadline);
    if (confirmed !== undefined) await confirmed;
    const call = { timeoutMs: Math.min(deadline.leftMs, barrierMs), signal: deadline.signal };
    const passed = replica.barrier(call, isPinned !== true);
    // Raft checks its timeouts only at heartbeats, which is too late for the caller's own.
    const index = await (call.timeoutMs < barrierMs
      ? deadline.limit(passed, 'MANAGER_QUERY_TIMEOUT')
      : passed);
    // A transaction may be acknowledged while its changes are not applied here before its outcome is known.
    await replica.decided(deadline);
    // Includes the changes of that transaction.
    return Math.max(index, this.appliedIndex ?? 0);
  }

  /** Waits until this replica has applied `minIndex`. */
  async #applied({ minIndex, isPinned }: LocalRead, deadline: Deadline): Promise<number> {
    const { attemptTimeoutMs, clock, replica } = this.#options;
    const longWrites = replica?.longWrites;
    const startMs = clock.nowMs();
    const giveUpMs = startMs + attemptTimeoutMs / 2;
    let hasWaited = false;
    for (;;) {
      replica?.assertCurrent();
      const duringLongWrite = longWrites?.visibleIndex ?? null;
      const applied = duringLongWrite ?? this.appliedIndex ?? 0;
      if (applied >= minIndex) {
        if (hasWaited) this.#waits.note(clock.nowMs() - startMs, clock.nowMs());
        return applied;
      }
      if (!hasWaited) {
        hasWaited = true;
        this.#options.metrics.add('reads_waited');
        replica?.log.applyNow();
        continue;
      }
      if (
        clock.nowMs() > giveUpMs ||
        deadline.leftMs <= 0 ||
        (duringLongWrite !== null && isPinned !== true)
      ) {
        const isUnknown = minIndex > (replica?.log.status().lastIndex ?? Infinity);
        throw managerError(
          'MANAGER_REPLICA_BEHIND',
          `This replica has applied index ${applied}, but the read requires index ${minIndex}.${isUnknown ? beyondLogHint : ''}`,
        );
      }
      const leftMs = Math.min(longWrites ? longMs : Infinity, Math.max(0, giveUpMs - clock.nowMs()) + 1);
      await deadline.sleep(leftMs, (wake) => this.#applying.until(minIndex, wake));
      deadline.check('MANAGER_QUERY_TIMEOUT');
    }
  }
}
