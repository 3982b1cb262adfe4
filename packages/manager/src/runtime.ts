/** The running parts behind the facade: opens the components, composes the services anew when the log of the node changes, and closes all. */
import { ClusterError, type EventHub, failureOf, TokenBuckets } from '@cluster/core';
import { type Coordination, coordinationSettings } from '@cluster/leases';
import type { Database } from '@cluster/transactions';
import type { Components } from './components.ts';
import type { LogChange, LogComponent } from './replication/ports.ts';
import type { MembershipChange, MemberView } from './membership/ports.ts';
import type { PeerContext } from './messaging/ports.ts';
import type { LogChoice } from './bootstrap/log-choice.ts';
import { chooseLog, twoLogs } from './bootstrap/node-log.ts';
import { ClientDatabases } from './queries/client-databases.ts';
import { ClientGuard } from './queries/client-permissions.ts';
import { Deadline } from './deadline.ts';
import { asClusterError, askAnother, managerError } from './errors.ts';
import { type AllMetrics, ManagerMetrics } from './health/metrics.ts';
import type { ChoiceHealth } from './health/health-check.ts';
import { RemovedMembers } from './membership/removed-members.ts';
import { Introductions, orderlyEnds } from './membership/introductions.ts';
import { join } from './membership/join.ts';
import { Leadership, leadershipOf, type LeadershipStatus } from './replication/leadership.ts';
import { tagNames } from './membership/node-info.ts';
import { MessageCodec } from './messaging/codec.ts';
import { CallsUnderWay } from './messaging/in-flight-calls.ts';
import { Callers } from './messaging/callers.ts';
import { Dispatcher, type Serve } from './messaging/dispatcher.ts';
import { controlTypeIds } from './messaging/messages.ts';
import { decodeWriterRequest, encodeWriterAnswer, identityOf } from './messaging/writer-wire.ts';
import { OwnWrites } from './queries/own-writes.ts';
import type { ClusterEvent } from './types.ts';
import { allMetrics } from './health/all-metrics.ts';
import { CommandRules } from './replication/command-version.ts';
import type { Environment } from './environment.ts';
import { endLease, handOverLeadership } from './leave/leaving.ts';
import { NodeEvents } from './health/node-events.ts';
import type { NodeTransactions } from './transactions/node-transactions.ts';
import { openTransactions } from './transactions/open-transactions.ts';
import { PreferredLeader } from './replication/preferred-leader.ts';
import { Services } from './services.ts';
import { ShardLogs } from './replication/shard-logs.ts';

export interface JoinRequest {
  readonly seeds: readonly string[];
  readonly signal: AbortSignal | undefined;
}

/** Notices for the life-cycle. */
export interface RuntimeNotices {
  /** Whether the manager accepts calls. */
  isOpen(): boolean;
  /** @throws ClusterError while the manager accepts no calls. */
  assertOpen(what: string): void;
  memberSeen(): void;
  componentFailed(error: ClusterError): void;
}

/** Errors from a peer, or from most members, to a process whose name another process has taken. */
const nameLostCodes: ReadonlySet<string> = new Set(['TRANSPORT_BOOT_ENDED', 'SWIM_NAME_LOST']);

/** How often a node that leaves looks whether its transactions are over. */
const finishPollMs = 20;

export class Runtime {
  readonly leadership: Leadership;
  readonly dispatcher: Dispatcher;
  /** What this node finishes before it leaves. */
  readonly underWay = new CallsUnderWay();
  readonly metrics: ManagerMetrics;
  readonly guard: ClientGuard;
  readonly databases: ClientDatabases;
  readonly callers: Callers;
  /** The writes of this manager, which its reads must see. */
  readonly own = new OwnWrites();
  services: Services | null = null;
  #shards: ShardLogs | null = null;
  #transactions: NodeTransactions | null = null;
  #commandRules: CommandRules | null = null;
  /** Null where no datacenter is preferred. */
  #preferredLeader: PreferredLeader | null = null;
  /** The error that has stopped the log of this node; null while there was none. */
  logFailure: ClusterError | null = null;
  /** The log of this node, whether or not the node is a member; null once the node has given it up, and where there is none. */
  #log: LogComponent | null = null;
  #isLogKeptAwake = false;
  /** The log that knows the voters: that of this node, also after it has failed. Null: the voters are not known from a log. */
  #votersLog: LogComponent | null = null;
  /** Which log counts; null where the membership cannot tell what logs the nodes have. */
  #choice: LogChoice | null = null;
  /** The configured addresses of other nodes are those of this node alone. */
  #isAlone = false;
  /** This node has looked for others while it knew none. */
  #hasJoined = false;
  #hasReachedLog = false;
  #removedMembers: RemovedMembers | null = null;
  #introductions: Introductions | null = null;
  #hasLostName = false;
  /** Removes the listeners from the databases. */
  #unwatch: (() => void) | null = null;
  /** Former logs of this node, which are yet to be closed. */
  readonly #retired: LogComponent[] = [];
  #closing: Promise<void> | null = null;
  readonly #nodeEvents: NodeEvents;
  readonly #environment: Environment;
  readonly #notices: RuntimeNotices;
  readonly #writerOpens: TokenBuckets;

  constructor(environment: Environment, notices: RuntimeNotices) {
    const { config, metrics, wallClock } = environment;
    this.#environment = environment;
    this.#notices = notices;
    const { perSecond, burst, clientsMax } = config.sessionOpens;
    this.#writerOpens = new TokenBuckets({ perSecond, burst }, clientsMax);
    this.metrics = new ManagerMetrics(metrics);
    const onRefused = (): void => this.metrics.add('messages_refused');
    this.databases = new ClientDatabases({
      clients: config.clients,
      services: () => {
        if (this.services !== null) return this.services;
        throw managerError('MANAGER_NOT_RUNNING', 'Nothing is open.');
      },
      shardLogs: () => this.shardLogs,
    });
    const databaseOf = (identity: string): Database | null => {
      const name = this.databases.nameOf(identity);
      return environment.shards?.find((shard) => shard.name === name)?.database ?? environment.database;
    };
    this.guard = new ClientGuard(config.clients, this.databases, databaseOf);
    this.callers = new Callers(environment.nodeId, this.guard, environment.asyncContext?.());
    const serve: Serve = (...message) => this.callers.serve(...message);
    this.dispatcher = new Dispatcher(new MessageCodec(), environment.clock, onRefused, this.underWay, serve);
    this.leadership = new Leadership(
      environment.clock,
      (what) => notices.assertOpen(what),
      () => this.#openLog,
      () => this.logFailure,
      () => wallClock.nowMs(),
      config.eventQueue,
      () => this.keepLogAwake(),
    );
    this.#nodeEvents = new NodeEvents(environment, this.metrics, this.leadership);
  }

  get events(): EventHub<ClusterEvent> {
    return this.#nodeEvents.hub;
  }

  get components(): Components {
    if (this.services === null) throw managerError('MANAGER_NOT_RUNNING', 'Nothing is open.');
    return this.services.components;
  }

  /** The logs of the shards, which are further databases. */
  get shardLogs(): ShardLogs {
    if (this.#shards === null) throw managerError('MANAGER_NOT_RUNNING', 'Nothing is open.');
    return this.#shards;
  }

  /** Null where `coordination` is false, and while nothing is open. */
  get coordination(): Coordination | null {
    return this.services?.components.coordination?.coordination ?? null;
  }

  /** Null where `coordination` is false, and while nothing is open. */
  get transactions(): NodeTransactions | null {
    return this.#transactions;
  }

  get #openLog(): LogComponent | null {
    return this.#notices.isOpen() ? (this.services?.components.log ?? null) : null;
  }

  /** For reports, by which nobody acts: a log that rests goes on resting. */
  get reportedLeadership(): LeadershipStatus {
    return leadershipOf(this.#openLog);
  }

  /** The program may act by who leads. So the log does not rest any more, unless `raft.rests` asks for that. */
  keepLogAwake(): void {
    this.#isLogKeptAwake = this.#environment.config.raft['rests'] === undefined;
    if (this.#isLogKeptAwake) this.#log?.stayAwake?.();
  }

  allMetrics(): AllMetrics {
    const { components } = this.services ?? {};
    return allMetrics(
      this.metrics,
      components,
      this.reportedLeadership.isLeader,
      this.#transactions?.metrics(),
    );
  }

  /** After a failure everything is closed again: whoever retries at once needs the same ports, folders and databases. */
  async open(signal: AbortSignal): Promise<void> {
    try {
      await this.#openServices(signal);
    } catch (error) {
      await this.close();
      throw error;
    }
  }

  async #openServices(signal: AbortSignal): Promise<void> {
    const components = await this.#environment.open(signal, (error) => this.#componentFailed(error));
    this.#log = this.#votersLog = components.log;
    if (this.#isLogKeptAwake) this.keepLogAwake();
    this.services = this.#compose(components);
    const { clock, config, shards = [] } = this.#environment;
    this.#shards = new ShardLogs({
      clock,
      attemptTimeoutMs: config.attemptTimeoutMs,
      maxStalenessMs: config.maxStalenessMs,
      self: this.services.self,
      shards,
      logs: components.shards ?? new Map(),
    });
    this.dispatcher.bind(components.messenger, components.paths.beginCall);
    if (this.#hasDatabase)
      this.dispatcher.setBuiltIn('Query', (message, _from, context) =>
        this.databases.serve(message, context),
      );
    const others = (): readonly string[] => this.#othersAlive();
    this.#removedMembers = new RemovedMembers({ ...components, others });
    this.#introductions = new Introductions({
      messenger: components.messenger,
      membership: components.membership,
      others,
      onNameLost: (refusal) => this.#componentFailed(refusal),
    });
    components.messenger.handle(controlTypeIds.openSession, ['node', 'client'], (bytes, context) =>
      this.#openWriter(bytes, context),
    );
    components.messenger.handle(controlTypeIds.leader, ['node', 'client'], async (_bytes, { role, from }) =>
      new TextEncoder().encode(this.databases.logFor(identityOf(role, from))?.status().leaderId ?? ''),
    );
    components.messenger.handle(controlTypeIds.roster, ['node'], (bytes, context) => {
      if (this.services === null) throw managerError('MANAGER_NOT_RUNNING', 'Nothing is open.');
      return this.services.changeRoster(bytes, context);
    });
    components.messenger.handle(controlTypeIds.heartbeat, ['node'], async (bytes, { from }) =>
      this.services?.heartbeats.receive(from, bytes),
    );
    components.membership.onEvent((change) => this.#membershipChanged(change));
    components.messenger.onPeer(({ up, peer, reason }) => {
      if (!up && this.#notices.isOpen()) this.#introductions?.connectionLost(peer, reason);
      // Of a killed process the connections end at once. So all nodes probe it at the same time, and agree that it is dead.
      if (!up && !orderlyEnds.has(reason)) components.membership.probeNext?.(peer);
      this.services?.refresh();
      if (!this.#hasReachedLog) this.#choice?.look();
      this.#nodeEvents.publish({ type: up ? 'PeerUp' : 'PeerDown', nodeId: peer, reason });
    });
    components.log?.onEvent((change) => this.#logChanged(change));
    this.#unwatch = this.#nodeEvents.watch(components);
    if (coordinationSettings(config.coordination)?.lives === 'always') this.coordination?.lease.need({});
    this.#transactions = openTransactions({
      environment: this.#environment,
      components,
      dispatcher: this.dispatcher,
      services: () => this.services,
      shardLogs: this.#shards,
      onSettled: ({ id, participant }, outcome) =>
        this.#nodeEvents.transactionSettled(id, participant, outcome),
      onBug: (error) => this.#notices.componentFailed(asClusterError(error)),
    });
    this.#commandRules = new CommandRules({
      nodeId: this.#environment.nodeId,
      clock,
      messenger: components.messenger,
      databases: shards,
      logOf: (group) => this.logOf(group),
    });
    const { prefer } = config.leadership ?? {};
    if (prefer !== undefined)
      this.#preferredLeader = new PreferredLeader({
        ...components,
        ...this.#environment,
        prefer,
        logs: () => [this.logOf(0), ...this.shardLogs.logs, components.coordination?.log?.() ?? null],
      });
    if (components.membership.setTag !== undefined) {
      this.#choice = chooseLog({
        environment: this.#environment,
        components,
        dispatcher: this.dispatcher,
        log: () => this.#log,
        hasJoined: () => this.#hasJoined,
        isAlone: () => this.#isAlone,
        onGivenUp: () => {
          this.#hasReachedLog = false;
          this.#nodeEvents.noLeader(this.services?.components.log ?? null);
        },
        onChange: () => this.#updateServices(),
      });
      this.#choice.start();
    }
    // A node that starts again may have found the others before anybody listened.
    if (this.#othersAlive().length > 0) this.#notices.memberSeen();
    this.services.refresh();
  }

  get #hasDatabase(): boolean {
    const { database, shards = [] } = this.#environment;
    return database !== null || shards.length > 0;
  }

  /** Null while this node is no member of this log. */
  logOf(group: number): LogComponent | null {
    if (group === 0) return this.services?.components.log ?? null;
    return this.shardLogs.of(group)?.log ?? null;
  }

  #othersAlive(): readonly string[] {
    const { nodeId } = this.#environment;
    // Members without a transport address are other software that speaks this gossip.
    const isNode = ({ id, state, tags }: MemberView): boolean =>
      id !== nodeId && state === 'Alive' && tags[tagNames.transport] !== undefined;
    return this.components.membership
      .members()
      .filter(isNode)
      .map(({ id }) => id);
  }

  #componentFailed(error: ClusterError): void {
    if (!nameLostCodes.has(error.code)) return this.#notices.componentFailed(error);
    if (this.#hasLostName) return;
    this.#hasLostName = true;
    this.#notices.componentFailed(this.#nodeEvents.nameLost(error));
  }

  async join(request: JoinRequest): Promise<number> {
    const { clock, config } = this.#environment;
    const { membership, messenger } = this.components;
    const { joinTimeoutMs: timeoutMs, joinRetryMs: retryMs } = config;
    const replicas = config.voters ?? [];
    if (this.#othersAlive().length === 0) this.#hasJoined = true;
    // The others must know this from the first moment on.
    this.#choice?.look();
    const answered = await join({ clock, membership, messenger, replicas, timeoutMs, retryMs, ...request });
    // From now on, the cluster knows this node at its current address.
    await this.#introductions?.settled();
    this.#choice?.look();
    await this.logDecided(new Deadline(clock, timeoutMs, request.signal));
    // Named voters share one log, whatever it is called.
    await this.#lookUntil(
      () => this.#choice?.hasNamesOf((id) => !replicas.includes(id)) !== false,
      new Deadline(clock, timeoutMs / 2, request.signal),
    );
    const foreignMembers = this.#choice?.foreignMembers ?? [];
    if (foreignMembers.length > 0) throw twoLogs(foreignMembers);
    return answered;
  }

  /** The configured addresses of other nodes are those of this node alone. */
  foundNobody(): void {
    this.#isAlone = true;
    this.#choice?.look();
  }

  /** Whether the node is known to be down, or to have left. */
  isGone(nodeId: string): boolean {
    const state = this.components.membership.members().find(({ id }) => id === nodeId)?.state;
    return state === 'Dead' || state === 'Left';
  }

  /** Makes all nodes forget a node that is gone. */
  async forget(nodeId: string): Promise<void> {
    await this.#removedMembers?.forget(nodeId);
  }

  /** Whether it is known which log this node uses, and where that is one of others, whether this node has reached any of them. */
  get isLogDecided(): boolean {
    if (this.#choice?.isDecided === false) return false;
    this.#hasReachedLog ||= this.#canReachLog();
    return this.#hasReachedLog;
  }

  #canReachLog(): boolean {
    const { log, messenger } = this.components;
    // Named voters may be down for long, and then queries fail at once.
    if (log !== null || this.#environment.config.voters !== undefined) return true;
    const voters = this.knownVoters();
    return voters.length === 0 || voters.some((id) => messenger.isConnected(id));
  }

  /** Waits until it is known which log this node uses, or until the time is up. */
  async logDecided(deadline: Deadline): Promise<void> {
    await this.#lookUntil(() => this.isLogDecided, deadline);
  }

  async #lookUntil(isKnown: () => boolean, deadline: Deadline): Promise<void> {
    while (!isKnown() && deadline.leftMs > 0 && deadline.signal?.aborted !== true)
      await deadline.sleep(deadline.leftMs, (wake) => this.#choice?.onLook(wake) ?? (() => undefined));
  }

  /** Null where the membership cannot tell what logs the nodes have. */
  choiceHealth(): ChoiceHealth | null {
    if (this.#choice === null) return null;
    return {
      foreignMembers: this.#choice.foreignMembers,
      isShared: this.#environment.config.voters === undefined,
    };
  }

  /** Called when the manager accepts no more calls. */
  resign(): void {
    if (this.services !== null) this.#nodeEvents.resign(this.services.components.log);
  }

  /**
   * Hands the leadership to another voter, so that writes need not wait for an election, and finishes the calls that this node works on.
   * @param refuseCalls called when those have ended that may make further ones, such as the handler of a message.
   */
  async finishCalls(deadline: Deadline, refuseCalls: () => void): Promise<void> {
    const { nodeId } = this.#environment;
    const logs = [this.components.log, ...(this.#shards?.logs ?? [])];
    await Promise.all(
      logs.map((log) => handOverLeadership(log, this.components.messenger, this.#environment)),
    );
    await this.underWay.ended(deadline);
    refuseCalls();
    if (this.#hasDatabase)
      this.dispatcher.setBuiltIn('Query', () => ({
        kind: 'QueryResult',
        nodeId,
        failure: failureOf(askAnother(nodeId)),
      }));
    await this.underWay.ended(deadline);
    const openTransactions = (): number => this.#transactions?.metrics()['transactions_open'] ?? 0;
    while (openTransactions() > 0 && deadline.leftMs > 0) await deadline.sleep(finishPollMs);
  }

  /** Ends the lease of this node, and tells the others that it leaves. */
  async leave(): Promise<void> {
    await endLease(this.coordination, this.#environment);
    await this.components.membership.leave();
  }

  get isClosing(): boolean {
    return this.#closing !== null;
  }

  /** Closes whatever is open, once. */
  close(): Promise<void> {
    return (this.#closing ??= this.#close());
  }

  async #close(): Promise<void> {
    this.#unwatch?.();
    const failures = [...(await this.#closeComponents()), ...(await this.#releaseDatabases())];
    const failure = failures.find((error) => error !== null);
    if (failure)
      this.#environment.logger.log('warn', 'a component did not close cleanly', { error: failure });
    this.callers.stop();
    this.leadership.close();
  }

  /** Databases open with their log, so they may be open although the start has failed. */
  #releaseDatabases(): Promise<readonly (string | null)[]> {
    const { shards = [] } = this.#environment;
    return Promise.all(shards.map(({ database }) => settle(database.released?.())));
  }

  async #closeComponents(): Promise<readonly (string | null)[]> {
    const components = this.services?.components;
    if (components === undefined) return [];
    const { balancer, coordination, membership, messenger, paths, quorum } = components;
    this.#choice?.stop();
    this.#transactions?.stop();
    this.#commandRules?.stop();
    this.#preferredLeader?.stop();
    this.services?.stop();
    paths.stop();
    balancer.stop();
    // Each part is closed, even if another one fails to close.
    return [
      await settle(coordination?.stop()),
      await settle(quorum?.stop()),
      await settle(this.#shards?.stop()),
      await settle(this.#log?.stop()),
      ...(await Promise.all(this.#retired.map((one) => settle(one.stop())))),
      await settle(membership.stop()),
      await settle(messenger.close()),
      await settle(components.release?.()),
    ];
  }

  async #openWriter(bytes: Uint8Array, { role, from, signal }: PeerContext): Promise<Uint8Array> {
    if (this.services === null) throw managerError('MANAGER_NOT_RUNNING', 'Nothing is open.');
    const { clock, config } = this.#environment;
    const sender = identityOf(role, from);
    if (role === 'client' && !this.#writerOpens.take(sender, clock.nowMs())) {
      this.metrics.add('session_opens_refused');
      throw managerError('MANAGER_RATE_LIMITED', `${sender} opens sessions too fast.`);
    }
    // A node may open a writer for a client that it serves; a client only for itself.
    const owner = role === 'node' ? (decodeWriterRequest(bytes) ?? sender) : sender;
    const deadline = new Deadline(clock, config.queryTimeoutMs, signal);
    return encodeWriterAnswer(await this.databases.openWriter(owner, deadline));
  }

  /** Gives up the log of this node. The node goes on without it. */
  #retireLog(): LogComponent | null {
    const log = this.#log;
    if (log === null) return null;
    this.#retired.push(log);
    this.#log = null;
    this.#updateServices();
    return log;
  }

  /**
   * Composes the services anew when this node has become a member of the log, or is none any more. Without membership it is a gateway, and
   * keeps its log open, because it may be added again.
   */
  #updateServices(): void {
    const before = this.services;
    if (before === null) return;
    const takesPart = this.#log !== null && this.#log.status().standing !== 'none';
    if (takesPart === (before.components.log !== null)) return;
    this.services = this.#compose(before.components, before.stop());
    this.services.refresh();
  }

  #compose(components: Components, watched: ReadonlySet<string> = new Set()): Services {
    const log = this.#log?.status().standing === 'none' ? null : this.#log;
    const { dispatcher, metrics, own } = this;
    const known = { voters: () => this.knownVoters(), logFailure: () => this.logFailure, own };
    return new Services(this.#environment, { ...components, log }, dispatcher, metrics, known, watched);
  }

  /** The voters of the replicated log, as far as this node knows. */
  knownVoters(): readonly string[] {
    const { voters = [] } = this.#votersLog?.position?.() ?? this.#votersLog?.status() ?? {};
    if (voters.length > 0) return voters;
    const named = this.#environment.config.voters ?? [];
    return named.length > 0 ? named : (this.#choice?.holders ?? []);
  }

  #membershipChanged(change: MembershipChange): void {
    this.#choice?.look();
    this.services?.refresh();
    this.#introductions?.membersChanged();
    if (change.type === 'Joined' && change.member?.id !== this.#environment.nodeId)
      this.#notices.memberSeen();
    this.#nodeEvents.memberChanged(change);
  }

  #logChanged(change: LogChange): void {
    // The log may have been replaced by another one.
    if (this.#isLogKeptAwake) this.keepLogAwake();
    this.#updateServices();
    if (change.type === 'Failed') {
      this.logFailure = change.error;
      // Its data becomes outdated from now on: the node becomes a gateway to the other voters.
      this.#retireLog();
    }
    this.#choice?.look();
    // Where nodes have leases, the ends of those are counted as failovers instead.
    this.#nodeEvents.logChanged(change, this.coordination?.isInUse !== true);
  }
}

async function settle(work: Promise<void> | undefined): Promise<string | null> {
  try {
    await work;
    return null;
  } catch (error) {
    return ClusterError.is(error) ? error.line : String(error);
  }
}
