/**
 * Query routing for one role of a node, replica or gateway. A change of role replaces it, so no client session or cached leader carries
 * over.
 */
import { type ClusterError, failureOf, rateLimitedLogger } from '@cluster/core';
import type { ManagerMetrics } from '../base/metrics.ts';
import type { NodeContext } from '../context.ts';
import { Deadline } from '../deadline.ts';
import { asClusterError, logMissing, managerError } from '../errors.ts';
import type { KnownVoters } from '../membership/known-voters.ts';
import type { Callers } from '../messaging/callers.ts';
import type { Dispatcher, SendMessageOptions } from '../messaging/dispatcher.ts';
import { controlMessages } from '../messaging/control-messages.ts';
import { requestControl } from '../messaging/control.ts';
import type { ClusterMessage, ClusterMessageInput, MessageOf } from '../messaging/messages.ts';
import { tryControl } from '../messaging/peer-support.ts';
import type { MessengerComponent, PeerContext } from '../messaging/ports.ts';
import { type BoundSession, markFields } from '../messaging/session-owner.ts';
import { mainGroup } from '../replication/durable-state.ts';
import type { Replicas } from '../replication/replicas.ts';
import type { Replica } from '../replication/replica.ts';
import { Heartbeats } from './heartbeats.ts';
import { LoadMeter } from './load.ts';
import type { OwnWritesByGroup } from './own-writes.ts';
import type { BalancerPort } from './ports.ts';
import { QueryService, type QueryServiceOptions } from './query-service.ts';
import { RemoteQueries } from './remote.ts';
import { RetryBudget } from './retry-budget.ts';
import { SentQueries } from './sent-queries.ts';

export interface QueryRoutingOptions {
  readonly context: NodeContext;
  readonly messenger: MessengerComponent;
  readonly dispatcher: Dispatcher;
  readonly callers: Callers;
  readonly balancer: BalancerPort;
  readonly replicas: Replicas;
  readonly knownVoters: KnownVoters;
  readonly metrics: ManagerMetrics;
  /** The writes of this node, including those in earlier roles. */
  readonly own: OwnWritesByGroup;
}

export class QueryRouting {
  /** Queries to the main database. */
  readonly main: QueryService;
  readonly load: LoadMeter;
  readonly heartbeats: Heartbeats;
  readonly #options: QueryRoutingOptions;
  readonly #serviceOptions: QueryServiceOptions;
  /** Created when a client first queries the shard. */
  readonly #ofShards = new Map<number, { readonly replica: Replica; readonly queries: QueryService }>();
  readonly #remote: RemoteQueries;
  readonly #sentQueries: SentQueries;

  constructor(options: QueryRoutingOptions) {
    this.#options = options;
    const { balancer, context, dispatcher, knownVoters, messenger, metrics, own, replicas } = options;
    const { clock, config, database, nodeId } = context;
    const send: QueryServiceOptions['send'] = (to, message, call) => this.#send(to, message, call);
    this.#remote = new RemoteQueries({
      clock,
      failover: replicas.remote(mainGroup).failover,
      port: {
        query: send,
        openBound: (to, owner, call) =>
          tryControl(messenger, to, controlMessages.openBoundSession, owner, call),
        openWriter: (to, owner, call) =>
          requestControl(messenger, to, controlMessages.openSession, owner, call),
      },
    });
    this.#sentQueries = new SentQueries({
      own: own.data,
      database,
      send: (to, message, call) => dispatcher.send(to, message, call),
      holdsData: (id) => knownVoters.hosts().includes(id),
      withMark: (deadline, work) =>
        (replicas.serving(mainGroup)?.proposer ?? this.#remote).withMark(deadline, work),
    });
    this.load = new LoadMeter(
      database,
      context.utilization,
      rateLimitedLogger(context.logger, context.clock),
    );
    this.#serviceOptions = {
      nodeId,
      clock,
      database,
      replica: replicas.data,
      remote: this.#remote,
      balancer,
      metrics,
      send,
      ping: (to, call) => messenger.ping(to, call),
      budget: new RetryBudget(
        { ratio: config.retryRatio, perSecond: config.retriesPerSecond },
        clock.nowMs(),
      ),
      load: this.load,
      queryTimeoutMs: config.queryTimeoutMs,
      attemptTimeoutMs: config.attemptTimeoutMs,
      maxPending: config.maxPendingQueries,
      noVoters: (what) => this.#noVoters(what),
      isStopped: () => replicas.isStopped,
      onRouted: () => this.heartbeats.routed(),
      replicas: () => knownVoters.hosts(),
      leader: () => replicas.dataLocator.view().leaderId,
    };
    this.main = new QueryService(this.#serviceOptions);
    this.heartbeats = new Heartbeats({
      nodeId,
      clock,
      messenger,
      // Without a database, the manager does not know which queries the nodes serve.
      replicas: () => (database === null ? [] : knownVoters.hosts()),
      read: () => ({
        replica: this.main.replicaReport(),
        demand: balancer.demand(),
      }),
      onHeartbeat: (from, { replica, demand }) => {
        if (replica === null) return;
        this.main.reported(from, replica);
        balancer.reportDemand(from, demand);
      },
    });
  }

  /** Queries to the local replica of a shard. */
  ofShard(replica: Replica): QueryService {
    const known = this.#ofShards.get(replica.group);
    if (known?.replica === replica) return known.queries;
    known?.queries.stop();
    const queries = new QueryService({
      ...this.#serviceOptions,
      database: replica.shard?.database ?? null,
      replica,
    });
    this.#ofShards.set(replica.group, { replica, queries });
    return queries;
  }

  /** Forwards a query to a node that has a replica of the database. */
  async forward(
    { timeoutMs, ...message }: MessageOf<'Query'>,
    { signal }: PeerContext,
    database: string,
    group: number,
  ): Promise<ClusterMessageInput> {
    const {
      context: { nodeId },
      messenger,
      replicas,
    } = this.#options;
    const to = replicas
      .locate(group)
      .candidates()
      .find((id) => messenger.isConnected(id));
    try {
      if (message.routed || to === undefined)
        throw managerError(
          'MANAGER_NO_ENDPOINT',
          `${nodeId} has no replica of database ${database}, and is not connected to one.`,
        );
      return await this.#send(to, { ...message, timeoutMs, routed: true }, { timeoutMs, signal });
    } catch (error) {
      return { kind: 'QueryResult', nodeId, failure: failureOf(asClusterError(error)) };
    }
  }

  /** Sends a `Query` message that the application has built. */
  sendMessage(
    to: string,
    message: Extract<ClusterMessageInput, { kind: 'Query' }>,
    options: SendMessageOptions,
  ): Promise<ClusterMessage | undefined> {
    const { clock, config } = this.#options.context;
    const deadline = new Deadline(clock, options.timeoutMs ?? config.queryTimeoutMs, options.signal);
    const session = message.session && this.#options.callers.withOwner(message.session);
    return this.#sentQueries.send(
      to,
      session ? { ...message, ...markFields(session) } : message,
      options,
      deadline,
    );
  }

  /** Opens a client session at another node, in the Raft group of the database that the owner uses. */
  openRemoteWriter(owner: string, deadline: Deadline): Promise<number> {
    if (this.#options.knownVoters.hosts().length === 0) throw this.#noVoters('openSession');
    return this.#remote.openWriter(owner, deadline);
  }

  /** As `openRemoteWriter`, for a bound session. */
  openRemoteBound(owner: string, deadline: Deadline): Promise<BoundSession | null> {
    if (this.#options.knownVoters.hosts().length === 0) throw this.#noVoters('openSession');
    return this.#remote.openBound(owner, deadline);
  }

  stop(): void {
    this.heartbeats.stop();
    this.main.stop();
    for (const { queries } of this.#ofShards.values()) queries.stop();
  }

  #noVoters(what: string): ClusterError {
    const { failure } = this.#options.replicas;
    if (failure !== null) return logMissing(what, failure);
    return managerError(
      'MANAGER_VOTERS_REQUIRED',
      `${what} failed: this node has no Raft log and knows no voters.`,
    );
  }

  async #send(
    to: string,
    message: ClusterMessageInput,
    options: Parameters<QueryServiceOptions['send']>[2],
  ): Promise<MessageOf<'QueryResult'>> {
    const response = await this.#options.dispatcher.send(to, message, { failFast: true, ...options });
    if (response?.kind === 'QueryResult') return response;
    throw managerError(
      'MANAGER_MESSAGE_REFUSED',
      `${to} responded to a query with ${response?.kind ?? 'no message'} instead of QueryResult.`,
    );
  }
}
