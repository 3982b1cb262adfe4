/** Queries at a running node: those of the application, and those that clients and other nodes send. */
import { type CallOptions, type ClusterError, failureOf, TokenBuckets } from '@cluster/core';
import type { QueryResult } from '@cluster/transactions';
import { mainParticipant, withCapturedParams } from '@cluster/transactions/database';
import { Deadline } from '../deadline.ts';
import { askAnother, logMissing, managerError } from '../errors.ts';
import { toNodeInfo } from '../membership/node-info.ts';
import type { MembershipPort } from '../membership/ports.ts';
import type { InFlightCalls } from '../messaging/in-flight-calls.ts';
import { handleControl } from '../messaging/control.ts';
import { controlMessages } from '../messaging/control-messages.ts';
import { type ClusterMessageInput, type MessageOf, messageTypeIds } from '../messaging/messages.ts';
import type { PeerContext } from '../messaging/ports.ts';
import { actorOf, boundOwner, type BoundSession, markOf } from '../messaging/session-owner.ts';
import { UniversalSupport } from '../messaging/universal-support.ts';
import { identityOf } from '../messaging/writer-wire.ts';
import { mainGroup } from '../replication/durable-state.ts';
import type { Replica } from '../replication/replica.ts';
import { serveReleases } from '../replication/result-release.ts';
import type { ClientGuard } from './client-permissions.ts';
import { GroupCallServer } from './group-call-server.ts';
import { splitIdempotencyKey } from './idempotency-key.ts';
import { LogWrites } from './log-writes.ts';
import type { RouteOptions } from './options.ts';
import { QueryRouting, type QueryRoutingOptions } from './query-routing.ts';
import type { QueryOptions } from './query-service.ts';
import type { RouteRequest } from './replica-choice.ts';
import { ReplicaReads } from './replica-reads.ts';
import { RowStreams } from './row-streams.ts';

export interface NodeQueriesOptions extends QueryRoutingOptions {
  readonly membership: Pick<MembershipPort, 'members'>;
  readonly guard: ClientGuard;
  readonly inFlight: InFlightCalls;
  /** Calls wait until bootstrap has decided which Raft log the node uses. */
  readonly bootstrap: { readonly isDecided: boolean; decided(deadline: Deadline): Promise<void> };
  /** The node that serves a session, if the control store names one. */
  readonly ownerOf: (sessionId: string) => string | null;
  /** @throws ClusterError while the manager accepts no calls. */
  readonly assertOpen: (what: string) => void;
}

export class NodeQueries {
  routing: QueryRouting;
  readonly reads: ReplicaReads;
  readonly writes: LogWrites;
  readonly #options: NodeQueriesOptions;
  readonly #rowStreams: RowStreams;
  readonly #writerOpens: TokenBuckets;
  /** A node before 0.6 rejects a bound client session. The client then opens another one. */
  readonly #boundSessions: UniversalSupport;
  #isLeaving = false;

  constructor(options: NodeQueriesOptions) {
    this.#options = options;
    const { context, replicas } = options;
    const { perSecond, burst, clientsMax } = context.config.sessionOpens;
    this.#writerOpens = new TokenBuckets({ perSecond, burst }, clientsMax);
    this.#boundSessions = new UniversalSupport(
      context,
      options.messenger,
      controlMessages.boundSessionSupport,
    );
    this.routing = new QueryRouting(options);
    replicas.onChange((group) => {
      if (group !== mainGroup) return;
      this.routing.stop();
      this.routing = new QueryRouting(options);
    });
    this.reads = new ReplicaReads(options);
    this.writes = new LogWrites({
      ...options,
      afterBootstrap: (call, what) => this.#afterBootstrap(call, what),
    });
    this.#rowStreams = new RowStreams(context.clock, context.nodeId, (sql, params, reader, named) => {
      options.assertOpen('rows');
      const group = named ?? this.#groupOf(reader);
      if (group !== undefined) return this.reads.rows(sql, params, { group }, reader);
      throw managerError(
        'MANAGER_NO_ENDPOINT',
        'This node has no replica of the database that the client uses.',
      );
    });
    this.#handleMessages();
  }

  query(sql: string, options: QueryOptions): Promise<QueryResult> {
    if (this.#options.bootstrap.isDecided) return this.#query(sql, options);
    return this.#afterBootstrap(withCapturedParams(options), 'query').then((remaining) =>
      this.#query(sql, remaining),
    );
  }

  routeRequest(sql: string, { group = mainGroup, key, readOnly, sessionId }: RouteOptions): RouteRequest {
    const { replicas } = this.#options;
    return {
      key,
      sql,
      readOnly: readOnly ?? replicas.databaseOf(group)?.classify(sql, []).readOnly ?? true,
      sessionId,
      ownerId: this.#ownerOf(sessionId),
    };
  }

  /** Opens a client session for writes that the application numbers itself. Resolves to its client id. */
  async openSession(group: number, deadline: Deadline): Promise<number> {
    const { assertOpen, bootstrap, replicas } = this.#options;
    if (!bootstrap.isDecided) {
      await bootstrap.decided(deadline);
      assertOpen('openSession');
    }
    const { self } = replicas;
    const proposer = replicas.serving(group)?.proposer;
    // Older voters know only the request without a group.
    if (proposer === undefined && group === mainGroup) return this.routing.openRemoteWriter(self, deadline);
    return (proposer ?? replicas.requireRemote(group, 'openSession')).openWriter(self, deadline);
  }

  /** Resolves to a log index that the local replica has applied, and that covers every acknowledged write. */
  async barrier(group: number, deadline: Deadline): Promise<number> {
    const { assertOpen, bootstrap, replicas } = this.#options;
    if (!bootstrap.isDecided) {
      await bootstrap.decided(deadline);
      assertOpen('barrier');
    }
    const replica = replicas.of(group);
    if (replica === null) throw logMissing('barrier', replicas.failure);
    const index = await replica.barrier({ timeoutMs: deadline.leftMs, signal: deadline.signal });
    await replica.shard?.decided(deadline);
    return index;
  }

  /** Redirects further queries to other nodes, because this one is leaving. */
  redirect(): void {
    this.#isLeaving = true;
  }

  stop(): void {
    this.#rowStreams.close();
    this.routing.stop();
  }

  get #hasDatabase(): boolean {
    const { context, replicas } = this.#options;
    return context.database !== null || replicas.databases.length > 0;
  }

  #query(sql: string, options: QueryOptions): Promise<QueryResult> {
    const { callers, dispatcher, own } = this.#options;
    const { group = mainGroup } = options;
    const caller = callers.current;
    // Another node would run a main database query on the default database of its actor, unless a handler takes it there.
    const isMisleading =
      caller !== undefined &&
      group === mainGroup &&
      this.#groupOf(caller.actor) !== mainGroup &&
      !dispatcher.hasHandler('Query');
    const session = caller && options.session && callers.withOwner(options.session);
    return this.routing.of(group).query(sql, session ? { ...options, session } : options, {
      ownerId: this.#ownerOf(options.sessionId),
      own: own.of(group),
      actor: isMisleading ? undefined : caller?.actor,
      isRouted: caller?.isRouted,
    });
  }

  #ownerOf(sessionId: string | undefined): string | null {
    return sessionId === undefined ? null : this.#options.ownerOf(sessionId);
  }

  /** Waits for bootstrap, and returns the options of the call with its remaining time. */
  async #afterBootstrap<Options extends CallOptions>(options: Options, what: string): Promise<Options> {
    const {
      assertOpen,
      bootstrap,
      context: { clock, config },
    } = this.#options;
    const deadline = new Deadline(clock, options.timeoutMs ?? config.queryTimeoutMs, options.signal);
    await bootstrap.decided(deadline);
    assertOpen(what);
    return { ...options, timeoutMs: deadline.leftMs };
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
      replicas,
    } = this.#options;
    if (this.#hasDatabase)
      dispatcher.setBuiltIn('Query', (message, _from, peer) => this.#serve(message, peer));
    dispatcher.setBuiltIn('HeartBeat', ({ load }, from) => {
      assertOpen('HeartBeat');
      if (load !== null && from !== nodeId) balancer.report(from, load);
      const { term = 0, commitIndex = 0 } = replicas.data?.log.status() ?? {};
      return { kind: 'HeartBeat', nodeId, term, commitIndex, load: this.routing.load.report() };
    });
    handleControl(messenger, controlMessages.heartbeat, (heartbeat, { from }) =>
      this.routing.heartbeats.receive(from, heartbeat),
    );
    const server = new GroupCallServer({
      messenger,
      defaultGroupOf: (peer) => this.#groupOf(identityOf(peer.role, peer.from)),
      refusalOf: (peer, group) => this.#refusalOfGroup(peer, group),
    });
    server.handleWrapped(messageTypeIds.Query, async (bytes, peer, group) => {
      // The default database has one path, which leads through the application's handler.
      const isDefault = group === this.#groupOf(identityOf(peer.role, peer.from));
      const serve = (message: MessageOf<'Query'>): Promise<ClusterMessageInput> =>
        this.#serveIn(group, message, peer);
      return (
        (await dispatcher.receive('Query', bytes, peer, isDefault ? undefined : serve)) ?? new Uint8Array(0)
      );
    });
    server.handle(controlMessages.openSession, (owner, peer, group) => this.#openWriter(owner, peer, group));
    server.handle(controlMessages.openBoundSession, (owner, peer, group) =>
      this.#openBound(owner, peer, group),
    );
    serveReleases({
      ...this.#options,
      groupOf: (identity) => this.#groupOf(identity),
      release: (...request) => replicas.releaseResults(...request),
    });
    server.handle(controlMessages.leader, (_request, { role, from }, group) => {
      return replicas.locate(group ?? this.#groupOf(identityOf(role, from)) ?? mainGroup).report().leaderId;
    });
    handleControl(messenger, controlMessages.topology, () => {
      const hosts = this.#hasDatabase && !dispatcher.hasHandler('Query') ? knownVoters.hosts() : [];
      const nodes = this.#options.membership
        .members()
        .filter(({ id }) => hosts.includes(id))
        .map((member) => toNodeInfo(member, member.state, 0));
      return {
        replicas: nodes.map(({ id, capacity, datacenter, rack }) => ({
          nodeId: id,
          weight: capacity,
          datacenter,
          rack,
        })),
      };
    });
    handleControl(messenger, controlMessages.connection, (bytes, { role, from }) => {
      assertOpen('connection');
      const identity = identityOf(role, from);
      // A connection would bypass the application's handler, and knows only the main database.
      const isOffered = !dispatcher.hasHandler('Query') && guard.databaseOf(identity) === mainParticipant;
      const database = isOffered ? this.#options.context.database : null;
      return database?.serveConnection?.(bytes, identity.slice('client/'.length)) ?? new Uint8Array(0);
    });
    server.handle(controlMessages.rows, (request, peer, group) => {
      const refusal = guard.refusalOfRead(peer, group === undefined ? undefined : this.#nameOf(group));
      return this.#rowStreams.answer(request, identityOf(peer.role, peer.from), refusal, group);
    });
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
    if (group === this.#groupOf(identityOf(peer.role, peer.from))) return null;
    // The handler may authorize clients, so it must not be bypassed. It would run the query on another database.
    return managerError(
      'MANAGER_GROUP_UNAVAILABLE',
      `${context.nodeId} has a Query handler, so a client can use only its default database there, not Raft group ${group}.`,
    );
  }

  /** The name of a group's database; undefined if this node does not have that shard. */
  #nameOf(group: number): string | undefined {
    if (group === mainGroup) return mainParticipant;
    return this.#options.replicas.databases.find((shard) => shard.group === group)?.name;
  }

  /** The Raft group of a sender's default database; undefined if this node does not have that shard. */
  #groupOf(identity: string): number | undefined {
    const { guard, replicas } = this.#options;
    const name = guard.databaseOf(identity);
    return name === mainParticipant
      ? mainGroup
      : replicas.databases.find((shard) => shard.name === name)?.group;
  }

  #failed(error: ClusterError): ClusterMessageInput {
    return { kind: 'QueryResult', nodeId: this.#options.context.nodeId, failure: failureOf(error) };
  }

  async #serveIn(
    group: number,
    message: MessageOf<'Query'>,
    peer: PeerContext,
  ): Promise<ClusterMessageInput> {
    const { context, guard } = this.#options;
    const refusal = this.#isLeaving
      ? askAnother(context.nodeId)
      : guard.refusalOfStatement(peer, message, this.#nameOf(group));
    return refusal === null ? this.routing.of(group).serve(message, peer) : this.#failed(refusal);
  }

  /** Serves a query for the default database of its actor. It is forwarded without a group, which every release understands. */
  async #serve(message: MessageOf<'Query'>, peer: PeerContext): Promise<ClusterMessageInput> {
    if (this.#isLeaving) return this.#failed(askAnother(this.#options.context.nodeId));
    const actor = actorOf(message, peer);
    const { guard, replicas } = this.#options;
    const group = this.#groupOf(actor);
    if (group === mainGroup) return this.routing.main.serve(message, peer);
    const replica = group === undefined ? null : replicas.serving(group);
    if (replica === null)
      return this.routing.forward(
        { ...message, actor: this.#forwardedActor(message, actor) },
        peer,
        guard.databaseOf(actor),
        group ?? mainGroup,
      );
    return this.routing.of(replica.group).serve({ ...message, routed: true }, peer);
  }

  /** A read gets the plain identity: a downgraded node would not recognize the client in an owner, and would read the main database. */
  #forwardedActor(message: MessageOf<'Query'>, actor: string): string {
    const owner = markOf(message, actor)?.owner;
    if (owner === undefined) return actor;
    const { replicas } = this.#options;
    const database =
      replicas.databaseOf(this.#groupOf(actor) ?? mainGroup) ?? replicas.databases[0]?.database;
    try {
      return database?.classify(splitIdempotencyKey(message.sql).sql, message.params).readOnly === false
        ? owner
        : actor;
    } catch {
      // The replica reports the invalid statement.
      return actor;
    }
  }

  async #openWriter(named: string | null, peer: PeerContext, group?: number): Promise<number> {
    const { deadline, owner, replica } = await this.#admitOpen(named, peer, group);
    return (
      replica?.proposer.openWriter(owner, deadline) ?? this.routing.openRemoteWriter(owner, deadline, group)
    );
  }

  async #openBound(named: string | null, peer: PeerContext, group?: number): Promise<BoundSession | null> {
    const { uniqueId } = this.#options.context;
    const members = this.#options.membership.members().map(({ id }) => id);
    if (uniqueId === undefined || !(await this.#boundSessions.among(members))) return null;
    const { deadline, owner: identity, replica } = await this.#admitOpen(named, peer, group);
    if (replica === null) return this.routing.openRemoteBound(identity, deadline, group);
    const owner = boundOwner(identity, uniqueId());
    return { clientId: await replica.proposer.openWriter(owner, deadline), owner };
  }

  /** Checks a request to open a client session. Without a replica, this node has to forward it. */
  async #admitOpen(
    named: string | null,
    { role, from, signal }: PeerContext,
    requested: number | undefined,
  ): Promise<{ readonly owner: string; readonly replica: Replica | null; readonly deadline: Deadline }> {
    const {
      context: { clock, config },
      metrics,
    } = this.#options;
    const sender = identityOf(role, from);
    if (role === 'client' && !this.#writerOpens.take(sender, clock.nowMs())) {
      metrics.add('session_opens_refused');
      throw managerError(
        'MANAGER_RATE_LIMITED',
        `${sender} exceeds the limit of ${config.sessionOpens.perSecond} new client sessions per second.`,
      );
    }
    // A node may open a client session on behalf of a client that it serves; a client only for itself.
    const owner = role === 'node' ? (named ?? sender) : sender;
    const { replicas } = this.#options;
    const group = requested ?? this.#groupOf(owner);
    const replica = group === undefined ? null : replicas.serving(group);
    if (replica === null && role === 'node')
      throw managerError(
        'MANAGER_NO_ENDPOINT',
        `This node has no usable replica of the database of ${owner}.`,
      );
    await replica?.longWrites?.writable(new Deadline(clock, config.attemptTimeoutMs, signal), 0.5);
    return { owner, replica, deadline: new Deadline(clock, config.queryTimeoutMs, signal) };
  }
}
