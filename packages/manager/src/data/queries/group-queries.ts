/**
 * Executes the queries of one Raft group's database: a write through the write pipeline, a read on the replica that the balancer picks,
 * which may be this node. It also limits the queries in flight.
 */
import { Shares } from '@cluster/core/support';
import type { QueryResult, SqlValue } from '@cluster/transactions';
import { withNumbers } from '@cluster/transactions/database';
import { Deadline, renewableDeadline } from '../../base/deadline.ts';
import { managerError } from '../../base/errors.ts';
import { identityOf } from '../../network/messaging/writer-wire.ts';
import { requireDatabase } from './database-error.ts';
import type { QueryOptions } from './options.ts';
import type { OwnWrites, ReadNeeds } from './own-writes.ts';
import type { Route } from './ports.ts';
import { LocalReads, type LocalReadsOptions } from './reads/local-reads.ts';
import { type ReadRequest, ReadRouter, type ReadRouterOptions } from './reads/read-router.ts';
import { ReplicaChoice, type ReplicaChoiceOptions, type RouteRequest } from './reads/replica-choice.ts';
import { classifyStatement, type Statement } from './statement.ts';
import {
  isClient,
  type Write,
  WritePipeline,
  type WritePipelineOptions,
  type Writing,
} from './writes/write-pipeline.ts';

export interface GroupQueriesOptions
  extends
    WritePipelineOptions,
    LocalReadsOptions,
    Pick<ReadRouterOptions, 'budget' | 'isStopped' | 'ping' | 'send' | 'waitsForReplica'>,
    Pick<ReplicaChoiceOptions, 'leader' | 'replicasOf'> {
  readonly group: number;
  readonly queryTimeoutMs: number;
  readonly maxPending: number;
  /** Called for every query, also when no node could take it. */
  readonly onRouted?: () => void;
}

/** Where a query comes from. It is separate from the options, because copying them takes longer than a short query. */
interface Origin extends Pick<RouteRequest, 'ownerId'> {
  /** The identity for which it is executed. Default: this node. */
  readonly actor?: string | undefined;
  /** As in `Writing`. */
  readonly node?: string | undefined;
  /** Another node has chosen this one: a read runs here. */
  readonly isRouted?: boolean | undefined;
  /** The writes of the caller, which a read sees by default; absent: the caller checks that itself. */
  readonly own?: OwnWrites;
}

type Options = { readonly [Name in keyof QueryOptions]?: QueryOptions[Name] | undefined };

/** The other strategies spread queries over the replicas, whatever that costs. */
const seekQuickest: ReadonlySet<unknown> = new Set(['adaptive', 'locality-aware']);

export class GroupQueries {
  readonly options: GroupQueriesOptions;
  readonly choice: ReplicaChoice;
  readonly local: LocalReads;
  readonly #router: ReadRouter;
  readonly #writes: WritePipeline;
  readonly #self: string;
  /** Queries in flight, by sender. */
  readonly #pending: Shares;

  constructor(options: GroupQueriesOptions) {
    const { database, load, maxPending, nodeId, replica } = options;
    this.options = options;
    this.#self = identityOf('node', nodeId);
    this.#pending = new Shares(maxPending);
    this.#writes = new WritePipeline(options);
    this.local = new LocalReads(options);
    const isFresh = (): boolean => this.local.isFresh;
    this.choice = new ReplicaChoice({
      ...options,
      log: replica?.log ?? null,
      isFresh,
      hasDatabase: database !== null,
    });
    this.#router = new ReadRouter({
      ...options,
      choice: this.choice,
      pick: ({ key, minIndex, ownerId, priority, sessionId, sql }, exclude) =>
        this.pick({ readOnly: true, sql, key, sessionId, ownerId, minIndex, exclude, priority }),
      local: {
        nodeId,
        read: (request, deadline) => this.local.read(request, deadline),
        load: () => load.report(),
      },
    });
  }

  get pending(): number {
    return this.#pending.total;
  }

  stop(): void {
    this.#writes.stop();
  }

  /** Counts a query as in flight, until `leave`. @throws ClusterError `MANAGER_OVERLOADED` */
  enter(actor: string): void {
    const { maxPending } = this.options;
    if (isClient(actor) ? this.#pending.fits(actor) : this.pending < maxPending)
      return this.#pending.add(actor);
    throw managerError(
      'MANAGER_OVERLOADED',
      isClient(actor)
        ? `${actor} has reached its fair share of ${this.#pending.of(actor)} queries in flight on this node.`
        : `This node has reached its limit of ${maxPending} queries in flight.`,
    );
  }

  leave(actor: string): void {
    this.#pending.remove(actor);
  }

  /** @throws the database's error for an invalid statement, which counts as a failed query. */
  classify(text: string, params: readonly SqlValue[]): Statement {
    try {
      return classifyStatement(requireDatabase(this.options.database, 'query'), text, params);
    } catch (error) {
      this.options.metrics.add('queries_failed');
      throw error;
    }
  }

  /** Runs a query of the application. */
  async query(text: string, options: QueryOptions = {}, origin: Origin = {}): Promise<QueryResult> {
    const { actor = this.#self } = origin;
    this.enter(actor);
    try {
      const { sql, params } = withNumbers(text, options.params, 'query(options.params)');
      const deadline = renewableDeadline(this.options.clock, this.options.queryTimeoutMs, options);
      return await this.execute(this.classify(sql, params), options, origin, deadline);
    } finally {
      this.leave(actor);
    }
  }

  /** Routes and runs a statement, and records its latency. */
  async execute(
    statement: Statement,
    options: Options,
    origin: Origin,
    deadline: Deadline,
  ): Promise<QueryResult> {
    const { clock, metrics } = this.options;
    const { actor = this.#self, node, own } = origin;
    const startMs = clock.nowMs();
    try {
      deadline.checkFirst('MANAGER_QUERY_TIMEOUT');
      const before = own?.index ?? 0;
      const result = await (statement.readOnly
        ? this.#read(statement, options, origin, deadline.ofRead())
        : this.write(
            statement,
            options,
            { actor, node },
            own === undefined ? 'network' : 'application',
            deadline,
          ));
      if (!statement.readOnly) own?.written(result, before);
      metrics.queryTook(clock.nowMs() - startMs);
      return result;
    } catch (error) {
      metrics.add('queries_failed');
      throw error;
    }
  }

  write(
    statement: Statement,
    options: Options,
    { actor, isShortened, node }: Writing,
    source: Write['source'],
    deadline: Deadline,
  ): Promise<QueryResult> {
    const { sql, params, idempotencyKey = options.idempotencyKey } = statement;
    const { priority, session } = options;
    const database = requireDatabase(this.options.database, 'query');
    return this.#writes.write(
      { database, sql, params, idempotencyKey, session, priority, actor, node, isShortened, source },
      deadline,
    );
  }

  /** @returns null when no node can take the query. */
  pick(request: RouteRequest): Route | null {
    const route = this.choice.pick(request);
    if (route !== null) this.options.metrics.add('routes_given');
    this.options.onRouted?.();
    return route;
  }

  /** The node that would serve the query now, and why. */
  async explain(request: RouteRequest, own: OwnWrites): Promise<string | null> {
    const { database, nodeId } = this.options;
    const { ownerId, params = [], readOnly, sql = '' } = request;
    if (readOnly && this.#mayReadNow(request, { ownerId, own })) {
      // Only the database knows which statements are short, and it tells by executing them.
      const isShort = await (async () => database?.readNow?.(sql, params))().catch(() => null);
      if (isShort) return `${nodeId}: short read on the local replica, cheaper than routing it`;
    }
    return this.choice.explain(request);
  }

  async #read(
    statement: Statement,
    options: Options,
    origin: Origin,
    deadline: Deadline,
  ): Promise<QueryResult> {
    const { sql, params } = statement;
    const { consistency: level = 'read-your-writes', key, priority, sessionId } = options;
    const required = options.minIndex ?? 0;
    const { actor: caller = this.#self, ownerId } = origin;
    if (this.#mayReadNow(options, origin)) {
      const result = await this.local.readNow(statement, level === 'linearizable', required, deadline);
      if (result !== null) {
        this.options.onRouted?.();
        return result;
      }
    }
    const own = required === 0 ? origin.own : undefined;
    const read = ({ consistency, minIndex }: ReadNeeds): Promise<QueryResult> =>
      origin.isRouted === true
        ? this.local.read({ sql, params, consistency, minIndex, key, caller, isPinned: true }, deadline)
        : this.#readCoalesced(
            { sql, params, consistency, minIndex, key, priority, sessionId, ownerId, caller, own },
            deadline,
          );
    if (level !== 'read-your-writes') return read({ consistency: level, minIndex: required });
    if (origin.own === undefined) return read({ consistency: 'stale', minIndex: required });
    const result = await origin.own.read(required, read);
    return required === 0 ? { ...result, index: null } : result;
  }

  /** Whether this replica could serve a short read immediately, which is cheaper than routing it. */
  #mayReadNow(
    { consistency, key, minIndex = 0, sessionId }: Options,
    { ownerId = null, own }: Origin,
  ): boolean {
    const { balancer, database } = this.options;
    const isFree = key === undefined && sessionId === undefined && ownerId === null;
    if (database?.readNow === undefined || !isFree || !seekQuickest.has(balancer.strategy)) return false;
    const isOfOwn = consistency === undefined || consistency === 'read-your-writes';
    const needs = (isOfOwn ? own?.needs(minIndex) : undefined) ?? { consistency: 'stale', minIndex };
    // After a transaction, `own` has to learn the index from a routed read.
    return (
      needs.consistency !== 'linearizable' &&
      (this.local.appliedIndex ?? -1) >= needs.minIndex &&
      this.local.isFresh
    );
  }

  /** Coalesces identical concurrent stale reads of a hot key. */
  async #readCoalesced(request: ReadRequest, deadline: Deadline): Promise<QueryResult> {
    const { balancer, clock, queryTimeoutMs } = this.options;
    const { key, sql, params, consistency, minIndex, sessionId } = request;
    const isShared = key !== undefined && consistency === 'stale' && sessionId === undefined;
    if (!isShared || !balancer.isHotKey(key)) return this.#router.read(request, deadline);
    const question = JSON.stringify([
      this.options.group,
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
}
