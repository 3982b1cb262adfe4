/** The facade of the cluster. See README.md for what it guarantees. */
import { type Address, type CallOptions, type Clients, rules, throwIfAborted } from '@cluster/core';
import type { NamedLeases } from '@cluster/leases';
import type { Sessions } from '@cluster/sessions';
import {
  type AppliedEntry,
  type AsObjects,
  type Database,
  type QueryResult,
  type QueryRows,
  type RowObjects,
  type SqlValue,
  Transactions,
} from '@cluster/transactions';
import { withNumbers, withRowsAs } from '@cluster/transactions/internal';
import { calls, certificateName } from './arguments.ts';
import { type ChangeOptions, followChanges } from './changes/change-feed.ts';
import { patienceMs } from './changes/change-source.ts';
import type { LogComponent } from './replication/ports.ts';
import type { MemberView } from './membership/ports.ts';
import type { QuorumView } from './quorum/ports.ts';
import type { RevocationsComponent } from './coordination/ports.ts';
import type { Route } from './queries/ports.ts';
import { backupOf } from './replication/backup.ts';
import { handleBuiltInMessages } from './built-in-messages.ts';
import { Departure } from './leave/departure.ts';
import type { Environment } from './environment.ts';
import { inspect } from './health/inspection.ts';
import { Lifecycle } from './lifecycle/lifecycle.ts';
import { LeaseAccess } from './coordination/lease-access.ts';
import { LogWrites } from './queries/log-writes.ts';
import type { NodeSessions } from './sessions/node-sessions.ts';
import { openSessions } from './sessions/open-sessions.ts';
import { answerOthers } from './own-answers.ts';
import { ReplicaReads } from './queries/replica-reads.ts';
import { RunningNode } from './running-node.ts';
import { type JoinRequest, Runtime } from './runtime.ts';
import type { Services } from './services.ts';
import { SessionAccess } from './sessions/session-access.ts';
import { traceOf } from './debug/trace-text.ts';
import { SeedSearch } from './bootstrap/seed-search.ts';
import { farewellMs } from './config.ts';
import { Deadline } from './deadline.ts';
import { asClusterError, logMissing, managerError } from './errors.ts';
import { type ClusterStatus, type NodeHealth, nodeHealth, surveyStatus } from './health/cluster-status.ts';
import { logEvent } from './health/event-log.ts';
import type { HealthReport } from './health/health-check.ts';
import type { AllMetrics } from './health/metrics.ts';
import { surveyPaths } from './health/path-survey.ts';
import { ClusterMetadata } from './membership/cluster-metadata.ts';
import type { Leadership } from './replication/leadership.ts';
import { toNodeInfo } from './membership/node-info.ts';
import { PartitionWatch } from './membership/partition-watch.ts';
import type { RosterChanges } from './replication/roster.ts';
import { type Survival, survivalOf } from './health/survival.ts';
import {
  type BroadcastOutcome,
  type MessageHandler,
  noOptions,
  type SendMessageOptions,
} from './messaging/dispatcher.ts';
import { type ClusterMessage, type ClusterMessageInput, type MessageKind } from './messaging/messages.ts';
import type { ProposeOptions, ProposeResult, ReadOptions, RouteOptions } from './queries/options.ts';
import type { QueryOptions } from './queries/query-service.ts';
import type { RouteRequest } from './queries/replica-choice.ts';
import type { RowsOptions, RowStreams } from './queries/row-streams.ts';
import { checkRestartOptions, type RollingRestartOptions } from './restart/service.ts';
import { statementSpan, withNodeId } from './tracing/statement-span.ts';
import { callSpan, type Span, type SpanAttributes, type Tracing } from './tracing/tracing.ts';
import type { ClusterEvent, LifecycleState, NodeInfo, PathMatrix, RoutingStrategy } from './types.ts';

const noEndpoint = (): never => {
  throw managerError('MANAGER_NO_ENDPOINT', 'No node is alive and connected that could serve it.');
};

/** The part of a `ClusterNetworkManager` that runs everywhere; `@cluster/manager/node` adds sockets, files and `create()`. */
export class PortableManager implements AsyncDisposable {
  /** Sessions: state that lives at one node at a time, with a copy at another. */
  readonly sessions: Sessions;
  /** Leases by name: one holder at a time in the whole cluster. */
  readonly leases: NamedLeases;
  /** Transactions over several databases: all of one happens, or nothing. */
  readonly transactions: Transactions;
  /** The leader of the replicated log, as this node knows it. Once a program asks, the log no longer rests (`raft.rests`). */
  readonly leadership: Leadership;
  /** A key-value map of every node, each written by its owner and held by all. */
  readonly metadata: ClusterMetadata;
  /** The database that `create()` was given. */
  readonly database: Database | null;
  readonly #environment: Environment;
  readonly #lifecycle: Lifecycle;
  readonly #runtime: Runtime;
  readonly #node: RunningNode;
  readonly #reads: ReplicaReads;
  readonly #writes: LogWrites;
  #sessions: NodeSessions | null = null;
  /** Results that others read from this node. */
  #rowStreams: RowStreams | null = null;
  readonly #search: SeedSearch | null;
  readonly #departure: Departure;
  #joining: JoinRequest = { seeds: [], signal: undefined };

  /** @internal Applications call `create()` of `@cluster/manager/node`. */
  constructor(environment: Environment) {
    const { admin, clock, config, nodeId, stepServer, tracer, wallClock } = environment;
    this.#environment = environment;
    this.database = environment.database;
    const runtime = new Runtime(environment, {
      isOpen: () => this.#lifecycle.isOpen,
      assertOpen: (what) => this.#lifecycle.assertOpen(what),
      memberSeen: () => this.#lifecycle.memberSeen(),
      componentFailed: (error) => this.#lifecycle.componentFailed(error),
    });
    this.#runtime = runtime;
    this.#node = new RunningNode(environment, runtime, (what) => this.#lifecycle.assertOpen(what));
    this.#reads = new ReplicaReads(this.#node);
    this.#writes = new LogWrites(this.#node);
    this.#departure = new Departure(environment, runtime, () => this.#lifecycle.isOpen);
    runtime.events.listen((event) => logEvent(environment.logger, event));
    this.leadership = runtime.leadership;
    this.transactions = new Transactions(
      (call) => {
        this.#lifecycle.assertOpen(call);
        if (runtime.transactions !== null) return runtime.transactions.parts;
        throw managerError('MANAGER_COORDINATION_REQUIRED', `${call} needs the records of the cluster.`);
      },
      () => runtime.own.transactionEnded(),
      (work) => this.#traced(() => callSpan('transaction'), work),
    );
    this.sessions = new SessionAccess(
      (call) => this.#nodeSessions(call).service,
      environment.tracing && ((work) => this.#traced(() => callSpan('session'), work)),
    );
    this.leases = new LeaseAccess((call) => {
      this.#lifecycle.assertOpen(call);
      if (runtime.coordination !== null) return runtime.coordination.leases;
      throw managerError('MANAGER_COORDINATION_REQUIRED', `${call} needs the records of the cluster.`);
    });
    this.metadata = new ClusterMetadata(nodeId, () => {
      this.#lifecycle.assertOpen('metadata');
      return runtime.components.membership.metadata;
    });
    const { join = [] } = config;
    this.#search =
      join.length === 0
        ? null
        : new SeedSearch({
            clock,
            join,
            resolve: environment.seedsOf ?? (async () => join),
            joinCluster: (seeds) => this.joinCluster(seeds),
            knowsOthers: () => this.#lifecycle.isOpen && this.getAliveMembers().length > 1,
            onAlone: () => runtime.foundNobody(),
            onRefused: (error) => environment.logger.log('error', error.line),
          });
    this.#lifecycle = new Lifecycle({
      nodeId,
      clock,
      tracer,
      leaveTimeoutMs: config.leaveTimeoutMs,
      stopTimeoutMs: config.stopTimeoutMs,
      work: {
        open: async (signal) => {
          // Opened first, so that one can watch how the other parts start.
          await stepServer?.open();
          try {
            await admin?.open();
            await runtime.open(signal);
          } catch (error) {
            await Promise.all([stepServer?.close(), admin?.close()]);
            throw error;
          }
          this.#opened();
        },
        join: () => runtime.join(this.#joining),
        leave: async () => {
          const deadline = new Deadline(clock, config.leaveTimeoutMs - farewellMs(config), undefined);
          // Its sessions go to other nodes while it still answers.
          const left = await this.#sessions?.drain(deadline.leftMs);
          if (left) {
            const error = this.#departure.cutShort(left);
            if (left.lost.length > 0) this.#lifecycle.leaveCutShort(error);
          }
          await runtime.finishCalls(deadline, () => this.#lifecycle.refuseCalls());
          await runtime.leave();
        },
        close: async () => {
          this.#sessions?.stop();
          this.#rowStreams?.close();
          try {
            await runtime.close();
          } finally {
            await Promise.all([stepServer?.close(), admin?.close()]);
          }
        },
      },
      onState: (state) => {
        if (!this.#lifecycle.isOpen) runtime.resign();
        if (!this.#lifecycle.isOpen && state !== 'starting') this.#search?.stop();
        runtime.events.publish({ type: 'LifecycleChanged', state, at: wallClock.nowMs() });
        if (state === 'stopped') runtime.events.close();
      },
    });
  }

  /** The name of this node. */
  get nodeId(): string {
    return this.#environment.nodeId;
  }

  /** The state of this node, such as `running.member` or `stopped`. */
  get state(): LifecycleState {
    return this.#lifecycle.state;
  }

  /** The gossip address of this node, through which others join. @throws ClusterError `MANAGER_NOT_RUNNING` */
  get gossipAddress(): Address {
    this.#lifecycle.assertOpen('gossipAddress');
    return this.#runtime.components.membership.address;
  }

  /** The address to which clients and nodes connect. @throws ClusterError `MANAGER_NOT_RUNNING` */
  get transportAddress(): Address {
    this.#lifecycle.assertOpen('transportAddress');
    return this.#runtime.components.messenger.address;
  }

  /**
   * Opens sockets and the log. After an error nothing stays open. With `join`, the node then looks for others, and this does not wait for that.
   * @throws ClusterError of whatever could not be opened (its own code), `MANAGER_ALREADY_STARTED`, `MANAGER_STOPPED`.
   */
  async start(): Promise<void> {
    await this.#lifecycle.start();
    this.#search?.start();
  }

  /**
   * Joins the cluster through gossip addresses of its members, one `host:port` or several. Resolves to the number that answered, once
   * a member has accepted this node's certificate. Tries for `joinTimeoutMs`.
   * @throws ClusterError `MANAGER_JOIN_FAILED`, `MANAGER_JOIN_IN_PROGRESS`, `MANAGER_VOTERS_REQUIRED`, or what refused it.
   */
  async joinCluster(
    seeds: string | readonly string[],
    options: { readonly signal?: AbortSignal } = {},
  ): Promise<number> {
    calls.check('joinCluster', { seeds }, options);
    throwIfAborted(options.signal);
    // A cluster of one: so the same program serves one node and five.
    if (seeds.length === 0) {
      this.#lifecycle.assertOpen('joinCluster');
      return 0;
    }
    this.#joining = { seeds: typeof seeds === 'string' ? [seeds] : seeds, signal: options.signal };
    return this.#lifecycle.join();
  }

  /** All known members, this node included. The dead and those that left are listed until they are forgotten. */
  getClusterMembers(): readonly NodeInfo[] {
    this.#lifecycle.assertOpen('getClusterMembers');
    return this.#runtime.components.membership.members().map((member) => this.#info(member));
  }

  /** The members that are not suspected, dead or gone, this node included. */
  getAliveMembers(): readonly NodeInfo[] {
    return this.getClusterMembers().filter(({ state }) => state === 'Alive');
  }

  /** Everything that happens from now on, in one bounded stream; a slow reader gets `Overflow`. Ends when the signal aborts or this node stops. */
  events(options: { readonly signal?: AbortSignal } = {}): AsyncIterableIterator<ClusterEvent> {
    calls.check('events', {}, options);
    this.#runtime.keepLogAwake();
    return this.#runtime.events.subscribe(options);
  }

  /** Calls the listener with each event from now on, as it happens. @returns a function that ends it. */
  onEvent(listener: (event: ClusterEvent) => void): () => void {
    calls.check('onEvent', { handler: listener });
    this.#runtime.keepLogAwake();
    return this.#runtime.events.listen(listener);
  }

  /** @deprecated Use `events`, which does the same. */
  subscribeToEvents(options: { readonly signal?: AbortSignal } = {}): AsyncIterableIterator<ClusterEvent> {
    return this.events(options);
  }

  /**
   * Chooses a node for a query that you send yourself. Report how it went with `route.done(…)`, or close the route by `using`.
   * @throws ClusterError `MANAGER_NO_ENDPOINT`, `MANAGER_NOT_RUNNING`; of a shard that this node has no replica of `MANAGER_NOT_VOTER`
   */
  async routeQuery(sql: string, options: RouteOptions = {}): Promise<Route> {
    calls.check('routeQuery', { sql }, options);
    const { queries } = this.#node.services('routeQuery');
    throwIfAborted(options.signal);
    return queries.pick(this.#routeRequest(sql, options)) ?? noEndpoint();
  }

  /**
   * The node that `routeQuery` would choose now, and why, in one line, e.g. `n3: 0 ms wait, 210 ms run, 12 ms spreading`.
   * @throws ClusterError as `routeQuery`.
   */
  async explainRoute(sql: string, options: RouteOptions = {}): Promise<string> {
    calls.check('explainRoute', { sql }, options);
    const { queries } = this.#node.services('explainRoute');
    throwIfAborted(options.signal);
    return queries.explain(this.#routeRequest(sql, options)) ?? noEndpoint();
  }

  #routeRequest(sql: string, { group = 0, key, readOnly, sessionId }: RouteOptions): RouteRequest {
    const { database, shards } = this.#environment;
    const asked = group === 0 ? database : shards?.find((shard) => shard.group === group)?.database;
    return {
      key,
      sql,
      readOnly: readOnly ?? asked?.classify(sql, []).readOnly ?? true,
      sessionId,
      ownerId: this.#ownerOf(sessionId),
      shard: group === 0 ? undefined : this.#runtime.shardLogs.take(group).log.status(),
    };
  }

  /**
   * Runs one statement: a write through the log, exactly once; a read on any replica, tried elsewhere when that one fails. A read sees every
   * write that this manager has finished; of the writes of others it may miss the last ones. `consistency: 'linearizable'` sees them all,
   * `'stale'` is the quickest. Default deadline `queryTimeoutMs`.
   * @throws ClusterError `MANAGER_DATABASE_REQUIRED`, `MANAGER_QUERY_TIMEOUT`, `MANAGER_NO_ENDPOINT`, `MANAGER_OVERLOADED`,
   * `MANAGER_SESSION_EXPIRED`, or the database's own.
   */
  query<Row = Record<string, SqlValue>>(
    sql: string,
    options: QueryOptions & AsObjects,
  ): Promise<RowObjects<Row>>;
  /** Without `rows: 'objects'`, each row is an array. */
  query(sql: string, options?: QueryOptions): Promise<QueryResult>;
  async query(sql: string, options: QueryOptions & Partial<AsObjects> = {}): Promise<unknown> {
    calls.check('query', { sql }, options);
    this.#node.services('query');
    const run = (): Promise<QueryResult> =>
      this.#runtime.isLogDecided
        ? this.#query(sql, options)
        : this.#node.logDecided(options).then((given) => this.#query(sql, given));
    const result = await this.#traced(
      ({ queryText }) => statementSpan(sql, options.params !== undefined, queryText),
      (span) => {
        const call = this.#runtime.underWay.during(run);
        return span === undefined ? call : withNodeId(span, call);
      },
    );
    return withRowsAs(options, result);
  }

  #query(sql: string, options: QueryOptions): Promise<QueryResult> {
    const caller = this.#runtime.callers.current;
    return this.#node.services('query').queries.query(sql, options, {
      ownerId: this.#ownerOf(options.sessionId),
      own: this.#runtime.own,
      actor: caller?.actor,
      isRouted: caller?.isRouted,
    });
  }

  /** What each client may do, as `create()` was told; undefined: everything. */
  get clients(): Clients | undefined {
    return this.#environment.config.clients;
  }

  /**
   * Runs work for a program outside the cluster that your own server answers. The calls of `query()` in it take the share of this client, so one with too
   * many holds up nobody else. What it may do, your server has to check: see `clients`.
   */
  forClient<T>(name: string, work: () => Promise<T>): Promise<T> {
    calls.check('forClient', { client: name, handler: work });
    return this.#runtime.callers.during(name, work);
  }

  /**
   * Handles one kind of message. The last registered handler of a kind counts. What it returns is the answer to `sendMessage`; when it
   * throws, `sendMessage` rejects. A handler for `Query` replaces the built-in execution. The calls of `query()` in it act for the client that
   * asked, and may use the session in its message.
   * @returns a function that removes the handler.
   */
  onMessage<K extends MessageKind>(kind: K, handler: MessageHandler<K>): () => void {
    calls.check('onMessage', { kind, handler });
    return this.#runtime.dispatcher.on(kind, handler);
  }

  /**
   * Sends a message to a node, which may be this one. Resolves to what the remote handler returned, once it has completed; with `{ack:
   * 'received'}` on arrival. A `Query` runs at that node, if it holds the data, and a write in it happens once.
   * @throws ClusterError `MANAGER_MESSAGE_INVALID`, or the transport's; an error of the remote handler carries its code.
   */
  sendMessage(
    nodeId: string,
    message: ClusterMessageInput,
    options: SendMessageOptions = noOptions,
  ): Promise<ClusterMessage | undefined> {
    // The usual call has a quick check of its own.
    const isUsual =
      message?.kind === 'Custom' &&
      rules.name.accepts(nodeId) &&
      (options === noOptions ||
        (calls.mistake('sendMessage', {}, options) === null && !options.signal?.aborted));
    if (isUsual && this.#environment.tracing === undefined && this.#lifecycle.isOpen)
      return this.#runtime.dispatcher.send(nodeId, message, options, true);
    return this.#sendChecked(nodeId, message, options);
  }

  #sendChecked(
    nodeId: string,
    message: ClusterMessageInput,
    options: SendMessageOptions,
  ): Promise<ClusterMessage | undefined> {
    return rejecting(() => {
      calls.check('sendMessage', { nodeId, message }, options);
      const services = this.#node.services('sendMessage');
      throwIfAborted(options.signal);
      const { dispatcher, underWay } = this.#runtime;
      return this.#traced(
        () => callSpan(message.kind === 'Custom' ? message.topic : message.kind, nodeId),
        () =>
          message.kind === 'Query'
            ? underWay.during(() => services.sendQuery(nodeId, message, options))
            : dispatcher.send(nodeId, message, options, true),
      );
    });
  }

  /**
   * Sends a message to all other members that may be alive. Resolves when each has completed or failed. `results` says for each node
   * what its handler answered, why it failed, or that the node is believed to be dead. A frozen node delays the result by two seconds.
   * @throws ClusterError `MANAGER_MESSAGE_INVALID`, and nothing was sent.
   */
  async broadcastMessage(
    message: ClusterMessageInput,
    options: SendMessageOptions = {},
  ): Promise<BroadcastOutcome> {
    calls.check('broadcastMessage', { message }, options);
    this.#lifecycle.assertOpen('broadcastMessage');
    throwIfAborted(options.signal);
    const { membership, messenger } = this.#runtime.components;
    const others = membership.members().filter(({ id, state }) => id !== this.nodeId && state !== 'Left');
    const [reachable, dead]: [string[], string[]] = [[], []];
    // A connected node is alive, whatever gossip says.
    for (const { id, state } of others)
      (state !== 'Dead' || messenger.isConnected(id) ? reachable : dead).push(id);
    return this.#runtime.underWay.during(() =>
      this.#runtime.dispatcher.broadcast(reachable, dead, message, options),
    );
  }

  /**
   * Puts a command into the replicated log, and resolves to its result once it is applied: exactly once, also over changes of the leader.
   * The next `query` sees it. So does the `stateMachine` of this node, if you gave one instead of a database. Default deadline `queryTimeoutMs`.
   * @throws ClusterError `MANAGER_NOT_VOTER`, `MANAGER_LOG_FAILED`, `MANAGER_QUERY_TIMEOUT` (it may have been applied),
   * `MANAGER_SESSION_EXPIRED`.
   */
  propose(command: Uint8Array, options: ProposeOptions = noOptions): Promise<ProposeResult> {
    return rejecting(() => {
      if (options !== noOptions || !(command instanceof Uint8Array))
        calls.check('propose', { command }, options);
      if (this.#environment.tracing === undefined) return this.#writes.propose(command, options);
      this.#node.services('propose');
      return this.#traced(
        () => callSpan('propose'),
        () => this.#writes.propose(command, options),
      );
    });
  }

  /**
   * Change data capture: gives every command that is applied, in order and once, from `fromIndex` or from now on. It works at any
   * node, and goes on when the node that it reads from dies. To resume later, give the index of the last change plus one. Ends when
   * the signal aborts or this node leaves.
   * @throws ClusterError `MANAGER_CHANGES_GONE` while reading, when the log begins later.
   */
  changes(options: ChangeOptions = {}): AsyncIterableIterator<AppliedEntry> {
    calls.check('changes', {}, options);
    this.#lifecycle.assertOpen('changes');
    return followChanges(
      {
        clock: this.#environment.clock,
        isOpen: () => this.#lifecycle.isOpen,
        sources: (group) => this.#logHolders(group),
        ask: (to, { group, fromIndex }, signal) =>
          this.#runtime.dispatcher.send(
            to,
            { kind: 'ReplicationLog', group, fromIndex, term: 0, entries: [] },
            { timeoutMs: 2 * patienceMs, failFast: true, ...(signal === undefined ? {} : { signal }) },
          ),
      },
      options,
    );
  }

  /**
   * Opens a session for writes that you number yourself, and may repeat. Resolves to its client id; the first sequence is 1. A session
   * belongs to one log: `group` as for `propose`.
   */
  async openSession(options: CallOptions & { readonly group?: number } = {}): Promise<number> {
    calls.check('openSession', {}, options);
    return this.#writes.openSession(options);
  }

  /**
   * Reads on this node's own replica, and sees every write that any client has finished before the call. `consistency` asks for less:
   * `lease` is the same without asking the others, where this node leads and has a lease (`raft.leaseReads`), as long as their clocks
   * run at about one speed; `stale` reads what is applied here, at most `maxStalenessMs` old, and may miss your own last writes.
   * @throws ClusterError `MANAGER_NOT_VOTER`, `MANAGER_LOG_FAILED`, `MANAGER_DATABASE_REQUIRED`, `MANAGER_REPLICA_BEHIND`,
   * `MANAGER_QUERY_TIMEOUT`, or the database's own.
   */
  async read(text: string, options: ReadOptions = {}): Promise<QueryRows> {
    calls.check('read', { sql: text }, options);
    const { sql, params } = withNumbers(text, options.params, 'read(options.params)');
    this.#node.services('read');
    return this.#traced(
      ({ queryText }) => statementSpan(text, options.params !== undefined, queryText),
      () => this.#runtime.underWay.during(() => this.#reads.read(sql, params, options)),
    );
  }

  /**
   * Yields the rows of one query, however many there are, as they were when the query began: with every write that was finished before. Reads this
   * node's replica, or that of another node.
   * @throws ClusterError `MANAGER_DATABASE_REQUIRED`, `MANAGER_NO_ENDPOINT`, `MANAGER_QUERY_FAILED` when the other node fails meanwhile, or the
   * database's own.
   */
  async *rows(text: string, options: RowsOptions = {}): AsyncGenerator<readonly SqlValue[]> {
    calls.check('rows', { sql: text }, options);
    const { sql, params } = withNumbers(text, options.params, 'rows(options.params)');
    yield* this.#reads.rows(sql, params, options);
  }

  /** Changes how reads are routed, from the next query on. */
  setRoutingStrategy(strategy: RoutingStrategy): void {
    calls.check('setRoutingStrategy', { strategy });
    this.#node.services('setRoutingStrategy').components.balancer.setStrategy(strategy);
  }

  /**
   * Says whether this node can do its work (`ready`), and otherwise every reason why not. Also lists what is wrong elsewhere. Never
   * throws, also when the node does not run.
   */
  async healthCheck(): Promise<HealthReport> {
    return inspect({
      environment: this.#environment,
      lifecycle: this.#lifecycle,
      runtime: this.#runtime,
      members: () => this.getClusterMembers(),
      sessions: this.#sessions,
      leavingAfter: this.#departure.obstacle,
      searchProblem: this.#search?.problem ?? null,
    });
  }

  /**
   * Shows what each node says about itself: whether it can do its work, its role and its position in the replicated log. Asks every live
   * node; one that does not answer in time has no `health`. Default deadline 2 s.
   */
  async status(options: CallOptions = {}): Promise<ClusterStatus> {
    calls.check('status', {}, options);
    const { components } = this.#node.services('status');
    throwIfAborted(options.signal);
    const survey = {
      nodeId: this.nodeId,
      leaderId: this.#runtime.reportedLeadership.leaderId,
      voters: this.#runtime.knownVoters(),
      members: this.getClusterMembers(),
      messenger: components.messenger,
      own: () => this.#health(),
    };
    return { ...(await surveyStatus(survey, options)), survives: this.survives() };
  }

  /** Which losses the present voters survive, of nodes and of whole datacenters, and what would help. */
  survives(): Survival {
    this.#lifecycle.assertOpen('survives');
    const members = new Map(this.getClusterMembers().map((member) => [member.id, member]));
    return survivalOf(
      this.#runtime.knownVoters().map((id) => {
        const { datacenter = '', state = 'Dead' } = members.get(id) ?? {};
        return { id, datacenter, state };
      }),
    );
  }

  /**
   * Shows how good the path between each two nodes is: latency, loss, bandwidth, and whether the peer does its work. Names the pairs
   * that do not reach each other, and the paths that work one way only. Asks every live node; default deadline 2 s.
   */
  async paths(options: CallOptions = {}): Promise<PathMatrix> {
    calls.check('paths', {}, options);
    const { components } = this.#node.services('paths');
    throwIfAborted(options.signal);
    const nodes = this.getAliveMembers()
      // Members without a transport address are other software that speaks this gossip.
      .filter(({ transportAddr }) => transportAddr !== null)
      .map(({ id }) => id);
    return surveyPaths({ nodeId: this.nodeId, nodes, paths: components.paths }, options);
  }

  /**
   * Measures what the path to a node can carry, by sending about a megabyte at once. @returns Mbit/s.
   * @throws ClusterError `HEALTH_TRAIN_IMPOSSIBLE` when the path is not measured: in a large cluster only those to nodes with data are.
   */
  async measureBandwidth(nodeId: string): Promise<number> {
    calls.check('measureBandwidth', { nodeId });
    const { paths } = this.#node.services('measureBandwidth').components;
    if (paths.measureBandwidth === undefined)
      throw managerError('MANAGER_INTERNAL', 'This manager was composed without it.');
    return paths.measureBandwidth(nodeId);
  }

  /** The main metrics as numbers, by subject. `prometheus()` gives all of them. */
  getAllMetrics(): AllMetrics {
    const all = this.#runtime.allMetrics();
    const own = this.#runtime.metrics.values(['session_migrations', 'rolling_restarts']);
    return { ...all, failover: { ...all.failover, ...own } };
  }

  /** All metrics as Prometheus text. */
  prometheus(): string {
    return this.#environment.metrics.prometheus();
  }

  /**
   * The address at which the lab can watch the steps of this node: `pnpm lab --live URL`. Every user of this machine who knows it can
   * watch, and it changes with each start. Null unless `inspect` is true and the node runs.
   */
  get inspectUrl(): string | null {
    return this.#environment.stepServer?.url ?? null;
  }

  /**
   * Writes the last steps of this node's protocols to a trace file, and returns its path. Without a path it returns the text. The data of the
   * application is left out, unless `values` is true.
   * @throws ClusterError `MANAGER_CONFIG_INVALID` when `trace.steps` is 0.
   */
  async dumpTrace(path?: string, options: { readonly values?: boolean } = {}): Promise<string> {
    calls.check('dumpTrace', path === undefined ? {} : { path }, options);
    const text = traceOf(this.#environment, options.values === true);
    if (path === undefined) return text;
    await this.#environment.writeFile(path, text);
    return path;
  }

  /**
   * Writes a consistent copy of this node's replicated logs to a file, while the cluster works. It replaces an older file once it is
   * complete. The command `restore` begins a new cluster from it. It has no deadline, only the signal.
   * @throws ClusterError `MANAGER_BACKUP_FAILED`, `MANAGER_NOT_VOTER`, `MANAGER_LOG_FAILED`
   */
  async backup(path: string, options: { readonly signal?: AbortSignal } = {}): Promise<void> {
    calls.check('backup', { path }, options);
    const { log, shards } = this.#node.services('backup').components;
    if (log === null) throw logMissing('backup', this.#runtime.logFailure);
    const { writeBackup } = this.#environment;
    if (writeBackup === undefined)
      throw managerError('MANAGER_BACKUP_FAILED', 'This manager was composed without a way to write files.');
    await writeBackup(path, backupOf({ log, shards }, options.signal));
  }

  /** Forgets an unfinished rolling restart. */
  rollingRestart(options: CallOptions & { readonly abandon: true }): Promise<void>;
  /**
   * Restarts all nodes with your function, one after another. A node goes down when the cluster can do without it, and after it has
   * given away what it owns. The next one follows when it is back and well. This node is the last. After a failure, call it again, at
   * any node: it goes on from there.
   * @throws ClusterError `MANAGER_RESTART_HALTED` with the reason, `MANAGER_RESTART_RUNNING`, `MANAGER_COORDINATION_REQUIRED`.
   */
  rollingRestart(options: RollingRestartOptions): Promise<void>;
  async rollingRestart(given: Partial<RollingRestartOptions>): Promise<void> {
    const options = given as RollingRestartOptions;
    checkRestartOptions(options);
    return this.#nodeSessions('rollingRestart').restarts.rollingRestart(options);
  }

  /**
   * Makes a node a member of the replicated log. The node must run and have joined, with `voters: []`. It gets all data, and votes
   * once it has nearly caught up; with `voter: false` it never votes. Call it at any member. It is safe to repeat. Default deadline
   * `rosterTimeoutMs`.
   * @throws ClusterError `MANAGER_NOT_VOTER` on a node that is no member, `RAFT_CHANGE_INVALID`,
   * `MANAGER_CHANGE_UNFINISHED` when the time is up: it may still happen; or the transport's when the node cannot be reached.
   */
  async addNode(
    node: Pick<NodeInfo, 'id'>,
    options: CallOptions & { readonly voter?: boolean } = {},
  ): Promise<void> {
    calls.check('addNode', { node }, options);
    const [{ id }, { voter = true }] = [node, options];
    const deadline = this.#rosterDeadline(options);
    await this.#roster('addNode').add(id, voter, deadline);
    await this.#runtime.components.quorum?.roster.add(id, voter, deadline);
  }

  /**
   * Removes a node from the replicated logs, also the leader. Afterwards the others have all its data, and `leave()` gives away its sessions. Until then it goes on
   * as a gateway, and may be added again. A node that is dead or
   * has left is forgotten by all others as well, and nobody waits for it any more. Default deadline `rosterTimeoutMs`.
   * @param options `bar`: revokes the certificates of the node as well, so that it can read and write nothing any more.
   * @throws ClusterError as {@link PortableManager.addNode}; of the last voter `RAFT_CHANGE_INVALID`.
   */
  async removeNode(nodeId: string, options: CallOptions & { readonly bar?: boolean } = {}): Promise<void> {
    calls.check('removeNode', { nodeId }, options);
    const deadline = this.#rosterDeadline(options);
    const runtime = this.#runtime;
    this.#node.services('removeNode');
    const isGone = runtime.isGone(nodeId);
    const voters = runtime.knownVoters();
    // At a node without a log there is nothing more to do, unless others have one in which that node votes.
    const votesElsewhere =
      voters.includes(nodeId) && voters.some((id) => id !== nodeId && !runtime.isGone(id));
    if (runtime.services?.roster !== null || !isGone || votesElsewhere) {
      const roster = this.#roster('removeNode');
      // First the node stops counting for quorum, then it loses its vote on the data.
      await runtime.components.quorum?.roster.remove(nodeId, deadline);
      await roster.remove(nodeId, deadline);
    }
    if (options.bar === true) await this.#revocations('removeNode').change(`node/${nodeId}`, true, deadline);
    if (isGone) await runtime.forget(nodeId);
  }

  /**
   * Refuses a certificate at all nodes from now on, and closes its connections. It is refused until {@link PortableManager.readmit}.
   * @param name `client/<name>` or `node/<name>`: every certificate of it; or the SHA-256 fingerprint of one certificate, as `openssl x509
   * -fingerprint -sha256` prints it.
   * @throws ClusterError `MANAGER_COORDINATION_REQUIRED`, `MANAGER_QUERY_TIMEOUT`
   */
  async revoke(name: string, options: CallOptions = {}): Promise<void> {
    calls.check('revoke', { certificate: name }, options);
    await this.#revocations('revoke').change(certificateName(name), true, this.#node.deadline(options));
  }

  /** Accepts a certificate again that was revoked. */
  async readmit(name: string, options: CallOptions = {}): Promise<void> {
    calls.check('readmit', { certificate: name }, options);
    await this.#revocations('readmit').change(certificateName(name), false, this.#node.deadline(options));
  }

  /** What is revoked, as far as this node knows. */
  revoked(): readonly string[] {
    return this.#revocations('revoked').names();
  }

  /** Says whether this node may act for the cluster during a partition; null unless `quorum` is configured. */
  get quorum(): QuorumView | null {
    this.#lifecycle.assertOpen('quorum');
    return this.#runtime.components.quorum?.view ?? null;
  }

  /**
   * Gives away what this node owns, finishes the calls under way, and tells the others that it leaves. After that, calls are refused. Then call
   * `stop()`, also after an error. Ends when every session is at two other nodes, when no other node can take one, or after `leaveTimeoutMs`.
   * With `spareMs`, a voter first waits until the other voters can do without it; meanwhile it works on, and is not ready.
   * @param options `signal` ends that wait.
   * @throws ClusterError `MANAGER_LEAVE_CUT_SHORT` names the sessions that are lost because the time was up.
   */
  async leave(options: { readonly signal?: AbortSignal } = {}): Promise<void> {
    calls.check('leave', {}, options);
    const { spareMs = 0 } = this.#environment.config;
    if (spareMs > 0 && this.#lifecycle.isOpen) await this.#departure.untilSpared(spareMs, options.signal);
    return this.#lifecycle.leave();
  }

  /** Closes everything. You may call it in any state, and more than once. Without `leave()` the other nodes treat it as dead. */
  stop(): Promise<void> {
    return this.#lifecycle.stop();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    try {
      if (this.#lifecycle.isOpen) await this.leave();
    } finally {
      await this.stop();
    }
  }

  /** @throws ClusterError `MANAGER_NOT_RUNNING`, `MANAGER_LEFT`, `MANAGER_STOPPED`, `MANAGER_FAILED` @internal */
  protected assertOpen(what: string): void {
    this.#lifecycle.assertOpen(what);
  }

  /** Starts the work that a running node does by itself. */
  #opened(): void {
    const { clock, config } = this.#environment;
    this.#sessions = openSessions({
      environment: this.#environment,
      runtime: this.#runtime,
      node: (id) => {
        const node = this.getClusterMembers().find((member) => member.id === id);
        if (node !== undefined) return node;
        throw managerError('MANAGER_NO_ENDPOINT', `${id} is no member.`);
      },
      onBug: (error) => this.#lifecycle.componentFailed(asClusterError(error)),
    });
    const { components, dispatcher, metrics } = this.#runtime;
    const services = (): Services => this.#node.services('this message');
    // The transport waits for all answers before it closes. So readers of changes are sent to another node.
    const logOf = (group: number): LogComponent | null =>
      this.#runtime.isClosing ? null : this.#runtime.logOf(group);
    handleBuiltInMessages(dispatcher, {
      nodeId: this.nodeId,
      clock,
      metadata: components.membership.metadata,
      services,
      logOf,
    });
    this.#rowStreams = answerOthers(this.#runtime, {
      nodeId: this.nodeId,
      clock,
      paths: () => this.paths(),
      rows: (sql, params, reader) => this.#reads.rowsFor(sql, params, reader),
      health: () => this.#health(),
    });
    this.#departure.answer();
    if (config.quorum !== undefined) return;
    const partitions = new PartitionWatch();
    components.membership.onEvent((change) => {
      if (partitions.update(change, () => components.membership.members()))
        metrics.add('partition_detections');
    });
  }

  /** Runs what a caller asks for in a span of its own, where there is `tracing`. */
  #traced<T>(
    describe: (tracing: Tracing) => { readonly name: string; readonly attributes: SpanAttributes },
    work: (span?: Span) => Promise<T>,
  ): Promise<T> {
    const { tracing } = this.#environment;
    return tracing === undefined ? work() : tracing.span({ kind: 'client', ...describe(tracing) }, work);
  }

  async #health(): Promise<NodeHealth> {
    const expires = this.#environment.metrics.value('certificate_expires_seconds', { part: 'transport' });
    return nodeHealth(
      await this.healthCheck(),
      this.#runtime.reportedLeadership,
      expires === 0 ? null : expires,
    );
  }

  /** This node comes first: reading from itself needs no network. */
  #logHolders(group: number): readonly string[] {
    const others = this.#runtime.knownVoters().filter((id) => id !== this.nodeId);
    return this.#runtime.logOf(group) === null ? others : [this.nodeId, ...others];
  }

  #revocations(what: string): RevocationsComponent {
    const { revocations } = this.#node.services(what).components;
    if (revocations) return revocations;
    throw managerError('MANAGER_COORDINATION_REQUIRED', `${what} needs the records of the cluster.`);
  }

  #nodeSessions(what: string): NodeSessions {
    this.#node.services(what);
    if (this.#sessions !== null) return this.#sessions;
    throw managerError('MANAGER_COORDINATION_REQUIRED', `${what} needs the records of the cluster.`);
  }

  /** The node that serves the session, where the records contain one. */
  #ownerOf(sessionId: string | undefined): string | null {
    return sessionId === undefined ? null : (this.#sessions?.ownerOf(sessionId) ?? null);
  }

  #roster(what: string): RosterChanges {
    const { roster } = this.#node.services(what);
    if (roster !== null) return roster;
    throw logMissing(what, this.#runtime.logFailure);
  }

  #rosterDeadline({ signal, timeoutMs = this.#environment.config.rosterTimeoutMs }: CallOptions): Deadline {
    return new Deadline(this.#environment.clock, timeoutMs, signal);
  }

  #info(member: MemberView): NodeInfo {
    const joining = member.id === this.nodeId && this.state === 'running.joining';
    return toNodeInfo(member, joining ? 'Joining' : member.state, this.#environment.wallClock.nowMs());
  }
}

/** Gives an exception as a rejection, as an `async` function does. That would make two more promises for each of many short calls. */
function rejecting<T>(call: () => Promise<T>): Promise<T> {
  try {
    return call();
  } catch (error) {
    return Promise.reject(error);
  }
}
