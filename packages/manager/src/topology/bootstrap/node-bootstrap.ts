/** Bootstrap at a running node: binds the engine to gossip, the transport and the Raft groups. */
import { complete, type Done, formatAddress, type TimerHandle } from '@cluster/core';
import { describeError, toPromise } from '@cluster/core/support';
import { Deadline } from '../../base/deadline.ts';
import { codeOf, managerError } from '../../base/errors.ts';
import { tagNames } from '../../network/membership/node-info.ts';
import type { JoinRequest, NodeMembership } from '../../network/membership/node-membership.ts';
import type { MemberView } from '../../network/membership/ports.ts';
import { handleControl } from '../../network/messaging/control.ts';
import { controlMessages } from '../../network/messaging/control-messages.ts';
import type { EncodedLogReport } from '../../network/messaging/control-schemas.ts';
import { orThrow, tryControl } from '../../network/messaging/peer-support.ts';
import type { Storage } from '../../network/messaging/removal-schemas.ts';
import type { QuorumComponent } from '../../replication/quorum/ports.ts';
import { BootstrapEngine } from './bootstrap-engine.ts';
import { CallGate, type CallGateOptions } from './call-gate.ts';
import { CensusPoll } from './census-poll.ts';
import { ClusterUsage, type ClusterUsageOptions } from './cluster-usage.ts';
import { logTransition, obstacleOf, riskySetting, stillRunning, twoClusters } from './diagnostics.ts';
import { GossipPeers, type GossipPeersOptions } from './gossip-peers.ts';
import type { BootstrapRequest, BootstrapResponse, NewLog } from './inputs-and-effects.ts';
import { decodeClaim, encodeClaim } from './log-claim.ts';
import { isForeign, logIdOf, type LogReport, wasRemoved } from './precedence.ts';
import type { ReplaceableQuorum } from './replaceable-quorum.ts';
import { reportOf } from './reports.ts';
import { isIn, type StateName } from './states.ts';
import { type IsRemoved, StorageMemory } from './storage-memory.ts';
import {
  foreignPeers,
  hasForeignLog,
  isForeignNode,
  isOrphaned,
  knowsLogIds,
  removalOf,
  secondCluster,
  signsOfSplitBrain,
  type Situation,
  storedIdOf,
  votersOf,
} from './survey.ts';
import { VoterContacts, type VoterContactsOptions } from './voter-contacts.ts';

const learnerCheckMs = 5000;

export interface NodeBootstrapOptions
  extends CallGateOptions, ClusterUsageOptions, GossipPeersOptions, VoterContactsOptions {
  readonly members: NodeMembership;
  readonly quorum: (QuorumComponent & Partial<ReplaceableQuorum>) | null;
  readonly isRemoved: IsRemoved;
  /** Why a node is refused for its release; null if it is not. */
  readonly releaseProblemOf: (nodeId: string) => string | null;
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
  /** This node is not a member, and cannot become one with the Raft log that it has. */
  readonly hasForeignLog: boolean;
  /** The voters of this learner have lost their data, and have bootstrapped a different cluster. */
  readonly isOrphaned: boolean;
  /** Why a node without data does not bootstrap a cluster. */
  readonly obstacle: string | null;
}

const requestTimeoutMs = 2000;
/** A proposal needs a TLS handshake with every participant. */
const proposalMsPerPeer = 100;
/** Without `expect`, nothing says how many nodes to wait for. */
const settleMs = { unknownSize: 5000, expected: 250 };

const encodeReport = (report: LogReport): EncodedLogReport => ({
  ...report,
  claim: encodeClaim(report.claim),
});
const decodeReport = (report: EncodedLogReport): LogReport => ({
  ...report,
  claim: decodeClaim(report.claim) ?? { type: 'opening' },
});

function followedLogId(situation: Situation, voters = votersOf(situation)): string | null {
  const claim = situation.peers.find(({ id }) => id === voters[0])?.claim;
  return claim ? logIdOf(claim) : null;
}

export type Bootstrap = Omit<NodeBootstrap, 'health' | 'voterContacts'> & {
  readonly health: BootstrapHealth | null;
  readonly voterContacts: VoterContacts | null;
};

/** Without `localLogs`, the Raft groups are fixed, and bootstrap does not run. */
export function openBootstrap(
  localLogs: NodeBootstrapOptions['localLogs'] | null,
  options: Omit<NodeBootstrapOptions, 'localLogs'>,
): Bootstrap {
  if (localLogs !== null) return new NodeBootstrap({ ...options, localLogs });
  const gate = new CallGate(options, null);
  const ignore = (): void => undefined;
  return {
    gate,
    start: ignore,
    stop: () => gate.stop(),
    replaced: Promise.resolve(),
    reconsider: ignore,
    memberChanged: ignore,
    connectionsChanged: ignore,
    seedsAsked: ignore,
    isFenced: false,
    isDiscarding: false,
    isForeign: () => false,
    isRunningForeign: async () => false,
    mayForget: async () => false,
    awaited: new Map(),
    logId: null,
    forget: ignore,
    confirmRemoval: ignore,
    onSurveyed: ignore,
    health: null,
    voterContacts: null,
    join: (request) => options.members.join(request),
  };
}

export class NodeBootstrap {
  readonly gate: CallGate;
  readonly voterContacts: VoterContacts;
  readonly #options: NodeBootstrapOptions;
  readonly #peers: GossipPeers;
  readonly #engine: BootstrapEngine;
  readonly #census: CensusPoll;
  readonly #storages: StorageMemory;
  /** The node whose request for a promise is being handled. */
  #proposer: string | null = null;
  #onSurveyed: () => void = () => undefined;
  /** Replaced together with the Raft log. */
  #usage: ClusterUsage;
  /** The gossip addresses at which other nodes have reported a cluster. */
  readonly #addresses = new Map<string, string>();
  #replacing: Promise<void> = Promise.resolve();
  #isAlone: boolean;
  #hasAskedSeeds: boolean;
  #hasJoined = false;
  /** The joins in progress. */
  #joins = 0;
  #hasWarned = false;
  #isOrphaned = false;
  #learnerTimer: TimerHandle | null = null;
  #signsOfSplitBrain: ReadonlySet<string> = new Set();
  #loggedState: StateName = 'opening';
  /** The part of `health` that visits every member, computed once per survey. */
  #findings: (Omit<BootstrapHealth, 'fencedBy' | 'isOrphaned'> & { readonly situation: Situation }) | null =
    null;

  constructor(options: NodeBootstrapOptions) {
    this.#options = options;
    const { context, messenger, replicas } = options;
    this.#isAlone = this.#hasAskedSeeds = (context.config.join ?? []).length === 0;
    this.#usage = new ClusterUsage(options, () => this.reconsider());
    this.#peers = new GossipPeers(options, () => this.reconsider());
    this.#storages = new StorageMemory(options.membership, options.localLogs.stored, options.isRemoved);
    const engine = (this.#engine = this.#createEngine());
    const isUsed = (): boolean => this.#usage.isUsed(engine.situation.stored);
    this.gate = new CallGate(options, engine);
    this.voterContacts = new VoterContacts(options, engine);
    this.#census = new CensusPoll({ context, messenger, replicas, engine, isUsed });
    this.#shareVoters();
  }

  start(): void {
    const engine = this.#engine;
    const { context, localLogs, members, membership, messenger } = this.#options;
    // The tag also tells the leader that this node may be promoted.
    if (context.config.autopilot !== undefined)
      this.#setTag(tagNames.expectedVoters, String(engine.situation.settings.expect));
    localLogs.onFirstWrite(() => engine.refresh());
    messenger.onPeer(({ up, peer }) => {
      if (up && !peer.startsWith('client/')) engine.peerConnected(peer);
    });
    members.onForgotten((nodeId) => engine.forget(nodeId));
    handleControl(messenger, controlMessages.bootstrap, async ({ report, participants }, { from }) => {
      if (report.nodeId !== from)
        throw managerError('MANAGER_MESSAGE_REFUSED', `${from} sent a bootstrap report of ${report.nodeId}.`);
      const theirs = decodeReport(report);
      const request = {
        report: theirs.missing.length === 0 ? theirs : await this.#withStorages(theirs),
        participants,
      };
      const response = await toPromise<BootstrapResponse>((done) => {
        this.#proposer = participants === undefined ? null : from;
        engine.respond(request, done);
        this.#proposer = null;
      });
      return {
        ...response,
        report: encodeReport(response.report),
        gossip: formatAddress(membership.address),
      };
    });
    engine.start();
  }

  stop(): void {
    this.#engine.stop();
    this.#census.stop();
    this.#learnerTimer?.cancel();
    this.#peers.stop();
    this.gate.stop();
  }

  /** Resolves when no Raft log is being replaced, so that the open ones can be closed. */
  get replaced(): Promise<void> {
    return this.#replacing.catch(() => undefined);
  }

  /** The members or the local Raft log have changed. */
  reconsider(): void {
    this.#engine.refresh();
  }

  memberChanged(member: MemberView | null): void {
    // One gossip message can bring a hundred events. The survey after the first has seen them all.
    if (member === null || !this.#peers.hasListed(member)) this.#engine.membersChanged();
  }

  connectionsChanged(): void {
    if (!this.gate.hasReachedLog) this.gate.wake();
  }

  /** The `join` addresses have been tried. `isAlone`: only this node answered. */
  seedsAsked(isAlone: boolean): void {
    this.#hasAskedSeeds = true;
    this.#isAlone ||= isAlone;
    this.reconsider();
  }

  /** Whether this node has fenced itself after a split brain. */
  get isFenced(): boolean {
    return this.#engine.state === 'fenced';
  }

  /** Such a node must not be added yet: after a crash, it would receive the cluster's entries in its old Raft logs. */
  get isDiscarding(): boolean {
    return this.#engine.state === 'discarding';
  }

  isForeign(nodeId: string): boolean {
    return isForeignNode(this.#engine.situation, nodeId);
  }

  /** Whether the node itself confirms that it is foreign. Gossip takes seconds to notice that it has stopped, or returned empty. */
  async isRunningForeign(nodeId: string): Promise<boolean> {
    const engine = this.#engine;
    engine.refreshIfStale();
    if (!this.isForeign(nodeId)) return false;
    const report = await new Promise<LogReport | null>((resolve) => engine.probe(nodeId, resolve));
    return report !== null && isForeign(engine.situation.claim, report.claim);
  }

  /**
   * Whether removing the node only takes forgetting it.
   * @throws ClusterError `MANAGER_SPLIT_BRAIN` if the node keeps this one fenced, and is running.
   */
  async mayForget(nodeId: string): Promise<boolean> {
    this.#engine.refreshIfStale();
    const removal = removalOf(this.#engine.situation, nodeId);
    if (removal !== 'forgetIfStopped') return removal === 'forget';
    if (!(await this.isRunningForeign(nodeId))) return true;
    if (this.#engine.situation.stored.fencedBy.includes(nodeId)) throw stillRunning(nodeId);
    return false;
  }

  /** The nodes whose data this node waits for, or would wait for if they were down. Their storage is null if it is unknown. */
  get awaited(): ReadonlyMap<string, Storage | null> {
    return this.#storages.awaited(this.#engine.situation.awaitedElsewhere);
  }

  /** The ID of the Raft log that this node has or follows. */
  get logId(): string | null {
    const { situation } = this.#engine;
    return logIdOf(situation.claim) ?? followedLogId(situation);
  }

  /** Stops waiting for a node that an operator has removed. */
  forget(nodeId: string): void {
    this.#engine.forget(nodeId);
  }

  /**
   * Stands aside if the leader confirms that this node was removed. A learner has no election timeout, so one late message from before its
   * removal would make it wait for that leader forever.
   */
  confirmRemoval(leaderId: string): void {
    const engine = this.#engine;
    engine.probe(leaderId, (theirs) => {
      const { situation } = engine;
      const ours = { ...reportOf({ situation, stored: situation.stored }), hasLeader: false };
      if (!engine.isRunning || theirs === null || !this.#isLearner) return;
      if (!wasRemoved(ours, theirs, storedIdOf(situation.log))) return;
      this.#options.localLogs.becomeNonMember();
      engine.refresh();
    });
  }

  /** That includes a voter that does not campaign, because its disk was replaced. */
  get #isLearner(): boolean {
    const standing = this.#engine.situation.log?.standing;
    return (
      standing === 'learner' ||
      (standing === 'voter' && this.#options.replicas.openLog?.status().role === 'learner')
    );
  }

  /** A learner that has a leader and does not catch up may have been replaced while it was down. */
  #watchLearner(): void {
    const { context, replicas } = this.#options;
    const lagsBehind = (): string | null => {
      const { log } = this.#engine.situation;
      if (!this.#engine.isRunning || log === null || !this.#isLearner) return null;
      if (log.id !== null && replicas.data?.freshness.isCaughtUp !== false) return null;
      return replicas.openLog?.status().leaderId ?? null;
    };
    if (this.#learnerTimer !== null || lagsBehind() === null) return;
    this.#learnerTimer = context.clock.setTimer(learnerCheckMs, () => {
      this.#learnerTimer = null;
      const leaderId = lagsBehind();
      if (leaderId !== null) this.confirmRemoval(leaderId);
      this.#watchLearner();
    });
  }

  /** Sets the listener that is called after each survey. */
  onSurveyed(listener: () => void): void {
    this.#onSurveyed = listener;
  }

  get health(): BootstrapHealth {
    const { situation, survey } = this.#engine;
    if (this.#findings?.situation !== situation)
      this.#findings = {
        situation,
        foreignMembers: foreignPeers(situation.claim, situation.peers).map(({ id }) => id),
        hasForeignLog: hasForeignLog(situation),
        obstacle: obstacleOf(situation, survey),
      };
    const { foreignMembers, hasForeignLog: isForeignLog, obstacle } = this.#findings;
    return {
      foreignMembers,
      hasForeignLog: isForeignLog,
      isOrphaned: this.#isOrphaned,
      obstacle: this.#releaseObstacle() ?? obstacle,
      fencedBy: situation.stored.fencedBy,
    };
  }

  /** Why a node without data cannot ask a peer for its cluster. */
  #releaseObstacle(): string | null {
    const { situation, survey } = this.#engine;
    if (survey.log !== 'none' && survey.log !== 'unconfirmed') return null;
    const asked = [...survey.holders, ...situation.awaitedElsewhere, ...(survey.participants ?? [])];
    return asked.map(this.#options.releaseProblemOf).find((problem) => problem !== null) ?? null;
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
    const { context, coordination, members } = this.#options;
    const { joinTimeoutMs, voters = [] } = context.config;
    const engine = this.#engine;
    if (members.othersAlive().length === 0 && request.isInvitation !== true) this.#hasJoined = true;
    // The first gossip that the others receive must carry the current claim.
    engine.refresh();
    const answered = await members.join(request, () => this.seedsAsked(false));
    engine.refresh();
    const until = (isDone: () => boolean, timeoutMs: number): Promise<void> =>
      this.gate.until(isDone, new Deadline(context.clock, timeoutMs, request.signal));
    // The nodes that are still missing may be started only after this call has returned.
    // A restored node learns from the end of its join that it is alone.
    const isStuck = (): boolean =>
      isIn(engine.state, 'verifying')
        ? members.othersAlive().length === 0
        : engine.state === 'waiting.searching' && this.health.obstacle !== null;
    await until(() => this.gate.isDecided || isStuck(), joinTimeoutMs);
    await until(() => knowsLogIds(engine.situation, voters), joinTimeoutMs / 2);
    await until(() => engine.survey.rivals.length === 0 || !engine.isAsking, requestTimeoutMs);
    await until(() => this.gate.isDecided || isStuck(), requestTimeoutMs);
    engine.refreshIfStale();
    const foreign = secondCluster(engine.situation, this.isFenced);
    if (foreign.length > 0) throw twoClusters(foreign);
    // Locks that are granted after the join must have higher fencing tokens than those that this node granted alone.
    await until(() => coordination?.coordination.fencing.isRaising !== true || isStuck(), joinTimeoutMs / 2);
    return answered;
  }

  #createEngine(): BootstrapEngine {
    const { context, localLogs, onBug } = this.#options;
    const { clock, config, nodeId, tracer } = context;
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
      stored: this.#storages.state,
      peers: () => this.#peers.list(),
      log: () => this.#usage.localLog(autopilot !== undefined),
      hasJoined: () => this.#hasJoined,
      isAlone: () => this.#isAlone && !localLogs.hasJoined,
      isJoining: () => this.#joins > 0,
      hasAskedSeeds: () => this.#hasAskedSeeds,
      announce: (claim) => this.#setTag(tagNames.log, encodeClaim(claim)),
      request: (to, request, done) => void complete(() => this.#request(to, request), done),
      store: (state, done) => {
        this.#storages.update(state, this.#proposer);
        this.#store(done);
      },
      replaceLog: (as, term, done) =>
        void complete(() => (this.#replacing = this.#replaceLog(as, term)), done),
      announceStartOver: () => this.#census.announce(),
      becomeNonMember: () => localLogs.becomeNonMember(),
      isAwaited: () => this.gate.isAwaited,
      onSurveyed: () => this.#surveyed(),
    });
  }

  #store(done: Done<void>): void {
    const { context, localLogs } = this.#options;
    void complete(
      () => localLogs.store(this.#storages.stored),
      (outcome) => {
        if (!outcome.ok)
          context.logger.log('warn', 'cannot store the bootstrap state', { error: outcome.error.line });
        done(outcome);
      },
    );
  }

  /** A report has only the names of the nodes that a peer waits for. Some of them may have been removed by the time it names their storages. */
  async #withStorages(report: LogReport): Promise<LogReport> {
    const { nodeId, missing } = report;
    const call = { timeoutMs: requestTimeoutMs / 2, failFast: true, priority: 'High' } as const;
    const reply = await tryControl(
      this.#options.messenger,
      nodeId,
      controlMessages.knownNodes,
      missing,
      call,
    );
    if (reply.type !== 'response') return report;
    this.#storages.reported(reply.value);
    return { ...report, missing: missing.filter((id) => reply.value.some((known) => known.nodeId === id)) };
  }

  async #request(to: string, request: BootstrapRequest): Promise<BootstrapResponse | null> {
    const { messenger } = this.#options;
    const timeoutMs = Math.max(requestTimeoutMs, proposalMsPerPeer * (request.participants?.length ?? 0));
    const options = { timeoutMs, failFast: true, priority: 'High' } as const;
    const body = { ...request, report: encodeReport(request.report) };
    const reply = await tryControl(messenger, to, controlMessages.bootstrap, body, options);
    if (reply.type === 'failed' && codeOf(reply.error) === 'TRANSPORT_VERSION_MISMATCH') return null;
    const response = orThrow(reply);
    const theirs = { ...decodeReport(response.report), nodeId: to };
    const report = theirs.missing.length === 0 ? theirs : await this.#withStorages(theirs);
    if (report.claim.type === 'kept' || report.missing.length > 0) this.#addresses.set(to, response.gossip);
    return { isPromised: response.isPromised, report };
  }

  async #replaceLog(as: NewLog, term: number): Promise<void> {
    const { coordination, localLogs, members, membership, onDiscard, quorum } = this.#options;
    if (!this.#engine.isRunning) return;
    if (as !== 'alone') {
      this.gate.hasReachedLog = false;
      onDiscard();
    }
    await Promise.all([coordination?.leaveGroup(as === 'alone'), quorum?.stop()]);
    await localLogs.replace(as, term);
    coordination?.enterGroup();
    this.#usage = new ClusterUsage(this.#options, () => this.reconsider());
    await quorum?.reopen?.();
    // The cluster was found through the transport, and gossip does not know it.
    if (this.#addresses.size > 0 && members.othersAlive().length === 0)
      membership.join([...this.#addresses.values()], new AbortController().signal).catch(() => undefined);
  }

  #surveyed(): void {
    const { admission, situation, state } = this.#engine;
    const { context, localLogs, replicas } = this.#options;
    const { config, logger, nodeId } = context;
    if (this.#storages.update(this.#storages.state)) this.#store(() => undefined);
    this.#onSurveyed();
    this.#shareVoters();
    replicas.refresh();
    const wasOrphaned = this.#isOrphaned;
    this.#isOrphaned = isOrphaned(situation);
    if (this.#isOrphaned && !wasOrphaned)
      logger.log('error', 'split brain: the voters of this replica now run a different cluster', {
        voters: situation.log?.voters,
      });
    // An orphaned learner would forward its calls to that cluster.
    if (admission !== null) localLogs.admit(this.#isOrphaned ? 'fenced' : admission);
    this.#watchSplitBrain();
    this.voterContacts.refresh();
    this.#census.refresh();
    this.#watchLearner();
    if (state !== this.#loggedState) logTransition(logger, this.#loggedState, state, situation);
    this.#loggedState = state;
    const setting = isIn(state, 'member')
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
    this.gate.wake();
  }

  /**
   * Only voters with a working cluster fence each other, but a placed shard may have its quorum on learners, or on the remains of a replaced
   * cluster. Gossip only starts the check: a main group that works passes it within a round trip.
   */
  #watchSplitBrain(): void {
    const signs = signsOfSplitBrain(this.#engine.situation);
    if (signs.some((sign) => !this.#signsOfSplitBrain.has(sign))) this.#options.localLogs.reconfirm?.();
    this.#signsOfSplitBrain = new Set(signs);
  }

  #shareVoters(): void {
    const { situation } = this.#engine;
    const voters = votersOf(situation);
    const logIds = situation.peers.flatMap(({ claim, id, state }) =>
      state === 'alive' && claim?.type === 'kept' && claim.log !== null ? [[id, claim.log] as const] : [],
    );
    this.#options.knownVoters.surveyed(voters, followedLogId(situation, voters), new Map(logIds));
  }

  #setTag(name: string, value: string): void {
    const { context, membership } = this.#options;
    try {
      membership.setTag(name, value);
    } catch (error) {
      // The application's metadata fills the packet. Peers then ask this node.
      context.logger.log('warn', 'cannot announce the state of the Raft log in gossip', {
        error: describeError(error),
      });
    }
  }
}
