/** Bootstrap at a running node: binds the engine to gossip, the transport and the Raft groups, and delays calls until the node knows its cluster. */
import { complete, describeError, formatAddress, toPromise } from '@cluster/core';
import type { NodeContext } from '../context.ts';
import type { CoordinationComponent } from '../coordination/ports.ts';
import { Deadline } from '../deadline.ts';
import { isUnknownType, managerError } from '../errors.ts';
import { isManager, tagNames } from '../membership/node-info.ts';
import type { JoinRequest, NodeMembership } from '../membership/node-membership.ts';
import type { MembershipComponent, MemberView } from '../membership/ports.ts';
import type { Dispatcher } from '../messaging/dispatcher.ts';
import { handleControl } from '../messaging/control.ts';
import { controlMessages, controlTypeIds } from '../messaging/control-messages.ts';
import type { MessengerComponent } from '../messaging/ports.ts';
import type { QuorumComponent } from '../quorum/ports.ts';
import type { Replicas } from '../replication/replicas.ts';
import {
  BootstrapEngine,
  type BootstrapRequest,
  type BootstrapResponse,
  type NewLog,
} from './bootstrap-engine.ts';
import { CensusPoll } from './census-poll.ts';
import { CoordinationUsage } from './coordination-usage.ts';
import { obstacleOf, riskySetting, stillRunning, twoClusters } from './diagnostics.ts';
import { decodeClaim, encodeClaim } from './log-claim.ts';
import { committedVoters } from './local-logs.ts';
import type { LocalLogsComponent } from './ports.ts';
import { isForeign, logIdOf, type LogReport } from './precedence.ts';
import { Rejoin } from './rejoin.ts';
import type { ReplaceableQuorum } from './replaceable-quorum.ts';
import { foreignPeers, isLiveHolder, type LocalLog, type Peer, votersOf } from './survey.ts';
import { UntaggedPeers } from './untagged-peers.ts';
import { decodeBootstrapRequest, decodeBootstrapResponse, encodeBootstrapMessage } from './wire.ts';

export interface NodeBootstrapOptions {
  readonly context: NodeContext;
  readonly dispatcher: Dispatcher;
  readonly membership: MembershipComponent;
  readonly messenger: MessengerComponent;
  /** Absent: the Raft groups are fixed, and bootstrap does not run. */
  readonly localLogs?: LocalLogsComponent | undefined;
  readonly coordination?: CoordinationComponent | null | undefined;
  readonly quorum: (QuorumComponent & Partial<ReplaceableQuorum>) | null;
  readonly members: NodeMembership;
  readonly replicas: Replicas;
  /** Whether a write of this node has been acknowledged, perhaps by a replica on another node. */
  readonly hasWritten: () => boolean;
  /** The node is about to discard its empty Raft log. */
  readonly onDiscard: () => void;
  readonly onBug: (error: unknown) => void;
}

/** What `healthCheck()` reports about bootstrap. */
export interface BootstrapHealth {
  /** Live voters of a different cluster. */
  readonly foreignMembers: readonly string[];
  /** The members of the cluster for which this node has fenced itself. */
  readonly fencedBy: readonly string[];
  /** Why a node without data does not bootstrap a cluster. */
  readonly obstacle: string | null;
  /** Why the search for the lost voters fails; null if there is no such search. */
  readonly rejoinProblem: string | null;
}

const requestTimeoutMs = 2000;
/** Limits the wait for promotions, which take long with much data and never come if the spares were removed. */
const growthWaitMs = 5000;
/** Without `expect`, nothing says how many nodes to wait for, and nodes of 0.3 rely on this delay alone. */
const settleMs = { unknownSize: 5000, expected: 250 };

const isUp = ({ state }: MemberView): boolean => state === 'Alive' || state === 'Suspect';

export class NodeBootstrap {
  readonly #options: NodeBootstrapOptions;
  readonly #engine: BootstrapEngine | null;
  readonly #untagged: UntaggedPeers;
  readonly #rejoin: Rejoin;
  readonly #census: CensusPoll | null;
  #coordinationUsage: CoordinationUsage | null = null;
  readonly #waiting = new Set<() => void>();
  /** The gossip addresses at which other nodes have reported a cluster. */
  readonly #addresses = new Map<string, string>();
  #replacing: Promise<void> = Promise.resolve();
  #isAlone: boolean;
  #hasAskedSeeds: boolean;
  #hasJoined = false;
  /** Another node has been known, so the first search at the `join` addresses is over. */
  #hasMetOthers = false;
  /** The joins in progress. */
  #joins = 0;
  #isStopped = false;
  #hasReachedLog = false;
  #growingSinceMs: number | null = null;
  #hasWarned = false;
  #loggedState = '';

  constructor(options: NodeBootstrapOptions) {
    this.#options = options;
    const { context, dispatcher, localLogs } = options;
    this.#isAlone = this.#hasAskedSeeds = (context.config.join ?? []).length === 0;
    this.#untagged = new UntaggedPeers(dispatcher, () => this.reconsider());
    this.#watchCoordination();
    this.#rejoin = new Rejoin({
      clock: context.clock,
      isNeeded: () => this.#lacksVoters(),
      seeds: () => this.#rejoinSeeds(),
      join: (seeds, signal) => options.membership.join(seeds, signal),
    });
    this.#engine = localLogs === undefined ? null : this.#createEngine(localLogs);
    this.#census =
      this.#engine && new CensusPoll({ ...options, engine: this.#engine, isUsed: () => this.#isUsed() });
  }

  start(): void {
    const engine = this.#engine;
    if (engine === null) return;
    const { context, localLogs, members, membership, messenger } = this.#options;
    // The tag also tells the leader that this node may be promoted.
    if (context.config.autopilot !== undefined)
      this.#setTag(tagNames.expectedVoters, String(engine.situation.settings.expect));
    localLogs?.onFirstWrite(() => engine.refresh());
    messenger.onPeer(({ up, peer }) => {
      if (up && !peer.startsWith('client/')) engine.peerConnected(peer);
    });
    members.onForgotten((nodeId) => engine.forget(nodeId));
    handleControl(messenger, controlMessages.bootstrap, async (bytes, { from }) => {
      const request = decodeBootstrapRequest(bytes);
      if (request.report.nodeId !== from)
        throw managerError(
          'MANAGER_MESSAGE_REFUSED',
          `${from} sent a bootstrap report of ${request.report.nodeId}.`,
        );
      const response = await toPromise<BootstrapResponse>((done) => engine.respond(request, done));
      return encodeBootstrapMessage({ ...response, gossip: formatAddress(membership.address) });
    });
    engine.start();
  }

  stop(): void {
    this.#isStopped = true;
    this.#engine?.stop();
    this.#rejoin.stop();
    this.#census?.stop();
    for (const wake of this.#waiting) wake();
  }

  /** Resolves when no Raft log is being replaced, so that the open ones can be closed. */
  get replaced(): Promise<void> {
    return this.#replacing.catch(() => undefined);
  }

  /** The members or the local Raft log have changed. */
  reconsider(): void {
    this.#engine?.refresh();
  }

  /** One gossip message can bring a hundred events. The survey after the first has seen them all. */
  memberChanged(member: MemberView | null): void {
    const seen = this.#engine?.situation.peers.find(({ id }) => id === member?.id);
    const isSeen =
      seen?.state === 'alive' && member !== null && isUp(member) && seen.incarnation >= member.incarnation;
    if (!isSeen) this.reconsider();
  }

  connectionsChanged(): void {
    if (!this.#hasReachedLog) this.reconsider();
  }

  /** The `join` addresses have been tried. `isAlone`: only this node answered. */
  seedsAsked(isAlone: boolean): void {
    this.#hasAskedSeeds = true;
    this.#isAlone ||= isAlone;
    this.reconsider();
  }

  /** The voters of this node's cluster, according to gossip. */
  get advertisedVoters(): readonly string[] {
    return this.#engine === null ? [] : votersOf(this.#engine.situation);
  }

  /** The log ID of those voters; null if they have announced none. */
  get advertisedLogId(): string | null {
    const [voter] = this.advertisedVoters;
    const claim = this.#engine?.situation.peers.find(({ id }) => id === voter)?.claim;
    return claim ? logIdOf(claim) : null;
  }

  /** Whether this node has fenced itself after a split brain. */
  get isFenced(): boolean {
    return this.#engine?.state === 'fenced';
  }

  /** Whether gossip shows the node as a voter of another cluster than the one that this node belongs to. */
  isForeign(nodeId: string): boolean {
    if (this.#engine === null) return false;
    const { claim, peers, stored } = this.#engine.situation;
    const claimOf = (id: string | undefined) => peers.find((peer) => peer.id === id)?.claim ?? claim;
    const ours = logIdOf(claim) === null ? claimOf(this.advertisedVoters[0]) : claim;
    return stored.fencedBy.includes(nodeId) || isForeign(ours, claimOf(nodeId));
  }

  /** Whether the node itself confirms that it is foreign. Gossip takes seconds to notice that it has stopped, or returned empty. */
  async isRunningForeign(nodeId: string): Promise<boolean> {
    const engine = this.#engine;
    if (engine === null || !this.isForeign(nodeId)) return false;
    const report = await new Promise<LogReport | null>((resolve) => engine.probe(nodeId, resolve));
    return report !== null && isForeign(engine.situation.claim, report.claim);
  }

  /**
   * Whether removing the node only takes forgetting it. That is so for a voter of a different cluster that has stopped, and for a holder that
   * nodes without a log wait for. Neither needs a leader.
   * @throws ClusterError `MANAGER_SPLIT_BRAIN` if the node keeps this one fenced, and is running.
   */
  async mayForget(nodeId: string): Promise<boolean> {
    const engine = this.#engine;
    if (engine === null) return false;
    const { standing = 'none', voters = [], learners = [] } = engine.situation.log ?? {};
    if (standing !== 'none' && this.isForeign(nodeId) && ![...voters, ...learners].includes(nodeId)) {
      if (!(await this.isRunningForeign(nodeId))) return true;
      if (engine.situation.stored.fencedBy.includes(nodeId)) throw stillRunning(nodeId);
      return false;
    }
    const { awaitedElsewhere, peers, stored } = engine.situation;
    const isAwaited = [...engine.survey.holders, ...awaitedElsewhere].includes(nodeId);
    if (isAwaited && engine.survey.log === 'unconfirmed') return true;
    // A listed voter announces a log also when it is empty. That of the remembered cluster has an ID.
    const hasData = (peer: Peer): boolean =>
      isLiveHolder(peer) &&
      (stored.voters === undefined ||
        peer.claim?.type === 'empty' ||
        (peer.claim !== null && logIdOf(peer.claim) !== null));
    return (
      (stored.fencedBy.includes(nodeId) && !this.#isAlive(nodeId)) ||
      (isAwaited && engine.survey.log === 'none' && !peers.some(hasData))
    );
  }

  /** Null if bootstrap does not run. */
  get health(): BootstrapHealth | null {
    if (this.#engine === null) return null;
    const { situation, survey } = this.#engine;
    return {
      foreignMembers: foreignPeers(situation.claim, situation.peers).map(({ id }) => id),
      fencedBy: situation.stored.fencedBy,
      obstacle: obstacleOf(situation, survey),
      rejoinProblem: this.#rejoin.problem,
    };
  }

  async join(request: JoinRequest): Promise<number> {
    this.#joins++;
    try {
      return await this.#join(request);
    } finally {
      this.#joins--;
    }
  }

  async #join(request: JoinRequest): Promise<number> {
    const { context, members } = this.#options;
    const { clock, config } = context;
    if (members.othersAlive().length === 0) this.#hasJoined = true;
    // The first gossip that the others receive must carry the current claim.
    this.reconsider();
    const answered = await members.join(request, () => this.seedsAsked(false));
    const engine = this.#engine;
    if (engine === null) return answered;
    engine.refresh();
    // The nodes that are still missing may be started only after this call has returned.
    const isStuck = (): boolean => engine.state === 'waiting.searching' && this.health?.obstacle !== null;
    await this.#until(
      () => this.isDecided || isStuck(),
      new Deadline(clock, config.joinTimeoutMs, request.signal),
    );
    await this.#until(
      () => this.#knowsLogIds(engine),
      new Deadline(clock, config.joinTimeoutMs / 2, request.signal),
    );
    await this.#until(
      () => engine.survey.rivals.length === 0 || !engine.isAsking,
      new Deadline(clock, requestTimeoutMs, request.signal),
    );
    await this.#until(
      () => this.isDecided || isStuck(),
      new Deadline(clock, requestTimeoutMs, request.signal),
    );
    this.#refuseSecondCluster(engine);
    // Locks that are granted after the join must have higher fencing tokens than those that this node granted alone.
    await this.#until(
      () => this.#options.coordination?.coordination.fencing.isRaising !== true || isStuck(),
      new Deadline(clock, config.joinTimeoutMs / 2, request.signal),
    );
    return answered;
  }

  /** Whether this node knows which Raft log it uses and, as a gateway, has reached one of its voters. */
  get isDecided(): boolean {
    const engine = this.#engine;
    if (engine !== null && !engine.hasCluster) return false;
    this.#hasReachedLog ||= this.#canReachLog();
    return this.#hasReachedLog;
  }

  /** Waits for `isDecided`, or until the deadline expires. */
  decided(deadline: Deadline): Promise<void> {
    return this.#until(() => this.isDecided, deadline);
  }

  #createEngine(localLogs: LocalLogsComponent): BootstrapEngine {
    const { context, onBug } = this.#options;
    const { clock, config, logger, nodeId, tracer } = context;
    const { autopilot, bootstrap = 'auto', voters } = config;
    // With `never`, the cluster may be a recovered one, which must accept writes before it has grown again.
    const expect = bootstrap === 'auto' ? (autopilot?.expect ?? 0) : 0;
    return new BootstrapEngine({
      nodeId,
      clock,
      tracer,
      onBug,
      settings: {
        hasVoterList: voters !== undefined,
        mayPropose: voters === undefined && bootstrap !== 'never',
        expect,
        isStored: config.dataDir !== undefined,
      },
      timings: {
        settleMs: expect > 0 ? settleMs.expected : settleMs.unknownSize,
        discoveryMs: 5000,
        pollMs: 1000,
      },
      mustDiscover: localLogs.mustDiscover,
      isNew: localLogs.isNew,
      knownPeers: Object.keys(config.peers).filter((id) => id !== nodeId),
      stored: localLogs.stored,
      peers: () => this.#peers(localLogs),
      log: () => this.#localLog(localLogs),
      hasJoined: () => this.#hasJoined,
      isAlone: () => this.#isAlone && !localLogs.hasJoined,
      isJoining: () => this.#joins > 0,
      hasAskedSeeds: () => this.#hasAskedSeeds,
      announce: (claim) => this.#setTag(tagNames.log, encodeClaim(claim)),
      request: (to, request, done) => void complete(() => this.#request(to, request), done),
      store: (state, done) =>
        void complete(
          () => localLogs.store(state),
          (outcome) => {
            if (!outcome.ok)
              logger.log('warn', 'cannot store the bootstrap state', { error: outcome.error.line });
            done(outcome);
          },
        ),
      replaceLog: (as, term, done) =>
        void complete(() => (this.#replacing = this.#replaceLog(localLogs, as, term)), done),
      announceStartOver: () => this.#census?.announce(),
      standAside: () => localLogs.standAside(),
      isAwaited: () => this.#waiting.size > 0,
      onSurveyed: () => this.#surveyed(localLogs),
    });
  }

  #localLog(localLogs: LocalLogsComponent): LocalLog | null {
    const { context, coordination, replicas } = this.#options;
    const inspected = localLogs.inspect();
    if (inspected === null) return null;
    // A failed log still holds the data of its cluster. It is announced as before, and never discarded.
    if (replicas.failure !== null)
      return inspected.standing === 'voter'
        ? { ...inspected, content: 'some', hasLeader: false, hasFailed: true }
        : null;
    const log = { ...inspected, usage: this.#usage(inspected) };
    // Reading the status opens the control store, which a node with other voters has done anyway.
    if (log.voters.length < 2 || context.config.autopilot === undefined) return log;
    const controlStore = coordination?.logStatus?.();
    if (controlStore === undefined) return log;
    return {
      ...log,
      fewestVoters: Math.min(log.fewestVoters, controlStore === null ? 0 : committedVoters(controlStore)),
    };
  }

  #watchCoordination(): void {
    const { coordination } = this.#options;
    this.#coordinationUsage = coordination
      ? new CoordinationUsage(coordination, () => this.reconsider())
      : null;
  }

  /** A replica that has not caught up may have missed the first write. A control store in etcd does not belong to the log. */
  #usage({ content }: LocalLog): LocalLog['content'] {
    const { coordination, replicas } = this.#options;
    if (content !== 'none') return content;
    if (coordination?.log?.() && this.#coordinationUsage?.hasServed === true) return 'some';
    return replicas.data?.freshness.isCaughtUp === true ? 'none' : 'unknown';
  }

  /** Whether this node has seen any use of its cluster, in whatever role. A command that is not applied yet may have been acknowledged. */
  #isUsed(): boolean {
    const { coordination, hasWritten, localLogs, replicas } = this.#options;
    return (
      hasWritten() ||
      (localLogs?.inspect()?.content ?? 'none') !== 'none' ||
      replicas.groups.some(({ log }) => log.hasUnappliedCommands?.()) ||
      this.#engine?.situation.stored.hasServed === true ||
      this.#coordinationUsage?.hasServed === true ||
      // A leader that has lost its quorum still appends the node leases of the restarted nodes.
      coordination?.log?.()?.hasUnappliedCommands?.({ exceptOwn: true }) === true
    );
  }

  #peers(localLogs: LocalLogsComponent): readonly Peer[] {
    const { context, membership } = this.#options;
    const members = membership.members();
    // A node whose address another one has taken is not merely paused.
    const isSuperseded = ({ address }: MemberView): boolean =>
      members.some(
        (other) => isUp(other) && other.address.port === address.port && other.address.host === address.host,
      );
    let mustInfer: boolean | undefined;
    return members
      .filter((member) => member.id !== context.nodeId && isManager(member))
      .map((member): Peer => {
        const { id, incarnation, tags } = member;
        const state = isUp(member)
          ? 'alive'
          : member.state === 'Left' || isSuperseded(member)
            ? 'left'
            : 'dead';
        const expect = Number(tags[tagNames.expectedVoters]) || 0;
        const claim = decodeClaim(tags[tagNames.log]);
        if (claim !== null || state !== 'alive') return { id, state, incarnation, expect, claim };
        mustInfer ??= localLogs.inspect()?.content === 'none' && (context.config.voters?.length ?? 1) === 1;
        return {
          id,
          state,
          incarnation,
          expect,
          claim: mustInfer ? this.#untagged.claimOf(member) : { type: 'none' },
        };
      });
  }

  async #request(to: string, request: BootstrapRequest): Promise<BootstrapResponse | null> {
    const { messenger } = this.#options;
    const options = { timeoutMs: requestTimeoutMs, failFast: true, priority: 'High' } as const;
    try {
      const bytes = await messenger.request(
        to,
        controlTypeIds.bootstrap,
        encodeBootstrapMessage(request),
        options,
      );
      const { gossip, isPromised, report } = decodeBootstrapResponse(bytes);
      if (report.claim.type === 'kept' || report.missing.length > 0) this.#addresses.set(to, gossip);
      return { isPromised, report: { ...report, nodeId: to } };
    } catch (error) {
      if (isUnknownType(error)) return null;
      throw error;
    }
  }

  async #replaceLog(localLogs: LocalLogsComponent, as: NewLog, term: number): Promise<void> {
    const { coordination, members, membership, onDiscard, quorum } = this.#options;
    if (this.#engine?.isRunning !== true) return;
    if (as !== 'alone') {
      this.#hasReachedLog = false;
      onDiscard();
    }
    await Promise.all([coordination?.leaveGroup(as === 'alone'), quorum?.stop()]);
    await localLogs.replace(as, term);
    coordination?.enterGroup();
    this.#watchCoordination();
    await quorum?.reopen?.();
    // The cluster was found through the transport, and gossip does not know it.
    if (this.#addresses.size > 0 && members.othersAlive().length === 0)
      membership.join([...this.#addresses.values()], new AbortController().signal).catch(() => undefined);
  }

  #surveyed(localLogs: LocalLogsComponent): void {
    const { admission, situation, state } = this.#engine as BootstrapEngine;
    const { context, replicas } = this.#options;
    const { config, logger, nodeId } = context;
    replicas.refresh();
    if (admission !== null) localLogs.admit(admission);
    this.#hasMetOthers ||= situation.peers.length > 0;
    this.#rememberAddresses(localLogs);
    this.#rejoin.refresh();
    this.#census?.refresh();
    if (state !== this.#loggedState) {
      if (state === 'bootstrapping') logger.log('info', 'bootstrapping a new cluster');
      if (state === 'discarding')
        logger.log('info', 'joining an existing cluster: discarding the empty Raft log');
      if (state === 'startingOver.muting')
        logger.log(
          'warn',
          'starting over: most voters have restarted without a data directory, and no member has seen the cluster used',
        );
      if (state === 'fenced')
        logger.log('error', 'split brain: this node is fenced and refuses writes', {
          otherCluster: situation.stored.fencedBy,
        });
      else if (this.#loggedState === 'fenced' && !state.startsWith('startingOver'))
        logger.log('warn', 'the other cluster is gone: lifting the fence');
      this.#loggedState = state;
    }
    const setting = state.startsWith('member')
      ? riskySetting(config, nodeId, situation.log?.voters.length ?? 0)
      : null;
    if (setting !== null && !this.#hasWarned) {
      this.#hasWarned = true;
      logger.log(
        'warn',
        'this node could bootstrap a second cluster if it loses its disk: set bootstrap to "never"',
        { setting },
      );
    }
    for (const wake of this.#waiting) wake();
  }

  /** The gossip addresses of the other voters, as far as they are known. */
  #voterAddresses(): readonly (readonly [nodeId: string, address: string])[] {
    const { context, membership, replicas } = this.#options;
    const addresses = new Map(Object.entries(this.#engine?.situation.stored.addresses ?? {}));
    const voters = replicas.voters().filter((id) => id !== context.nodeId);
    for (const { id, address } of membership.members())
      if (voters.includes(id)) addresses.set(id, formatAddress(address));
    return [...addresses].filter(([id]) => voters.includes(id));
  }

  /** A removal that is not in the local Raft log is forgotten at a restart, so the node has to find the voters to learn of it again. */
  #rememberAddresses(localLogs: LocalLogsComponent): void {
    const engine = this.#engine as BootstrapEngine;
    const { standing, voters = [] } = engine.situation.log ?? localLogs.inspect() ?? {};
    const isStoredVoter = standing === 'voter' || voters.includes(this.#options.context.nodeId);
    const addresses = isStoredVoter ? this.#voterAddresses() : [];
    engine.rememberAddresses(addresses.length === 0 ? undefined : Object.fromEntries(addresses));
  }

  #isAlive(nodeId: string): boolean {
    const { peers = [] } = this.#engine?.situation ?? {};
    return peers.some(({ id, state }) => id === nodeId && state === 'alive');
  }

  /** Whether this node has lost sight of a majority of the voters, or of all other nodes although it has `join` addresses. */
  #lacksVoters(): boolean {
    const { context, replicas } = this.#options;
    const voters = replicas.voters();
    const alive = voters.filter((id) => id === context.nodeId || this.#isAlive(id));
    if (voters.length > 0 && 2 * alive.length <= voters.length) return true;
    const hasSeeds = (context.config.join ?? []).length > 0;
    const { peers = [] } = this.#engine?.situation ?? {};
    return hasSeeds && this.#hasMetOthers && !peers.some(({ state }) => state === 'alive');
  }

  async #rejoinSeeds(): Promise<readonly string[]> {
    const { config, seedsOf } = this.#options.context;
    if (!this.#options.members.isOpen) return [];
    const known = this.#voterAddresses().flatMap(([id, address]) => (this.#isAlive(id) ? [] : address));
    const join = this.#hasMetOthers ? (config.join ?? []) : [];
    // The names may be gone from DNS while their nodes are down.
    const seeds = join.length === 0 || seedsOf === undefined ? join : await seedsOf(join).catch(() => []);
    return [...new Set([...known, ...seeds])];
  }

  #setTag(name: string, value: string): void {
    const { context, membership } = this.#options;
    try {
      membership.setTag?.(name, value);
    } catch (error) {
      // The application's metadata fills the packet. Peers then ask this node, as they ask an old release.
      context.logger.log('warn', 'cannot announce the state of the Raft log in gossip', {
        error: describeError(error),
      });
    }
  }

  /** Two logs can be told apart only after their first elections. Initial voters share one log, whatever its ID is. */
  #knowsLogIds({ situation: { claim, peers } }: BootstrapEngine): boolean {
    const { voters = [] } = this.#options.context.config;
    const others = peers.flatMap((peer) =>
      peer.state === 'alive' && !voters.includes(peer.id) ? (peer.claim ?? []) : [],
    );
    const isKnown = (one: typeof claim): boolean =>
      one.type !== 'opening' && (one.type !== 'kept' || one.log !== null);
    return others.length === 0 || [claim, ...others].every(isKnown);
  }

  /** A stray node in the gossip pool does not keep a member of the larger cluster from rejoining. */
  #refuseSecondCluster({ situation: { claim, peers }, state }: BootstrapEngine): void {
    const foreign = foreignPeers(claim, peers).map(({ id }) => id);
    const fellows = peers.filter(
      (peer) => peer.state === 'alive' && peer.claim !== null && logIdOf(peer.claim) === logIdOf(claim),
    );
    if (foreign.length > 0 && (state === 'fenced' || fellows.length < foreign.length))
      throw twoClusters(foreign);
  }

  #canReachLog(): boolean {
    const { context, messenger, replicas } = this.#options;
    const { voters: listed } = context.config;
    // After a failure of the Raft log, calls report it immediately.
    if (replicas.failure !== null) return true;
    // Listed voters may be down for a long time, and queries then fail immediately.
    if (listed !== undefined && (replicas.data !== null || !listed.includes(context.nodeId))) return true;
    const voters = replicas.voters();
    if (this.#isGrowing(voters)) return false;
    return (
      replicas.data !== null ||
      voters.length === 0 ||
      replicas.hosts().some((id) => messenger.isConnected(id))
    );
  }

  /** Whether promotions are imminent. Calls that need a replica should not fail just before, and a join should end fault tolerant. */
  #isGrowing(voters: readonly string[]): boolean {
    const { context, membership, replicas } = this.#options;
    const expect = context.config.autopilot?.expect ?? 0;
    const count = replicas.data === null ? voters.length : (this.#engine?.situation.log?.fewestVoters ?? 0);
    if (count >= expect) return false;
    const managed = membership
      .members()
      .filter(({ state, tags }) => state === 'Alive' && tagNames.expectedVoters in tags);
    if (managed.length < expect || !managed.some(({ id }) => voters.includes(id))) return false;
    const nowMs = context.clock.nowMs();
    return nowMs - (this.#growingSinceMs ??= nowMs) < growthWaitMs;
  }

  async #until(isDone: () => boolean, deadline: Deadline): Promise<void> {
    while (!this.#isStopped && !isDone() && deadline.leftMs > 0 && deadline.signal?.aborted !== true)
      await deadline.sleep(deadline.leftMs, (wake) => {
        this.#waiting.add(wake);
        this.#engine?.hurry();
        return () => void this.#waiting.delete(wake);
      });
  }
}
