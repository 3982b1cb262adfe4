/**
 * Executes the queries of one database: a write through `write-pipeline.ts`, a read on the replica that the balancer picks, which may be this node.
 *
 * Any node accepts a query and routes it. A query that another node has already routed here is never forwarded again, so
 * it cannot loop. Every response carries the load of the serving node, since load reports by gossip would be a second
 * old.
 */
import { type CallOptions, failureOf, Shares } from '@cluster/core';
import type { Database, QueryResult, SessionMark, SqlParams, SqlValue } from '@cluster/transactions';
import { withNumbers } from '@cluster/transactions/database';
import type { BalancerPort, Route } from './ports.ts';
import type { Replica } from '../replication/replica.ts';
import type { MessengerComponent, PeerContext } from '../messaging/ports.ts';
import type { RetryBudget } from './retry-budget.ts';
import { Deadline, renewableDeadline } from '../deadline.ts';
import { managerError, resultUndeliverable } from '../errors.ts';
import type { ReplicaReport } from '../messaging/control-schemas.ts';
import { splitIdempotencyKey } from './idempotency-key.ts';
import type { LoadMeter } from './load.ts';
import { errorForSender } from '../messaging/control.ts';
import type { ClusterMessageInput, MessageOf } from '../messaging/messages.ts';
import { actorOf, markOf } from '../messaging/session-owner.ts';
import { identityOf } from '../messaging/writer-wire.ts';
import type { Priority } from '../types.ts';
import { mayBeOfEarlierHistory } from '../replication/earlier-history.ts';
import { rejectionIndex } from '../replication/write-outcome.ts';
import { AppliedWatch } from '../replication/applied-watch.ts';
import type { OwnWrites, ReadNeeds } from './own-writes.ts';
import { longMs } from '../replication/progress/replica-progress.ts';
import { RecentMaximum } from './recent-maximum.ts';
import { databaseError, rowsToSend } from './database-error.ts';
import { beyondLogHint, type ReadRequest, ReadRouter, type ReadRouterOptions } from './read-router.ts';
import type { RemotePort } from './remote.ts';
import { ReplicaChoice, type ReplicaChoiceOptions, type RouteRequest } from './replica-choice.ts';
import { isClient, WritePipeline, type WritePipelineOptions } from './write-pipeline.ts';
import { shortRead } from './short-read.ts';

/** The consistency level of a read; see {@link QueryOptions.consistency}. */
export type Consistency = 'read-your-writes' | 'linearizable' | 'stale';

/** Options of a query. */
export interface QueryOptions extends CallOptions {
  /**
   * The Raft group: 0 for `database`, or that of a shard. `minIndex`, `session` and `idempotencyKey` apply within that group. Default: 0,
   * or a client's default database.
   */
  readonly group?: number;
  /** Positional parameters (`?`) as an array, or named parameters (`:name`) as an object. */
  readonly params?: SqlParams;
  /**
   * The consistency level of a read:
   *
   * - `read-your-writes` (default): it sees every write that this manager or client has completed, on any replica. It may miss the writes
   *   of others from the last `maxStalenessMs`.
   * - `linearizable`: it sees every acknowledged write. It gets a read index from the leader, and waits until the replica has applied it.
   * - `stale`: the current state of any replica, at most `maxStalenessMs` old.
   *
   * A write is always linearizable.
   */
  readonly consistency?: Consistency;
  /** The read waits until its replica has applied this log index. Pass the `index` of another process's write to read that write. */
  readonly minIndex?: number;
  /** The client session and sequence number that make a retried write idempotent. Default: the manager's own session. */
  readonly session?: SessionMark;
  /**
   * Applies a write at most once per key, whichever node or client sends it: for 24 hours, a write with the same key, statement and
   * parameters changes nothing and returns the first result. A different write with that key fails with `SQL_IDEMPOTENCY_KEY_REUSED`.
   * 1 to 256 characters. Reads ignore it.
   */
  readonly idempotencyKey?: string | undefined;
  /** The key that the query accesses. It selects the `replicas` of the key, and enables hot key mitigation. */
  readonly key?: string;
  /** Sticky session: reads with the same ID go to the same node while it responds. */
  readonly sessionId?: string;
  /** Default `Normal`. */
  readonly priority?: Priority;
}

export interface QueryServiceOptions
  extends
    WritePipelineOptions,
    Pick<ReadRouterOptions, 'isStopped'>,
    Pick<ReplicaChoiceOptions, 'replicasOf'> {
  readonly group: number;
  readonly database: Database | null;
  readonly balancer: BalancerPort;
  readonly budget: RetryBudget;
  readonly load: LoadMeter;
  readonly queryTimeoutMs: number;
  readonly maxPending: number;
  /** Called for every query, also when no node could take it. */
  readonly onRouted?: () => void;
  /** The leader according to other nodes, while this one has no replica. */
  readonly leader?: () => string | null;
  readonly send: RemotePort['query'];
  readonly ping: MessengerComponent['ping'];
}

/** Where a query comes from. It is separate from the options, because copying them takes longer than a short query. */
interface Origin extends Pick<RouteRequest, 'ownerId'> {
  /** The identity for which it is executed. Default: this node. */
  readonly actor?: string | undefined;
  /** Another node has chosen this one: a read runs here. */
  readonly isRouted?: boolean | undefined;
  /** The writes of the caller, which a read sees by default; absent: the caller checks that itself. */
  readonly own?: OwnWrites;
  /** Set for a query from the network. It replaces the timeout and the signal in the options. */
  readonly deadline?: Deadline;
}

interface LocalRead extends Pick<ReadRequest, 'sql' | 'params' | 'consistency' | 'minIndex' | 'caller'> {
  readonly key?: string | null | undefined;
  /** Limits the wait for a leader, so that the sender can retry on the other side of a partition. */
  readonly barrierMs?: number;
  /** Whether the caller has to stay on this node, instead of trying a replica that has finished a long write. */
  readonly isPinned?: boolean;
}

const applyPollMs = 2;
/** The other strategies spread queries over the replicas, whatever that costs. */
const seekQuickest: ReadonlySet<unknown> = new Set(['adaptive', 'locality-aware']);

const overloaded = (why: string): Promise<never> => Promise.reject(managerError('MANAGER_OVERLOADED', why));

/** Runs a read with the requirements of its consistency. */
async function readWithConsistency(
  { consistency = 'read-your-writes', minIndex = 0 }: QueryOptions,
  own: OwnWrites | undefined,
  read: (needs: ReadNeeds) => Promise<QueryResult>,
): Promise<QueryResult> {
  if (consistency !== 'read-your-writes') return read({ consistency, minIndex });
  if (own === undefined) return read({ consistency: 'stale', minIndex });
  const result = await own.read(minIndex, read);
  return minIndex === 0 ? { ...result, index: null } : result;
}

export class QueryService {
  readonly #options: QueryServiceOptions;
  readonly #choice: ReplicaChoice;
  readonly #router: ReadRouter;
  readonly #waits = new RecentMaximum();
  readonly #self: string;
  /** Queries in flight, by sender. */
  readonly #pending: Shares;
  readonly #writes: WritePipeline;
  readonly #applying: AppliedWatch;

  constructor(options: QueryServiceOptions) {
    this.#options = options;
    this.#self = identityOf('node', options.nodeId);
    this.#pending = new Shares(options.maxPending);
    const log = options.replica?.log ?? null;
    const isFresh = (): boolean => this.#isFresh;
    this.#applying = new AppliedWatch(options.clock, applyPollMs, () => log);
    this.#writes = new WritePipeline(options);
    this.#choice = new ReplicaChoice({ ...options, log, isFresh, hasDatabase: options.database !== null });
    this.#router = new ReadRouter({
      ...options,
      choice: this.#choice,
      pick: (request) => this.pick(request),
      local: {
        nodeId: options.nodeId,
        read: (request, deadline) => this.#readHere(request, deadline),
        load: () => options.load.report(),
      },
    });
  }

  get pending(): number {
    return this.#pending.total;
  }

  stop(): void {
    this.#writes.stop();
  }

  /** Runs a query of this node. */
  query(text: string, options: QueryOptions = {}, origin: Origin = {}): Promise<QueryResult> {
    const { maxPending } = this.#options;
    const { actor = this.#self } = origin;
    if (isClient(actor)) return this.#ofClient(actor, () => this.#query(text, options, origin));
    if (this.pending >= maxPending)
      return overloaded(`This node has reached its limit of ${maxPending} queries in flight.`);
    return this.#count(actor, this.#query(text, options, origin));
  }

  /** Runs a client's query, unless the client already has its fair share in flight. */
  #ofClient<T>(client: string, work: () => Promise<T>): Promise<T> {
    if (!this.#pending.fits(client))
      return overloaded(
        `${client} has reached its fair share of ${this.#pending.of(client)} queries in flight on this node.`,
      );
    return this.#count(client, work());
  }

  #count<T>(caller: string, call: Promise<T>): Promise<T> {
    this.#pending.add(caller);
    const end = (): void => this.#pending.remove(caller);
    call.then(end, end);
    return call;
  }

  async #query(text: string, options: QueryOptions, origin: Origin): Promise<QueryResult> {
    const { clock, queryTimeoutMs } = this.#options;
    const { key, priority, session, sessionId } = options;
    const { own, ownerId, actor: caller = this.#self } = origin;
    const { sql: given, idempotencyKey = options.idempotencyKey } = splitIdempotencyKey(text);
    const { sql, params } = withNumbers(given, options.params, 'query(options.params)');
    const deadline = origin.deadline ?? renewableDeadline(clock, queryTimeoutMs, options);
    const startMs = clock.nowMs();
    try {
      const database = this.#database();
      const { readOnly } = database.classify(sql, params);
      deadline.checkFirst('MANAGER_QUERY_TIMEOUT');
      const answer = readOnly ? await this.#readNow(sql, params, options, origin, deadline) : null;
      if (answer !== null) {
        this.#options.metrics.queryTook(clock.nowMs() - startMs);
        return answer;
      }
      const source = own === undefined ? 'network' : 'application';
      const write = (): Promise<QueryResult> =>
        this.#writes.write(
          { database, sql, params, idempotencyKey, session, priority, actor: caller, source },
          deadline,
        );
      const read = (needs: ReadNeeds): Promise<QueryResult> =>
        origin.isRouted === true
          ? this.#readHere({ sql, params, ...needs, key, caller, isPinned: true }, deadline.ofRead())
          : this.#readCoalesced(
              {
                sql,
                params,
                ...needs,
                key,
                priority,
                sessionId,
                ownerId,
                caller,
                own: options.minIndex ? undefined : own,
              },
              deadline.ofRead(),
            );
      const result = await (readOnly
        ? readWithConsistency(options, own, read)
        : own === undefined
          ? write()
          : own.write(write));
      this.#options.metrics.queryTook(clock.nowMs() - startMs);
      return result;
    } catch (error) {
      this.#options.metrics.add('queries_failed');
      throw error;
    }
  }

  /** Serves a `Query` from the network. A failed statement is an ordinary response, and every response carries the load. */
  async serve(message: MessageOf<'Query'>, context: PeerContext): Promise<ClusterMessageInput> {
    const { clock, nodeId, load } = this.#options;
    let isApplied = false;
    try {
      const deadline = new Deadline(clock, message.timeoutMs, () => context.signal);
      const actor = actorOf(message, context);
      const execute = (): Promise<QueryResult> =>
        message.routed
          ? this.#executeHere(message, actor, deadline)
          : this.#gateway(message, actor, deadline);
      const result = await (context.role === 'client' ? this.#ofClient(actor, execute) : execute());
      isApplied = message.session !== null;
      // Other nodes choose replicas by their applied index.
      const appliedIndex = context.role === 'node' ? this.#appliedIndex() : null;
      return {
        kind: 'QueryResult',
        columns: [...result.columns],
        rows: rowsToSend(result),
        rowsAffected: result.rowsAffected,
        lastInsertRowid: result.lastInsertRowid,
        nodeId: result.nodeId,
        index: result.index ?? appliedIndex,
        failure: null,
        load: load.report(),
      };
    } catch (error) {
      const failure = errorForSender(nodeId, databaseError(error));
      return {
        kind: 'QueryResult',
        nodeId,
        index: rejectionIndex(error),
        failure: failureOf(isApplied ? resultUndeliverable(failure) : failure),
        load: load.report(),
      };
    }
  }

  /** @returns null when no node can take the query. */
  pick(request: RouteRequest): Route | null {
    const route = this.#choice.pick(request);
    if (route !== null) this.#options.metrics.add('routes_given');
    this.#options.onRouted?.();
    return route;
  }

  /** The node that would serve the query now, and why. */
  async explain(request: RouteRequest, own: OwnWrites): Promise<string | null> {
    const { database, nodeId } = this.#options;
    if (request.readOnly && this.#mayReadNow(request, { ownerId: request.ownerId, own })) {
      // Only the database knows which statements are short, and it tells by executing them.
      const isShort = await (async () => database?.readNow?.(request.sql ?? '', []))().then(
        Boolean,
        () => false,
      );
      if (isShort) return `${nodeId}: short read on the local replica, cheaper than routing it`;
    }
    return this.#choice.explain(request);
  }

  /** Records the progress that a replica has reported. */
  reported(nodeId: string, report: ReplicaReport): void {
    this.#choice.reported(nodeId, report);
  }

  /** The progress of this replica, for the other nodes; null: there is no replica here. */
  replicaReport(): ReplicaReport | null {
    const { clock, replica } = this.#options;
    if (replica === null) return null;
    const { appliedIndex, role } = replica.log.status();
    return { appliedIndex, isLeader: role === 'leader', waitedMs: this.#waits.read(clock.nowMs()) };
  }

  /** Whether this node's replica may serve stale reads. */
  get #isFresh(): boolean {
    return this.#options.replica?.freshness.isFresh ?? false;
  }

  /** Null without a log. */
  #appliedIndex(): number | null {
    return this.#options.replica?.log.position().appliedIndex ?? null;
  }

  #database(): Database {
    const { database } = this.#options;
    if (database === null)
      throw managerError('MANAGER_DATABASE_REQUIRED', 'This node has no database to query.');
    return database;
  }

  async #gateway(message: MessageOf<'Query'>, actor: string, deadline: Deadline): Promise<QueryResult> {
    const { sql, params, key, consistency, minIndex } = message;
    const session = markOf(message, actor);
    // The sender retries a failed query, which is safe only with its own session mark.
    if (session === null && !this.#database().classify(splitIdempotencyKey(sql).sql, params).readOnly) {
      throw managerError(
        'MANAGER_SESSION_REQUIRED',
        'A write must carry a client session and a sequence number.',
      );
    }
    const options = {
      params,
      consistency,
      minIndex,
      ...(session === null ? {} : { session }),
      ...(key === null ? {} : { key }),
    };
    return this.#query(sql, options, { actor, deadline });
  }

  async #executeHere(message: MessageOf<'Query'>, actor: string, deadline: Deadline): Promise<QueryResult> {
    const { params } = message;
    const session = markOf(message, actor);
    const { sql, idempotencyKey } = splitIdempotencyKey(message.sql);
    const database = this.#database();
    if (database.classify(sql, params).readOnly)
      return this.#readHere(
        { caller: actor, ...message, sql, barrierMs: this.#options.attemptTimeoutMs },
        deadline.ofRead(),
      );
    if (session === null)
      throw managerError(
        'MANAGER_SESSION_REQUIRED',
        'A write must carry a client session and a sequence number.',
      );
    return this.#writes.write(
      { database, sql, params, idempotencyKey, session, actor, source: 'routed' },
      deadline,
    );
  }

  /**
   * Serves a query locally if this replica can do so immediately, which is cheaper than routing it. Null if it cannot,
   * or if the query belongs on another node. A linearizable one shares the read barrier with all others of this node.
   */
  async #readNow(
    sql: string,
    params: readonly SqlValue[],
    options: QueryOptions,
    origin: Origin,
    deadline: Deadline,
  ): Promise<QueryResult | null> {
    const { attemptTimeoutMs, balancer, database, metrics, nodeId, onRouted, replica } = this.#options;
    if (!this.#mayReadNow(options, origin)) return null;
    const isLinearizable = options.consistency === 'linearizable';
    let index = isLinearizable || (options.minIndex ?? 0) > 0 ? this.#appliedIndex() : null;
    let result = await shortRead(database, sql, params, deadline);
    if (result && isLinearizable && replica !== null) {
      const readAt = index;
      // If this replica gets no read index, the router tries the others.
      index = await this.#barrier(replica, { barrierMs: attemptTimeoutMs }, deadline.ofRead()).catch(
        () => null,
      );
      if (index === null) return null;
      // Otherwise the result already has every write that was acknowledged before the call.
      if (index !== readAt) result = await shortRead(database, sql, params, deadline);
    }
    if (!result) return null;
    metrics.add('queries_served');
    balancer.countServed(undefined);
    onRouted?.();
    const { columns, rows } = result;
    return { columns, rows, rowsAffected: 0, lastInsertRowid: null, nodeId, index };
  }

  #mayReadNow(
    {
      consistency,
      key,
      minIndex = 0,
      sessionId,
    }: Pick<QueryOptions, 'consistency'> & Pick<RouteRequest, 'key' | 'minIndex' | 'sessionId'>,
    { ownerId = null, own }: Origin,
  ): boolean {
    const { balancer, database } = this.#options;
    const isFree = key === undefined && sessionId === undefined && ownerId === null;
    if (database?.readNow === undefined || !isFree || !seekQuickest.has(balancer.strategy)) return false;
    const isOfOwn = consistency === undefined || consistency === 'read-your-writes';
    const needs = (isOfOwn ? own?.needs(minIndex) : undefined) ?? { consistency: 'stale', minIndex };
    // After a transaction, `own` has to learn the index from a routed read.
    return (
      needs.consistency !== 'linearizable' && (this.#appliedIndex() ?? -1) >= needs.minIndex && this.#isFresh
    );
  }

  /** Coalesces identical concurrent stale reads of a hot key. */
  async #readCoalesced(request: ReadRequest, deadline: Deadline): Promise<QueryResult> {
    const { balancer, clock, queryTimeoutMs } = this.#options;
    const { key, sql, params, consistency, minIndex, sessionId } = request;
    const isShared = key !== undefined && consistency === 'stale' && sessionId === undefined;
    if (!isShared || !balancer.isHotKey(key)) return this.#router.read(request, deadline);
    const question = JSON.stringify([
      this.#options.group,
      minIndex,
      sql,
      ...params.map((one) => `${typeof one} ${String(one)}`),
    ]);
    const answer = balancer.coalesce(key, question, () =>
      // Other callers may wait for the same response, so this caller's signal must not cancel it.
      this.#router.read(request, new Deadline(clock, queryTimeoutMs, undefined).ofRead()),
    );
    const result = await deadline.limit(answer, 'MANAGER_QUERY_TIMEOUT');
    return { ...result, rows: result.rows.map((row) => [...row]) };
  }

  #readHere(request: LocalRead, deadline: Deadline): Promise<QueryResult> {
    this.#options.balancer.countServed(request.key ?? undefined);
    return this.#options.load.count(() => this.#readFresh(request, deadline));
  }

  async #readFresh(request: LocalRead, deadline: Deadline): Promise<QueryResult> {
    const { metrics, nodeId, replica } = this.#options;
    const database = this.#database();
    let index: number | null = null;
    // Without its log, the data here would become outdated unnoticed.
    if (replica === null) throw managerError('MANAGER_REPLICA_BEHIND', 'This node has no running replica.');
    if (request.consistency === 'stale' && !this.#isFresh) {
      metrics.add('reads_behind');
      await replica.rejectIfFenced();
      throw managerError(
        'MANAGER_REPLICA_BEHIND',
        'The replication lag of this replica exceeds maxStalenessMs.',
      );
    }
    // A barrier covers every position that this history has issued.
    if (
      request.consistency === 'linearizable' ||
      (request.minIndex > 0 && mayBeOfEarlierHistory(request.minIndex, this.#appliedIndex() ?? 0))
    ) {
      index = await this.#barrier(replica, request, deadline);
    } else if (request.minIndex > 0) {
      index = await this.#applied(request, deadline);
    }
    try {
      const { columns, rows } =
        (await shortRead(database, request.sql, request.params, deadline)) ??
        (await deadline.run(
          (signal) => database.read(request.sql, request.params, signal, request.caller),
          'MANAGER_QUERY_TIMEOUT',
        ));
      metrics.add('queries_served');
      return { columns, rows, rowsAffected: 0, lastInsertRowid: null, nodeId, index };
    } catch (error) {
      throw databaseError(error, database.retriesReads);
    }
  }

  /** Waits until this replica has every write that was acknowledged before. @returns an index that covers them. */
  async #barrier(
    replica: Replica,
    { barrierMs = Infinity, isPinned }: Pick<LocalRead, 'barrierMs' | 'isPinned'>,
    deadline: Deadline,
  ): Promise<number> {
    if (replica.isBypassed)
      throw managerError('MANAGER_REPLICA_BEHIND', 'This replica cannot reach the leader.');
    const call = { timeoutMs: Math.min(deadline.leftMs, barrierMs), signal: deadline.signal };
    const index = await replica.barrier(call, isPinned !== true);
    // A transaction may be acknowledged while its changes are not applied here before its outcome is known.
    await replica.shard?.decided(deadline);
    // Includes the changes of that transaction.
    return Math.max(index, this.#appliedIndex() ?? 0);
  }

  /** Waits until this replica has applied `minIndex`. */
  async #applied({ minIndex, isPinned }: LocalRead, deadline: Deadline): Promise<number> {
    const { attemptTimeoutMs, clock, replica } = this.#options;
    const longWrites = replica?.longWrites;
    const startMs = clock.nowMs();
    const giveUpMs = startMs + attemptTimeoutMs / 2;
    let hasWaited = false;
    for (;;) {
      const duringLongWrite = longWrites?.visibleIndex ?? null;
      const applied = duringLongWrite ?? this.#appliedIndex() ?? 0;
      if (applied >= minIndex) {
        if (hasWaited) this.#waits.note(clock.nowMs() - startMs, clock.nowMs());
        return applied;
      }
      if (!hasWaited) {
        hasWaited = true;
        this.#options.metrics.add('reads_waited');
        replica?.log.applyAtOnce();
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
