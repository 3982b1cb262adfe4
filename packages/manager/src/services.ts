/** The services of a running manager, composed from its open components. */
import { type ClusterError, failureOf } from '@cluster/core';
import type { Components } from './components.ts';
import type { MemberView } from './membership/ports.ts';
import type { PeerContext } from './messaging/ports.ts';
import { BurstLimiter } from './base/burst-limiter.ts';
import { Growth } from './health/growth.ts';
import { RetryBudget } from './queries/retry-budget.ts';
import { Deadline } from './deadline.ts';
import { asClusterError, logMissing, managerError } from './errors.ts';
import { Heartbeats } from './health/heartbeats.ts';
import { LoadMeter } from './health/load.ts';
import { connectDelayMs, nodesToMeasure } from './health/measured-peers.ts';
import type { ManagerMetrics } from './health/metrics.ts';
import { toEndpoint } from './membership/node-info.ts';
import { decodeRosterRequest, encodeRosterAnswer, forwardRosterChange } from './replication/roster-wire.ts';
import { RosterChanges } from './replication/roster.ts';
import type { Dispatcher, SendMessageOptions } from './messaging/dispatcher.ts';
import {
  type ClusterMessage,
  type ClusterMessageInput,
  controlTypeIds,
  type MessageOf,
} from './messaging/messages.ts';
import { decodeWriterAnswer, encodeWriterRequest, identityOf } from './messaging/writer-wire.ts';
import { Freshness } from './replication/freshness.ts';
import { askLeader } from './queries/known-leader.ts';
import type { OwnWrites } from './queries/own-writes.ts';
import { Proposer } from './replication/proposer.ts';
import { QueryService, type QueryServiceOptions } from './queries/query-service.ts';
import { RemoteQueries } from './queries/remote.ts';
import { SentQueries } from './queries/sent-queries.ts';
import type { Environment } from './environment.ts';
import type { ShardReplica } from './replication/shard-logs.ts';

/** What this node knows of the replicated log, whether or not it is a member. */
export interface LogKnowledge {
  voters(): readonly string[];
  /** The error that has stopped the log of this node; null while there was none, and where there is no log. */
  logFailure(): ClusterError | null;
  /** The writes of this node, including those before these services. */
  readonly own: OwnWrites;
}

export class Services {
  readonly components: Components;
  /** The identity of this node. */
  readonly self: string;
  readonly proposer: Proposer | null;
  /** Null without a log. */
  readonly freshness: Freshness | null;
  /** Null without a log. */
  readonly roster: RosterChanges | null;
  readonly queries: QueryService;
  readonly #queryOptions: QueryServiceOptions;
  /** Queries of shards, made when a client first asks one. */
  readonly #ofShards = new Map<ShardReplica, QueryService>();
  readonly load: LoadMeter;
  readonly heartbeats: Heartbeats;
  readonly #known: LogKnowledge;
  readonly #environment: Environment;
  readonly #dispatcher: Dispatcher;
  readonly #remote: RemoteQueries;
  readonly #sentQueries: SentQueries;
  /** Nodes to which the path is measured. */
  #watched: ReadonlySet<string>;
  /** Nodes that were alive at the last refresh. */
  #nodes = 0;
  readonly #refreshes: BurstLimiter;
  readonly #growth: Growth;

  /** @param watched nodes to which the previous services measured the path. */
  constructor(
    environment: Environment,
    components: Components,
    dispatcher: Dispatcher,
    metrics: ManagerMetrics,
    known: LogKnowledge,
    watched: ReadonlySet<string>,
  ) {
    this.#watched = watched;
    const { clock, config, database, nodeId } = environment;
    const { balancer, log, messenger } = components;
    const main = environment.shards?.find(({ group }) => group === 0);
    this.#environment = environment;
    this.#refreshes = new BurstLimiter(
      environment.clock,
      () => this.#refresh(),
      () => this.#nodes,
    );
    this.#growth = new Growth(environment.clock, () => this.#refresh());
    this.#known = known;
    this.self = identityOf('node', nodeId);
    this.#dispatcher = dispatcher;
    this.components = components;
    this.proposer =
      log === null
        ? null
        : new Proposer({
            clock,
            afterTurn: environment.afterTurn,
            log,
            attemptTimeoutMs: config.attemptTimeoutMs,
            self: this.self,
            sharing: database?.sharing,
            released: async (deadline) => (await main?.released(deadline)) === true,
          });
    const { maxStalenessMs } = config;
    this.freshness = log === null ? null : new Freshness({ clock, log, maxStalenessMs });
    this.roster =
      log === null
        ? null
        : new RosterChanges({
            nodeId,
            clock,
            log,
            attemptTimeoutMs: config.attemptTimeoutMs,
            contact: (id, { leftMs, signal }) => messenger.ping(id, { timeoutMs: leftMs, signal }),
            forward: forwardRosterChange(messenger, 'data'),
            followers: () => {
              const shards = [...(components.shards?.values() ?? [])].map((shard) => shard.status());
              const records = components.coordination?.logStatus?.();
              return records === undefined ? shards : [records, ...shards];
            },
          });
    this.#sentQueries = new SentQueries({
      own: known.own,
      database,
      send: (to, message, options) => dispatcher.send(to, message, options),
      holdsData: (id) => this.replicas().includes(id),
      withMark: (deadline, work) => (this.proposer ?? this.#remote).withMark(deadline, work),
    });
    const send: QueryServiceOptions['send'] = (to, message, options) => this.#sendQuery(to, message, options);
    this.#remote = new RemoteQueries({
      clock,
      attemptTimeoutMs: config.attemptTimeoutMs,
      port: {
        targets: () => this.replicas().filter((id) => messenger.isConnected(id)),
        query: send,
        openWriter: async (to, owner, call) =>
          decodeWriterAnswer(
            await messenger.request(to, controlTypeIds.openSession, encodeWriterRequest(owner), call),
          ),
        leader: (to) => askLeader(messenger, to),
      },
    });
    this.load = new LoadMeter(database, environment.utilization);
    this.#queryOptions = {
      nodeId,
      clock,
      database,
      log,
      proposer: this.proposer,
      remote: this.#remote,
      balancer,
      metrics,
      send,
      budget: new RetryBudget(
        { ratio: config.retryRatio, perSecond: config.retriesPerSecond },
        clock.nowMs(),
      ),
      load: this.load,
      queryTimeoutMs: config.queryTimeoutMs,
      attemptTimeoutMs: config.attemptTimeoutMs,
      maxPending: config.maxPendingQueries,
      noVoters: (what) => this.#noVoters(what),
      onRouted: () => this.heartbeats.routed(),
      replicas: () => this.replicas(),
      isFresh: () => this.freshness?.isFresh ?? false,
      released: async (deadline) => void (await main?.released(deadline)),
      decided: (deadline) => main?.decided(deadline),
    };
    this.queries = new QueryService(this.#queryOptions);
    this.heartbeats = new Heartbeats({
      nodeId,
      clock,
      messenger,
      // Without a database, it is unknown which queries the nodes answer.
      replicas: () => (database === null ? [] : this.replicas()),
      read: () => ({
        replica: this.queries.replicaReport(),
        demand: balancer.demand?.() ?? { queriesPerSecond: 0, keys: [] },
      }),
      onHeartbeat: (from, { replica, demand }) => {
        if (replica === null) return;
        this.queries.reported(from, replica);
        balancer.reportDemand?.(from, demand);
      },
    });
  }

  /** Answers queries to a shard, on the replica of this node. */
  queriesOf(replica: ShardReplica): QueryService {
    const { shard, log, proposer, freshness } = replica;
    const known = this.#ofShards.get(replica);
    if (known !== undefined) return known;
    const queries = new QueryService({
      ...this.#queryOptions,
      database: shard.database,
      log,
      proposer,
      isFresh: () => freshness.isFresh,
      released: async (deadline) => void (await shard.released(deadline)),
      decided: (deadline) => shard.decided(deadline),
    });
    this.#ofShards.set(replica, queries);
    return queries;
  }

  /** Passes a query on to a node that holds the database. */
  async passOn(
    { timeoutMs, ...message }: MessageOf<'Query'>,
    { signal }: PeerContext,
    database: string,
  ): Promise<ClusterMessageInput> {
    const { nodeId } = this.#environment;
    const to = this.replicas().find((id) => id !== nodeId && this.components.messenger.isConnected(id));
    try {
      if (message.routed || to === undefined)
        throw managerError(
          'MANAGER_NO_ENDPOINT',
          `${nodeId} has no database ${database}, and knows no node that has.`,
        );
      return await this.#sendQuery(to, { ...message, timeoutMs, routed: true }, { timeoutMs, signal });
    } catch (error) {
      return { kind: 'QueryResult', nodeId, failure: failureOf(asClusterError(error)) };
    }
  }

  /** Nodes that hold the data: the voters, and this node only while it is a member. */
  replicas(): readonly string[] {
    const { nodeId } = this.#environment;
    const voters = this.#known.voters();
    return this.components.log === null ? voters.filter((id) => id !== nodeId) : voters;
  }

  /** Makes a change of the roster for another node, if this one leads. An error is returned as an answer. */
  async changeRoster(bytes: Uint8Array, { signal }: PeerContext): Promise<Uint8Array> {
    const { attemptTimeoutMs: timeoutMs } = this.#environment.config;
    try {
      const { log, change } = decodeRosterRequest(bytes);
      const roster = log === 'data' ? this.roster : this.components.quorum?.roster;
      if (!roster) throw managerError('MANAGER_NOT_VOTER', 'This node holds no such log.');
      await roster.serve(change, { timeoutMs, signal });
      return encodeRosterAnswer(null);
    } catch (error) {
      return encodeRosterAnswer(asClusterError(error));
    }
  }

  /** Sends a query that the application has made as a message. */
  sendQuery(
    to: string,
    message: Extract<ClusterMessageInput, { kind: 'Query' }>,
    options: SendMessageOptions,
  ): Promise<ClusterMessage | undefined> {
    const { clock, config } = this.#environment;
    const deadline = new Deadline(clock, options.timeoutMs ?? config.queryTimeoutMs, options.signal);
    return this.#sentQueries.send(to, message, options, deadline);
  }

  openWriter(owner: string, deadline: Deadline): Promise<number> {
    if (this.proposer !== null) return this.proposer.openWriter(owner, deadline);
    if (this.replicas().length > 0) return this.#remote.openWriter(owner, deadline);
    throw this.#noVoters('openSession');
  }

  /** The error of a call that needs the replicated log, when this node can forward it to no voter. */
  #noVoters(what: string): ClusterError {
    const failure = this.#known.logFailure();
    if (failure !== null) return logMissing(what, failure);
    return managerError('MANAGER_VOTERS_REQUIRED', `This node has no log and knows no voters for ${what}.`);
  }

  /** Updates the nodes of the balancer and of the path probes: at once, unless there are so many changes that this would cost too much. */
  refresh(): void {
    if (this.#refreshes.take()) this.#refresh();
  }

  /** @returns nodes to which the path is still measured, for the next services. */
  stop(): ReadonlySet<string> {
    this.#refreshes.stop();
    this.#growth.stop();
    this.freshness?.stop();
    this.heartbeats.stop();
    return this.#watched;
  }

  /** A balancer or a path monitor that has stopped after a bug refuses every call. `healthCheck()` reports it, and the node goes on. */
  #refresh(): void {
    try {
      this.#updateNodes();
    } catch (error) {
      const { balancer, paths } = this.components;
      if ((balancer.failure?.() ?? paths.failure?.() ?? null) === null) throw error;
    }
  }

  #updateNodes(): void {
    const { balancer, membership, messenger, paths } = this.components;
    const { nodeId } = this.#environment;
    const members = membership.members();
    const alive = members.filter(({ state }) => state === 'Alive');
    const names = alive.map(({ id }) => id);
    this.#nodes = names.length;
    const measured = nodesToMeasure(
      names,
      this.replicas(),
      this.#growth.isUnderWay(names.length, connectDelayMs(nodeId, names)) ? this.#watched : null,
    );
    const isMeasuredToo = measured.delete(nodeId);
    // A node without a measured path may be unreachable: the first query to it will show.
    const isUsable = ({ id }: MemberView): boolean => !measured.has(id) || messenger.isConnected(id);
    // Sessions leave a node that is no endpoint any more. Strict ones stay until it is dead.
    const endpoints =
      balancer.isStrict === true
        ? members.filter(({ state }) => state === 'Alive' || state === 'Suspect')
        : alive.filter(isUsable);
    balancer.setEndpoints(endpoints.map(toEndpoint));
    for (const peer of measured) {
      if (this.#watched.has(peer)) continue;
      paths.watch(peer);
      // Connect before it is needed. Of two nodes that measure the path to each other, only one dials.
      if (nodeId < peer || !isMeasuredToo) messenger.ping(peer, {}).catch(() => undefined);
    }
    for (const peer of this.#watched) if (!measured.has(peer)) paths.unwatch(peer);
    this.#watched = measured;
  }

  async #sendQuery(
    to: string,
    message: ClusterMessageInput,
    options: Parameters<QueryServiceOptions['send']>[2],
  ): Promise<MessageOf<'QueryResult'>> {
    const answer = await this.#dispatcher.send(to, message, { failFast: true, ...options });
    if (answer?.kind === 'QueryResult') return answer;
    throw managerError(
      'MANAGER_MESSAGE_REFUSED',
      `${to} answered a query with ${answer?.kind ?? 'nothing'}.`,
    );
  }
}
