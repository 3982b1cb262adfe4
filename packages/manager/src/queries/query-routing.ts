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
import { inGroup, requestQuery } from '../messaging/group-calls.ts';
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

/** The parts that exist once for each database. */
interface GroupRouting {
  readonly replica: Replica | null;
  readonly queries: QueryService;
  readonly remote: RemoteQueries;
  readonly sent: SentQueries;
}

export class QueryRouting {
  /** Queries to the main database. */
  readonly main: QueryService;
  readonly load: LoadMeter;
  readonly heartbeats: Heartbeats;
  readonly #options: QueryRoutingOptions;
  readonly #budget: RetryBudget;
  readonly #main: GroupRouting;
  /** Created on first use, and again when this node's role in the shard has changed. */
  readonly #shards = new Map<number, GroupRouting>();

  constructor(options: QueryRoutingOptions) {
    this.#options = options;
    const { balancer, context, knownVoters, messenger } = options;
    const { clock, config, database, nodeId } = context;
    this.load = new LoadMeter(
      database,
      context.utilization,
      rateLimitedLogger(context.logger, context.clock),
    );
    this.#budget = new RetryBudget(
      { ratio: config.retryRatio, perSecond: config.retriesPerSecond },
      clock.nowMs(),
    );
    this.#main = this.#create(mainGroup);
    this.main = this.#main.queries;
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

  /** Queries to the database of a Raft group. @throws ClusterError `MANAGER_NOT_VOTER` for a group that is not in `shards`. */
  of(group: number): QueryService {
    return this.#group(group).queries;
  }

  /** Forwards a query without a group to a node that has a replica of the sender's default database. */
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
    const { group = mainGroup } = options;
    if (group !== mainGroup && options.ack === 'received')
      throw managerError(
        'MANAGER_ARGUMENT_INVALID',
        "sendMessage(options.group) cannot be combined with ack: 'received', which would hide a node's refusal of the group.",
      );
    const deadline = new Deadline(clock, options.timeoutMs ?? config.queryTimeoutMs, options.signal);
    const session =
      message.session && this.#options.callers.withOwner(message.session, message.actor ?? undefined);
    return this.#group(group).sent.send(
      to,
      session ? { ...message, ...markFields(session) } : message,
      options,
      deadline,
    );
  }

  /** Opens a client session at another node. @param group with 0, it is in the owner's default database. */
  openRemoteWriter(owner: string, deadline: Deadline, group = mainGroup): Promise<number> {
    if (this.#options.knownVoters.hosts().length === 0) throw this.#noVoters('openSession');
    return this.#group(group).remote.openWriter(owner, deadline);
  }

  /** As `openRemoteWriter`, for a bound session. */
  openRemoteBound(owner: string, deadline: Deadline, group = mainGroup): Promise<BoundSession | null> {
    if (this.#options.knownVoters.hosts().length === 0) throw this.#noVoters('openSession');
    return this.#group(group).remote.openBound(owner, deadline);
  }

  stop(): void {
    this.heartbeats.stop();
    this.main.stop();
    for (const { queries } of this.#shards.values()) queries.stop();
  }

  #group(group: number): GroupRouting {
    if (group === mainGroup) return this.#main;
    const known = this.#shards.get(group);
    if (known?.replica === this.#options.replicas.of(group)) return known;
    known?.queries.stop();
    const created = this.#create(group);
    this.#shards.set(group, created);
    return created;
  }

  #create(group: number): GroupRouting {
    const { balancer, context, dispatcher, knownVoters, messenger, metrics, own, replicas } = this.#options;
    const { clock, config, nodeId } = context;
    const isMain = group === mainGroup;
    const [locator, replica, database] = [
      replicas.locate(group),
      replicas.of(group),
      replicas.databaseOf(group),
    ];
    const requester = isMain ? messenger : inGroup(messenger, group);
    const send: QueryServiceOptions['send'] = isMain
      ? (to, message, call) => this.#send(to, message, call)
      : (to, message, call) => requestQuery(requester, to, message, call);
    const hosts = (): readonly string[] => {
      if (isMain) return knownVoters.hosts();
      const { learners, voters } = locator.view();
      return [...voters, ...learners];
    };
    const remote = new RemoteQueries({
      clock,
      failover: replicas.remote(group).failover,
      release: replicas.remote(group).release,
      port: {
        query: send,
        openBound: (to, owner, call) =>
          tryControl(requester, to, controlMessages.openBoundSession, owner, call),
        openWriter: (to, owner, call) =>
          requestControl(requester, to, controlMessages.openSession, owner, call),
      },
    });
    const sent = new SentQueries({
      own: own.of(group),
      database,
      send: (to, message, call) =>
        isMain
          ? dispatcher.send(to, message, call)
          : requestQuery(requester, to, message, { failFast: false, ...call }),
      holdsData: (id) => hosts().includes(id),
      withMark: (deadline, work) => (replicas.serving(group)?.proposer ?? remote).withMark(deadline, work),
    });
    const queries = new QueryService({
      nodeId,
      clock,
      group,
      database,
      replica,
      remote,
      balancer,
      metrics,
      send,
      ping: (to, call) => messenger.ping(to, call),
      budget: this.#budget,
      load: this.load,
      queryTimeoutMs: config.queryTimeoutMs,
      attemptTimeoutMs: config.attemptTimeoutMs,
      maxPending: config.maxPendingQueries,
      noVoters: (what) => this.#noVoters(what),
      isStopped: () => replicas.isStopped,
      onRouted: () => this.heartbeats.routed(),
      replicas: hosts,
      replicasOf: (key) => balancer.replicasOf(key),
      leader: () => locator.view().leaderId,
    });
    return { replica, queries, remote, sent };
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
