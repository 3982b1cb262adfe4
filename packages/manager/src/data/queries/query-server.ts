/**
 * Serves the queries that clients and other nodes send: picks the Raft group, classifies the statement, and checks the client session.
 *
 * Any node accepts a query and routes it. A query that another node has already routed here is never forwarded again, so it cannot loop.
 * The exception is a sender that takes every voter for a host of a placed shard: its query gets one more hop, which names the group.
 * Every response carries the load of the serving node, since load reports by gossip would be a second old.
 */
import { ClusterError } from '@cluster/core';
import { failureOf, TokenBuckets } from '@cluster/core/support';
import type { QueryResult, SqlValue } from '@cluster/transactions';
import { mainParticipant, withNumbers } from '@cluster/transactions/support';
import { Deadline } from '../../base/deadline.ts';
import { asClusterError, askAnother, managerError, resultUndeliverable } from '../../base/errors.ts';
import { toNodeInfo } from '../../network/membership/node-info.ts';
import { isCancelled, ticketFor } from '../../network/messaging/cancellation.ts';
import { errorForSender, handleControl } from '../../network/messaging/control.ts';
import { controlMessages } from '../../network/messaging/control-messages.ts';
import {
  type ClusterMessageInput,
  type MessageOf,
  messageTypeIds,
} from '../../network/messaging/messages.ts';
import type { PeerContext } from '../../network/messaging/ports.ts';
import { queryResultOf } from '../../network/messaging/group-calls.ts';
import { type RowsRequest, wideCodec } from '../../network/messaging/query-wire.ts';
import {
  actorOf,
  boundOwner,
  type BoundSession,
  forwarderOf,
  markOf,
} from '../../network/messaging/session-owner.ts';
import { identityOf } from '../../network/messaging/writer-wire.ts';
import { mainGroup } from '../../replication/durable-state.ts';
import { withWeakerLevels } from '../../replication/quorum-loss.ts';
import type { Replica } from '../../replication/replica.ts';
import { serveReleases } from '../../replication/proposals/result-release.ts';
import { rejectionIndex } from '../../replication/proposals/write-outcome.ts';
import { openTimeoutMs } from '../../replication/proposals/writer.ts';
import type { ClientGuard } from './client-permissions.ts';
import { databaseError, requireDatabase, rowsToSend } from './database-error.ts';
import { GroupCallServer } from './group-call-server.ts';
import type { GroupQueries } from './group-queries.ts';
import type { Endpoint } from './ports.ts';
import type { QueryPaths, QueryPathsOptions } from './query-paths.ts';
import { serveForwardedRows } from './reads/forwarded-rows.ts';
import type { ReplicaReads } from './reads/replica-reads.ts';
import type { OnColumns } from './reads/row-iterator.ts';
import { type Reader, RowStreams } from './reads/row-streams.ts';
import { isWrite } from './statement.ts';
import { isClient, type Writing } from './writes/write-pipeline.ts';

type Query = MessageOf<'Query'>;
type Response = ClusterMessageInput | Promise<ClusterMessageInput>;

export interface QueryServerOptions extends QueryPathsOptions {
  readonly guard: ClientGuard;
  readonly paths: QueryPaths;
  readonly reads: ReplicaReads;
  /** @throws ClusterError while the manager accepts no calls. */
  readonly assertOpen: (what: string) => void;
}

/** What a `forwardedQuery` adds to a `Query`. */
interface Forwarding {
  /** The client for which the application of the sending node writes. */
  readonly client: string | null;
  /** As in `Writing`. */
  readonly isShortened: boolean;
}

const released: Forwarding = { client: null, isShortened: false };

const rejectLinearizable = (error: unknown): never => {
  throw withWeakerLevels(error);
};

/** Runs a query in its group. A failed statement is an ordinary response. */
export async function serveQuery(
  queries: GroupQueries,
  message: Query,
  peer: PeerContext,
  { client, isShortened }: Forwarding = released,
): Promise<ClusterMessageInput> {
  const { clock, load, nodeId } = queries.options;
  const actor = actorOf(message, peer);
  const logId = peer.role === 'client' ? queries.options.logId?.() : undefined;
  // A gateway retries a query for as long as its client waits. The response of another cluster must not count there.
  const assertSameCluster = (): void => {
    if (logId !== undefined && logId !== (queries.options.logId?.() ?? logId))
      throw managerError(
        'MANAGER_NO_ENDPOINT',
        `${nodeId} has turned to a different cluster during the query.`,
        {
          retry: 'unsafe',
        },
      );
  };
  let isApplied = false;
  try {
    const ticket = ticketFor(peer, clock, client ?? actor);
    const pending =
      peer.role === 'client'
        ? queries.enter(ticket, () => queries.isInTransaction(message.sql, message.params))
        : null;
    let result: QueryResult;
    try {
      result = await execute(
        queries,
        message,
        actor,
        client === null
          ? { actor, isShortened }
          : { actor: client, node: forwarderOf(message, peer), isShortened },
        new Deadline(clock, message.timeoutMs, ticket),
      );
    } catch (error) {
      assertSameCluster();
      throw queries.errorOf(ticket, error);
    } finally {
      queries.leave(ticket, pending);
    }
    assertSameCluster();
    isApplied = message.session !== null;
    return {
      kind: 'QueryResult',
      columns: [...result.columns],
      rows: rowsToSend(result),
      rowsAffected: result.rowsAffected,
      lastInsertRowid: result.lastInsertRowid,
      nodeId: result.nodeId,
      // Other nodes choose replicas by their applied index.
      index: result.index ?? (peer.role === 'node' ? queries.local.appliedIndex : null),
      failure: null,
      load: load.report(),
    };
  } catch (error) {
    const cause = errorForSender(nodeId, databaseError(error));
    const failure = failureOf(isApplied ? resultUndeliverable(cause) : cause);
    return { kind: 'QueryResult', nodeId, index: rejectionIndex(error), failure, load: load.report() };
  }
}

function execute(
  queries: GroupQueries,
  message: Query,
  actor: string,
  writing: Writing,
  deadline: Deadline,
): Promise<QueryResult> {
  const { consistency, minIndex, routed } = message;
  const { params } = routed ? message : withNumbers(message.sql, message.params, 'query(options.params)');
  const statement = queries.classify(message.sql, params);
  const session = markOf(message, actor) ?? undefined;
  const key = message.key ?? undefined;
  // The sender retries a failed query, which is safe only with its own session mark.
  if (session === undefined && !statement.readOnly)
    throw managerError(
      'MANAGER_SESSION_REQUIRED',
      'A write must carry a client session and a sequence number.',
    );
  if (!routed)
    return queries.execute(statement, { consistency, minIndex, session, key }, { actor }, deadline);
  if (!statement.readOnly) return queries.write(statement, { session }, writing, 'routed', deadline);
  const barrierMs = queries.options.attemptTimeoutMs;
  const read = { sql: statement.sql, params, consistency, minIndex, key, caller: actor, barrierMs };
  const result = queries.local.read(read, deadline.ofRead());
  return consistency === 'stale' ? result : result.catch(rejectLinearizable);
}

export class QueryServer {
  /** Further queries are redirected to other nodes. */
  isLeaving = false;
  readonly #options: QueryServerOptions;
  readonly #rowStreams: RowStreams;
  readonly #dropParts: () => void;
  readonly #writerOpens: TokenBuckets;

  constructor(options: QueryServerOptions) {
    this.#options = options;
    const { context } = options;
    const { perSecond, burst, clientsMax } = context.config.sessionOpens;
    this.#writerOpens = new TokenBuckets({ perSecond, burst }, clientsMax);
    this.#rowStreams = new RowStreams(context.clock, context.nodeId, (...stream) => this.#rows(...stream));
    this.#dropParts = serveForwardedRows(context, options.messenger, this.#rowStreams, (peer, group) =>
      this.#refusalOfGroup(peer, group),
    );
    this.#handleMessages();
  }

  stop(): void {
    this.#rowStreams.close();
    this.#dropParts();
  }

  get #hasDatabase(): boolean {
    const { context, replicas } = this.#options;
    return context.database !== null || replicas.databases.length > 0;
  }

  #handleMessages(): void {
    const {
      assertOpen,
      balancer,
      context: { nodeId },
      dispatcher,
      guard,
      knownVoters,
      messenger,
      paths,
      replicas,
    } = this.#options;
    if (this.#hasDatabase)
      dispatcher.setBuiltIn('Query', (message, _from, peer) => this.#serve(message, peer));
    dispatcher.setBuiltIn('HeartBeat', ({ load }, from) => {
      assertOpen('HeartBeat');
      if (load !== null && from !== nodeId) balancer.report(from, load);
      const { term = 0, commitIndex = 0 } = replicas.data?.log.status() ?? {};
      return { kind: 'HeartBeat', nodeId, term, commitIndex, load: paths.load.report() };
    });
    handleControl(messenger, controlMessages.heartbeat, (heartbeat, { from }) =>
      paths.heartbeats.receive(from, heartbeat),
    );
    const server = new GroupCallServer({
      messenger,
      defaultGroupOf: (peer) => this.groupOf(identityOf(peer.role, peer.from)),
      refusalOf: (peer, group) => this.#refusalOfGroup(peer, group),
    });
    server.handleWrapped(messageTypeIds.Query, async (bytes, peer, group) => {
      // The default database has one path, which leads through the application's handler.
      const isDefault = group === this.groupOf(identityOf(peer.role, peer.from));
      const serve = (message: Query): Response => this.#serveIn(group, message, peer);
      return (
        (await dispatcher.receive('Query', bytes, peer, isDefault ? undefined : serve)) ?? new Uint8Array(0)
      );
    });
    handleControl(
      messenger,
      controlMessages.forwardedQuery,
      async ({ group, logId, payload, ...forwarding }, peer) => {
        const refusal = this.#refusalOfCluster(logId) ?? this.#refusalOfGroup(peer, group);
        if (refusal !== null) return { failure: failureOf(refusal) };
        const serve = (message: Query): Response =>
          group === mainGroup
            ? this.#serve(message, peer, forwarding)
            : this.#serveIn(group, message, peer, forwarding);
        // As in a plain message, a query for the main database leads through the application's handler.
        const isBuiltIn = group !== mainGroup || (this.#hasDatabase && !dispatcher.hasHandler('Query'));
        const response = await dispatcher.receive(
          'Query',
          payload,
          peer,
          isBuiltIn ? serve : undefined,
          wideCodec,
          forwarding.client ?? undefined,
        );
        return { value: response ?? new Uint8Array(0) };
      },
    );
    server.handle(controlMessages.openSession, (owner, peer, group) => this.#openWriter(owner, peer, group));
    server.handle(controlMessages.openBoundSession, (owner, peer, group) =>
      this.#openBound(owner, peer, group),
    );
    serveReleases({
      ...this.#options,
      groupOf: (identity) => this.groupOf(identity),
      release: (...request) => replicas.releaseResults(...request),
    });
    server.handle(controlMessages.leader, (_request, { role, from }, group) => {
      return this.#leaderOf(group ?? this.groupOf(identityOf(role, from)) ?? mainGroup);
    });
    handleControl(messenger, controlMessages.shardRoute, async ({ group }) =>
      replicas.route(group, 'addressed').mayForward
        ? { leaderId: await this.#leaderOf(group), replicas: this.#endpoints(replicas.hostsOf(group)) }
        : null,
    );
    handleControl(messenger, controlMessages.topology, () => {
      const hosts = this.#hasDatabase && !dispatcher.hasHandler('Query') ? knownVoters.hosts() : [];
      return { replicas: this.#endpoints(hosts) };
    });
    server.handle(controlMessages.connection, (bytes, { role, from }, group) => {
      assertOpen('connection');
      const identity = identityOf(role, from);
      // A connection would bypass the application's handler. Without a group, its client expects the main database.
      const isOffered =
        role === 'client' &&
        !dispatcher.hasHandler('Query') &&
        (group !== undefined || guard.databaseOf(identity) === mainParticipant);
      const database = isOffered ? replicas.databaseOf(group ?? mainGroup) : null;
      return database?.serveConnection?.(bytes, identity.slice('client/'.length)) ?? new Uint8Array(0);
    });
    server.handle(controlMessages.rows, (request, peer, group) => {
      const refusal = guard.refusalOfRead(peer, group === undefined ? undefined : this.#nameOf(group));
      const reader = {
        peer,
        sender: identityOf(peer.role, peer.from),
        group,
        priority: peer.priority,
        isCancelled: () => isCancelled(peer),
      };
      return this.#rowStreams.answer(request, reader, refusal);
    });
  }

  #rows(request: RowsRequest, reader: Reader, onColumns: OnColumns): AsyncIterable<readonly SqlValue[]> {
    const { assertOpen, dispatcher, reads } = this.#options;
    assertOpen('rows');
    const group = reader.group ?? this.groupOf(reader.sender);
    if (group === undefined)
      throw managerError(
        'MANAGER_NO_ENDPOINT',
        'This node has no replica of the database that the client uses.',
      );
    if (isClient(reader.client ?? reader.sender) && dispatcher.hasHandler('Query'))
      return this.#rowsOfHandler(group, request, reader, onColumns);
    const { params, sql, timeoutMs } = request;
    const call = { group, priority: reader.priority, timeoutMs: reader.snapshotTimeoutMs };
    return reads.rows(sql, params, call, onColumns, { ...reader, timeoutMs });
  }

  /** The application's handler may authorize clients, so it gets their streams as queries. */
  async *#rowsOfHandler(
    group: number,
    { params, sql, timeoutMs }: RowsRequest,
    { client = null, peer, sender }: Reader,
    onColumns: OnColumns,
  ): AsyncGenerator<readonly SqlValue[]> {
    const { context, dispatcher, replicas } = this.#options;
    if (group !== this.groupOf(client ?? sender)) throw this.#notDefault(group);
    if (isWrite(requireDatabase(replicas.databaseOf(group), 'read'), sql, params))
      throw managerError('MANAGER_MESSAGE_INVALID', 'rows() accepts read-only statements only.', {
        advice: 'Use query() for statements that write.',
      });
    const query = wideCodec.encode({ kind: 'Query', sql, params, timeoutMs, actor: client });
    const response = await dispatcher.receive('Query', query, peer, undefined, wideCodec);
    const { columns, failure, rows } = queryResultOf(context.nodeId, response ?? new Uint8Array(0));
    if (failure !== null) throw new ClusterError(failure);
    onColumns(columns);
    yield* rows;
  }

  #endpoints(hosts: readonly string[]): Endpoint[] {
    return this.#options.membership
      .members()
      .filter(({ id }) => hosts.includes(id))
      .map((member) => toNodeInfo(member, member.state, 0))
      .map(({ id, capacity, datacenter, rack }) => ({ nodeId: id, weight: capacity, datacenter, rack }));
  }

  #leaderOf(group: number): string | null | Promise<string | null> {
    const locator = this.#options.replicas.locate(group);
    return this.#isElsewhere(group) ? locator.findLeader() : locator.report().leaderId;
  }

  /** Whether this node has to forward a call whose sender takes it for a host. */
  #isElsewhere(group: number): boolean {
    const { mayForward, replica } = this.#options.replicas.route(group, 'addressed');
    return mayForward && replica === null;
  }

  /** A gateway finds the voters by their names and by gossip, which may lead it to a restored copy of its cluster. */
  #refusalOfCluster(meant: string | undefined): ClusterError | null {
    const { context, replicas } = this.#options;
    const logId = meant === undefined ? null : (replicas.mainLog?.status().log ?? null);
    if (logId === null || logId === meant) return null;
    return managerError(
      // With this code, a read tries the other replicas until its deadline.
      'MANAGER_REPLICA_BEHIND',
      `${context.nodeId} belongs to a different cluster: its log ID is ${logId}, and the query is for ${meant}.`,
      { advice: 'After a restore or recovery, stop the nodes of the former cluster.', retry: 'safe' },
    );
  }

  /** Null: the sender may read the group's database through this node. */
  #refusalOfGroup(peer: PeerContext, group: number): ClusterError | null {
    const { context, dispatcher, guard } = this.#options;
    const name = this.#nameOf(group);
    if (name === undefined)
      return managerError(
        'MANAGER_GROUP_UNAVAILABLE',
        `${context.nodeId} has no shard with Raft group ${group}.`,
      );
    const refusal = guard.refusalOfRead(peer, name);
    if (refusal !== null || peer.role === 'node' || !dispatcher.hasHandler('Query')) return refusal;
    return group === this.groupOf(identityOf(peer.role, peer.from)) ? null : this.#notDefault(group);
  }

  /** The handler may authorize clients, so it must not be bypassed. It would run the query on another database. */
  #notDefault(group: number): ClusterError {
    return managerError(
      'MANAGER_GROUP_UNAVAILABLE',
      `${this.#options.context.nodeId} has a Query handler, so a client can use only its default database there, not Raft group ${group}.`,
    );
  }

  /** The name of a group's database; undefined if this node does not have that shard. */
  #nameOf(group: number): string | undefined {
    if (group === mainGroup) return mainParticipant;
    return this.#options.replicas.databases.find((shard) => shard.group === group)?.name;
  }

  /** The Raft group of a sender's default database; undefined if this node does not have that shard. */
  groupOf(identity: string): number | undefined {
    const { guard, replicas } = this.#options;
    const name = guard.databaseOf(identity);
    return name === mainParticipant
      ? mainGroup
      : replicas.databases.find((shard) => shard.name === name)?.group;
  }

  #failed(error: ClusterError): ClusterMessageInput {
    return { kind: 'QueryResult', nodeId: this.#options.context.nodeId, failure: failureOf(error) };
  }

  #serveIn(group: number, message: Query, peer: PeerContext, forwarding?: Forwarding): Response {
    const { context, guard, paths } = this.#options;
    const refusal = this.isLeaving
      ? askAnother(context.nodeId)
      : guard.refusalOfStatement(peer, message, this.#nameOf(group));
    if (refusal !== null) return this.#failed(refusal);
    const isMisrouted = peer.role === 'client' && this.#isElsewhere(group);
    return serveQuery(
      paths.of(group).queries,
      isMisrouted ? { ...message, routed: false } : message,
      peer,
      forwarding,
    );
  }

  /** Serves a query for the default database of its actor. */
  #serve(message: Query, peer: PeerContext, forwarding?: Forwarding): Response {
    const { context, paths, replicas } = this.#options;
    if (this.isLeaving) return this.#failed(askAnother(context.nodeId));
    const group = this.groupOf(actorOf(message, peer));
    if (group === mainGroup) return serveQuery(paths.of(group).queries, message, peer, forwarding);
    if (group !== undefined && this.#isElsewhere(group))
      return serveQuery(paths.of(group).queries, { ...message, routed: false }, peer);
    if (group === undefined || replicas.serving(group) === null)
      return this.#forward(message, peer, group ?? mainGroup);
    return serveQuery(paths.of(group).queries, { ...message, routed: true }, peer);
  }

  /** Forwards a query to a replica of its actor's default database. It names no group, so every release understands it. */
  async #forward(message: Query, peer: PeerContext, group: number): Promise<ClusterMessageInput> {
    const { context, guard, messenger, paths, replicas } = this.#options;
    const { params, routed, sql, timeoutMs } = message;
    const identity = actorOf(message, peer);
    const owner = markOf(message, identity)?.owner;
    const database = replicas.databaseOf(group) ?? replicas.databases[0]?.database;
    // A read gets the plain identity: a downgraded node would not recognize the client in an owner, and would read the main database.
    const actor =
      owner !== undefined && database !== undefined && isWrite(database, sql, params) ? owner : identity;
    const to = replicas
      .locate(group)
      .candidates()
      .find((id) => messenger.isConnected(id));
    try {
      if (routed || to === undefined)
        throw managerError(
          'MANAGER_NO_ENDPOINT',
          `${context.nodeId} has no replica of database ${guard.databaseOf(identity)}, and is not connected to one.`,
        );
      return await paths.send(
        to,
        { ...message, actor, routed: true },
        { timeoutMs, priority: peer.priority, signal: peer.signal },
      );
    } catch (error) {
      return this.#failed(asClusterError(error));
    }
  }

  async #openWriter(named: string | null, peer: PeerContext, group?: number): Promise<number> {
    const { deadline, owner, replica, via } = await this.#admitOpen(named, peer, group);
    return (
      replica?.proposer.openWriter(owner, deadline) ??
      this.#options.paths.sessionOpener(via).openWriter(owner, deadline)
    );
  }

  async #openBound(named: string | null, peer: PeerContext, group?: number): Promise<BoundSession | null> {
    const { uniqueId } = this.#options.context;
    if (uniqueId === undefined) return null;
    const { deadline, owner: identity, replica, via } = await this.#admitOpen(named, peer, group);
    if (replica === null) return this.#options.paths.sessionOpener(via).openBound(identity, deadline);
    const owner = boundOwner(identity, uniqueId());
    return { clientId: await replica.proposer.openWriter(owner, deadline), owner };
  }

  /** Checks a request to open a client session. Without a replica, this node has to forward it, on the path of group `via`. */
  async #admitOpen(
    named: string | null,
    { role, from, signal }: PeerContext,
    requested: number | undefined,
  ): Promise<{
    readonly owner: string;
    readonly replica: Replica | null;
    readonly deadline: Deadline;
    readonly via: number | undefined;
  }> {
    const {
      context: { clock, config },
      metrics,
    } = this.#options;
    // Each session takes a log entry, and may evict another. The permission for a requested group has been checked.
    const refusal = requested === undefined ? this.#options.guard.refusalOfSession({ role, from }) : null;
    if (refusal !== null) throw refusal;
    const sender = identityOf(role, from);
    // A node may open a client session on behalf of a client that it serves; a client only for itself.
    const owner = role === 'node' ? (named ?? sender) : sender;
    const group = requested ?? this.groupOf(owner);
    // A client needs a session in each shard, and each Raft group has its own session table to protect.
    if (role === 'client' && !this.#writerOpens.take(`${group} ${sender}`, clock.nowMs())) {
      metrics.add('session_opens_refused');
      throw managerError(
        'MANAGER_RATE_LIMITED',
        `${sender} exceeds the limit of ${config.sessionOpens.perSecond} new client sessions per second.`,
      );
    }
    const { replicas } = this.#options;
    const replica = group === undefined ? null : replicas.serving(group);
    const via = group !== undefined && this.#isElsewhere(group) ? group : requested;
    if (replica === null && role === 'node' && via === requested)
      throw managerError(
        'MANAGER_NO_ENDPOINT',
        `This node has no usable replica of the database of ${owner}.`,
      );
    await replica?.longWrites?.writable(new Deadline(clock, config.attemptTimeoutMs, signal), 0.5);
    // The request carries no timeout. Its sender cancels it through the signal.
    const timeoutMs = Math.max(config.queryTimeoutMs, openTimeoutMs);
    return { owner, replica, via, deadline: new Deadline(clock, timeoutMs, signal) };
  }
}
