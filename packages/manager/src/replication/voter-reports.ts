/**
 * Tells every node which voters have their data and their vote, in each Raft group, and which of them are connected.
 * A member sends its report to the connected nodes whenever it changes, so an idle cluster sends none,
 * and `survives()` and `healthCheck()` need no request. A report counts while its node is connected.
 */
import type { ClusterError, TimerHandle } from '@cluster/core';
import { askUser } from '@cluster/core/support';
import { paceMs, smallClusterNodesMax } from '../base/cluster-size.ts';
import { isPause } from '../base/disk-problem.ts';
import type { CompleteContext } from '../base/context.ts';
import type { KnownVoters } from '../network/membership/known-voters.ts';
import { tagNames } from '../network/membership/node-info.ts';
import type { NodeMembership } from '../network/membership/node-membership.ts';
import type { MembershipPort } from '../network/membership/ports.ts';
import { handleControl } from '../network/messaging/control.ts';
import { controlMessages } from '../network/messaging/control-messages.ts';
import type { VoterReport } from '../network/messaging/control-schemas.ts';
import { hasStarted, orThrow, type Reply, tryControl } from '../network/messaging/peer-support.ts';
import type { MessengerComponent } from '../network/messaging/ports.ts';
import { coalescingMs } from './coalescing.ts';
import { mainGroup, shardsIn } from './durable-state.ts';
import {
  mainGroupName,
  groupName,
  majorityOf,
  newestOf,
  type PeerReport,
  replicaIn,
  type ReportedConfiguration,
  type ReportedPlacement,
  shardGroupOf,
  type VoterSet,
  voterSetsOf,
} from './fault-tolerance.ts';
import type { CompleteLog, CompleteStatus } from './ports.ts';
import type { Replicas } from './replicas.ts';
import { placementOf } from './reported-placement.ts';

type Replica = VoterReport['replicas'][number];

export interface VoterReportsOptions {
  readonly context: CompleteContext;
  readonly catalogue: {
    readonly replicas: number | null;
    foundingOf(
      group: number,
    ): { readonly generation: number; readonly log: string | null } | null | undefined;
    onChange(listener: () => void): unknown;
  };
  readonly membership: MembershipPort;
  readonly messenger: MessengerComponent;
  readonly members: NodeMembership;
  readonly replicas: Replicas;
  readonly knownVoters: KnownVoters;
  readonly logs: ReadonlyMap<number, CompleteLog>;
  readonly coordination: {
    log(): CompleteLog | null;
    logStatus(): CompleteStatus | null | undefined;
    logFailure(): ClusterError | null;
  } | null;
  readonly quorumLog: () => CompleteLog | undefined;
}

/** Longer than an election takes. */
export const leaderlessMsMax = 3000;
/** Raft has no event for some changes, such as the end of catching up. A settled node does not poll. */
const pollMs = { changing: 50, unsettled: 1000 };
/** A third of the transport's default `idleCloseMs`. */
const pingEveryMsMax = 100_000;
const call = { timeoutMs: 1000, failFast: true, priority: 'High' } as const;
const noMembers = { voters: [], outgoing: [], staging: [], index: 0 };

function stateOf(nodeId: string, status: CompleteStatus, isCaughtUp: boolean): Replica['state'] {
  const { admission, isLogIncomplete, repair, staging, standing } = status;
  if (standing === 'none') return admission === 'waiting' && status.lastIndex === 0 ? 'wiped' : 'none';
  if (admission === 'waiting') return 'wiped';
  if (repair) return 'corrupt';
  if (standing === 'learner') return staging.includes(nodeId) ? 'catchingUp' : 'none';
  return isCaughtUp && !isLogIncomplete ? 'voting' : 'catchingUp';
}

/** The form that releases before 0.6 know. */
const basicReport = ({ boot, sequence, hasLeader, replicas }: VoterReport): VoterReport => ({
  boot,
  sequence,
  hasLeader,
  replicas,
});

/** The form that 0.6 and 0.7 know. */
const extendedReport = ({ placement: _placement, ...report }: VoterReport): VoterReport => report;

/** The messages, newest first, each with the form of its report. */
const forms = [
  [controlMessages.placedVoterReport, (report: VoterReport): VoterReport => report],
  [controlMessages.extendedVoterReport, extendedReport],
  [controlMessages.voterReport, basicReport],
] as const;

export class VoterReports {
  readonly #options: VoterReportsOptions;
  readonly #received = new Map<string, PeerReport>();
  readonly #heard = new Set<string>();
  /** The connected peers before 0.8, each with the first of `forms` that it may know. */
  readonly #older = new Map<string, 1 | 2>();
  #placement: ReportedPlacement | null = null;
  #isPlacementCurrent = false;
  readonly #configurations = new Map<number, ReportedConfiguration | null>();
  readonly #hostListeners: (() => void)[] = [];
  #announcedHosts = '';
  readonly #lostAtMs = new Map<string, number>();
  /** The sequence of the last report that each peer has acknowledged. */
  readonly #sent = new Map<string, number>();
  readonly #inFlight = new Map<string, Promise<void>>();
  readonly #listeners: ((report: VoterReport, from: string) => void)[] = [];
  #own: VoterReport;
  /** Any peer may lack the current report. */
  #isDue = true;
  /** Single peers that may lack it. */
  readonly #duePeers = new Set<string>();
  #nextFanOutMs = -Infinity;
  /** This node has been a member, so its peers may hold a report that says so. */
  #hasBeenMember = false;
  readonly #watched = new WeakSet<CompleteLog>();
  readonly #failures = new WeakMap<CompleteLog, ClusterError>();
  #timer: { readonly handle: TimerHandle; readonly atMs: number } | null = null;
  #pingTimer: TimerHandle | null = null;
  #isStopped = false;

  constructor(options: VoterReportsOptions) {
    this.#options = options;
    const { membership, messenger } = options;
    this.#own = {
      boot: membership.self().tags[tagNames.boot] ?? '',
      sequence: 0,
      hasLeader: false,
      replicas: [],
      disconnected: [],
      leaderless: [],
    };
    for (const [message, formOf] of forms)
      handleControl(messenger, message, (report, { from }) => {
        this.#receive(from, report);
        return formOf(this.own);
      });
    messenger.onPeer(({ up, peer }) => {
      if (!up && messenger.isConnected(peer)) return;
      if (!up && this.#received.delete(peer)) this.#lostAtMs.set(peer, options.context.clock.nowMs());
      this.#invalidate();
      this.#older.delete(peer);
      this.#sent.delete(peer);
      this.#dueAfter(0, peer);
    });
    membership.onEvent(({ type, member }) => {
      this.#invalidate();
      if (type === 'Reaped') this.#forgetDeparted();
      if (member === null) this.#soon();
      else if (messenger.isConnected(member.id)) this.#dueAfter(0, member.id);
    });
    options.knownVoters.onAdvertised(() => this.#soon());
    options.context.diskProblems.onChange(() => this.#soon());
    options.catalogue.onChange(() => options.catalogue.replicas !== null && this.#soon());
    options.replicas.onChange((group) => group !== mainGroup && this.#soon());
    this.#watchLogs();
    this.#soon();
    this.#keepConnectionsOpen();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.handle.cancel();
    this.#pingTimer?.cancel();
  }

  #otherVoters(replicas: readonly Replica[], hosts: readonly string[] = []): readonly string[] {
    const all = new Set([
      ...replicas.flatMap(({ voters, outgoing, staging }) => [...voters, ...outgoing, ...staging]),
      ...hosts,
    ]);
    return [...all].filter((id) => id !== this.#options.context.nodeId);
  }

  /** Followers send each other nothing. If their connection were closed as idle, only the next election would notice a broken link. */
  #keepConnectionsOpen(): void {
    const { context, messenger } = this.#options;
    const idleCloseMs = Number(context.config.messaging['idleCloseMs']) || Infinity;
    this.#pingTimer = context.clock.setTimer(Math.min(pingEveryMsMax, idleCloseMs / 3), () => {
      for (const peer of this.#otherVoters(this.#own.replicas, this.placement?.hosts))
        if (messenger.isConnected(peer)) messenger.ping(peer, {}).catch(() => undefined);
      this.#keepConnectionsOpen();
    });
  }

  #forgetDeparted(): void {
    const { knownVoters, membership } = this.#options;
    const voters = knownVoters.all();
    const isKnown = (id: string): boolean => voters.includes(id) || membership.member(id) !== undefined;
    for (const id of this.#heard) if (!isKnown(id)) this.#heard.delete(id);
    for (const id of this.#lostAtMs.keys()) if (!isKnown(id)) this.#lostAtMs.delete(id);
  }

  /** The current report of this node. */
  get own(): VoterReport {
    const hasLeader = this.#hasLeader();
    const { replicas, leaderless } = this.#replicas();
    const placement = this.#ownPlacement();
    const disconnected = this.#otherVoters(replicas, placement?.hosts).filter(
      (id) => !this.#options.messenger.isConnected(id),
    );
    const next = { ...this.#own, hasLeader, replicas, disconnected, leaderless, placement };
    if (JSON.stringify(next) === JSON.stringify(this.#own)) return this.#own;
    this.#hasBeenMember ||=
      next.replicas.some(({ state }) => state !== 'none') || Boolean(placement?.hosts.length);
    this.#own = { ...next, sequence: next.sequence + 1 };
    this.#soon();
    return this.#own;
  }

  /** The reports of this node and of the reachable ones. */
  get all(): ReadonlyMap<string, PeerReport> {
    return this.#reachable(this.own);
  }

  #reachable(own: VoterReport): ReadonlyMap<string, PeerReport> {
    const { context, members, messenger } = this.#options;
    const others = [...this.#received].filter(([id]) => messenger.isConnected(id) && !members.isGone(id));
    return new Map([...others, [context.nodeId, own]]);
  }

  /** Null unless `replicas` is a number. It is cached, and has this node's replicas as of the last poll or read of `own`. */
  get placement(): ReportedPlacement | null {
    if (this.#isPlacementCurrent) return this.#placement;
    const { context, knownVoters } = this.#options;
    // The shards outlive the voters of the main group.
    const trusted = new Set([...knownVoters.all(), context.nodeId, ...(this.#placement?.hosts ?? [])]);
    const isPlaced = [...trusted].some((id) => {
      const report = id === context.nodeId ? this.#own : this.#received.get(id);
      return typeof report === 'object' && report.placement !== undefined;
    });
    const log = knownVoters.role === 'replica' ? (this.#own.placement?.log ?? null) : null;
    this.#isPlacementCurrent = true;
    return (this.#placement = isPlaced ? placementOf([...trusted], this.#reachable(this.#own), log) : null);
  }

  /** The nodes that can serve data: those of `KnownVoters.hosts()`, and with placed shards the learners of the main group. */
  hosts(): readonly string[] {
    return [...new Set([...this.#options.knownVoters.hosts(), ...(this.placement?.hosts ?? [])])];
  }

  /** Calls the listener when the hosts of placed shards have changed. */
  onHosts(listener: () => void): void {
    this.#hostListeners.push(listener);
  }

  /** The reported configuration with the highest index, as a hint; null if no reachable node reports one. It is cached. */
  configurationOf(group: number): ReportedConfiguration | null {
    const cached = this.#configurations.get(group);
    if (cached !== undefined) return cached;
    const { context, knownVoters } = this.#options;
    const name = groupName(group);
    const replicas =
      this.placement?.shards.get(name) ??
      knownVoters.all().flatMap((nodeId) => {
        const replica = replicaIn(nodeId === context.nodeId ? this.#own : this.#received.get(nodeId), name);
        return replica === undefined ? [] : { nodeId, ...replica };
      });
    const newest = newestOf(replicas) ?? null;
    this.#configurations.set(group, newest);
    return newest;
  }

  #invalidate(): void {
    this.#isPlacementCurrent = false;
    if (this.#configurations.size > 0) this.#configurations.clear();
  }

  /** Whether this process has ever had the report of a voter, although it may have lost the connection since. */
  get hasHeardVoter(): boolean {
    return this.#options.knownVoters.all().some((id) => this.#heard.has(id));
  }

  /** The time since the connection to a reporting node was last lost; infinite if it never was. */
  lostMsAgo(nodeId: string): number {
    return this.#options.context.clock.nowMs() - (this.#lostAtMs.get(nodeId) ?? -Infinity);
  }

  /** @param isAssumed whether to count a node as healthy that has sent no report. */
  voterSets(isAssumed: (nodeId: string) => boolean = () => false): readonly [VoterSet, ...VoterSet[]] {
    const voters = this.#options.knownVoters.all();
    const assumed = voters.filter(isAssumed).map((id) => [id, 'unknown'] as const);
    return voterSetsOf(voters, new Map<string, PeerReport>([...assumed, ...this.all]), this.placement);
  }

  /** The Raft groups other than the main group whose log has stopped at this node, with the cause. */
  get failures(): ReadonlyMap<string, ClusterError> {
    const { coordination, logs, quorumLog } = this.#options;
    const failureOf = (log: CompleteLog | undefined) => log && this.#failures.get(log);
    const all = [
      ...shardsIn(logs).map(([group, log]) => [groupName(group), failureOf(log)] as const),
      ['records', coordination?.logFailure()] as const,
      ['quorum', failureOf(quorumLog())] as const,
    ];
    return new Map(all.flatMap(([group, error]) => (error ? [[group, error]] : [])));
  }

  /** Whether the control store has failed here, and has no quorum without this node. Its configuration then cannot change. */
  get isControlStoreStranded(): boolean {
    return (
      this.failures.has('records') &&
      this.voterSets().some((set) => set.group === 'records' && set.available.length < majorityOf(set))
    );
  }

  /** Calls the listener when a peer's report has arrived. */
  onReport(listener: (report: VoterReport, from: string) => void): void {
    this.#listeners.push(listener);
  }

  /** Resolves when the voters that are connected now have responded, or have failed to. */
  async exchanged(): Promise<void> {
    this.#isDue = true;
    this.#poll();
    await Promise.all(this.#options.knownVoters.all().flatMap((id) => this.#inFlight.get(id) ?? []));
  }

  /**
   * Whether a leader that misses its quorum counts as a leader until it steps down. In a large cluster, one late heartbeat response would
   * otherwise make many gateways unready.
   */
  get toleratesCutOff(): boolean {
    return this.#options.members.count > smallClusterNodesMax;
  }

  #hasLeader(): boolean {
    const { data } = this.#options.replicas;
    if (data === null) return false;
    const { isCutOff, leaderId } = data.log.status();
    return leaderId === null
      ? (data.freshness.leaderlessMs ?? 0) <= leaderlessMsMax
      : !isCutOff || this.toleratesCutOff;
  }

  #ownPlacement(): VoterReport['placement'] {
    const { catalogue, logs, replicas } = this.#options;
    if (catalogue.replicas === null) return undefined;
    const shards = shardsIn(logs);
    if (shards.length === 0) return undefined;
    const {
      voters = [],
      outgoing = [],
      learners = [],
      membersIndex = 0,
      log = null,
    } = replicas.mainLog?.status() ?? {};
    return {
      count: shards.length,
      replicas: catalogue.replicas,
      hosts: [...new Set([...voters, ...outgoing, ...learners])].toSorted(),
      index: membersIndex,
      log,
      generations: shards.flatMap(([group]): [string, number][] => {
        const generation = catalogue.foundingOf(group)?.generation ?? 0;
        return generation > 1 ? [[groupName(group), generation]] : [];
      }),
      leads: shards.filter(([group]) => replicas.logOf(group)?.status().role === 'leader').length,
    };
  }

  /** A report omits a placed shard unless this node is a member of its current generation. */
  #isReported(group: number, status: CompleteStatus): boolean {
    const { catalogue, context } = this.#options;
    if (group === mainGroup || catalogue.replicas === null) return true;
    if (stateOf(context.nodeId, status, true) === 'none') return false;
    return !status.log || status.log === (catalogue.foundingOf(group)?.log ?? status.log);
  }

  #replicas(): Pick<VoterReport, 'replicas' | 'leaderless'> {
    const { context, coordination, logs, quorumLog, replicas } = this.#options;
    const data = logs.get(mainGroup)?.status();
    const leaderless: string[] = [];
    if (data === undefined) return { replicas: [], leaderless };
    if (replicas.failure !== null)
      return { replicas: [{ group: mainGroupName, state: 'failed', ...noMembers }], leaderless };
    // A node that waits for its disk cannot make up a majority.
    const isPaused = context.diskProblems.current.some(isPause);
    const of = (group: string, status: CompleteStatus, isCaughtUp = true): Replica => {
      const state = stateOf(context.nodeId, status, isCaughtUp && !isPaused);
      const { voters, outgoing, staging, membersIndex: index } = status;
      const members = { voters: [...voters], outgoing: [...outgoing], staging: [...staging], index };
      if (group !== mainGroupName && state !== 'none' && status.lastIndex > 0 && status.leaderId === null)
        leaderless.push(group);
      return { group, state, ...(state === 'none' ? noMembers : members) };
    };
    const all = [...logs].flatMap(([group, one]): Replica | [] => {
      const status = one.status();
      if (!this.#isReported(group, status)) return [];
      const local = replicas.of(group);
      const replica = of(groupName(group), status, local?.freshness.isCaughtUp === true);
      if (replica.state === 'none' || replica.state === 'wiped') return replica;
      // Its index must not outrank that of the shard's true configuration.
      if (one.isSuperseded?.() === true) return { ...of(groupName(group), status, false), ...noMembers };
      const checksums = local?.shard?.database.checksums;
      return askUser(context.logger, 'checksums.isUnverified()', () => checksums?.isUnverified?.()) === true
        ? { ...replica, state: 'unverified' }
        : replica;
    });
    // Reading its status opens the control store, which a node has done anyway once the voters have changed.
    const controlStore =
      data.membersIndex > 0 ? coordination?.logStatus() : (coordination?.log()?.status() ?? undefined);
    if (controlStore === null) all.push({ group: 'records', state: 'none', ...noMembers });
    else if (controlStore !== undefined) all.push(of('records', controlStore));
    else if (data.standing === 'voter' && this.#peerLacksControlLeader()) {
      // A deleted replica looks like one that was never used, until a peer recognizes it.
      const status = coordination?.logStatus();
      if (status?.admission === 'waiting') all.push(of('records', status));
    }
    const quorum = quorumLog()?.status();
    if (quorum !== undefined) all.push(of('quorum', quorum));
    const { failures } = this;
    const failed = Array.from(failures.keys(), (group): Replica => ({
      group,
      state: 'failed',
      ...noMembers,
    }));
    return { replicas: [...all.filter(({ group }) => !failures.has(group)), ...failed], leaderless };
  }

  #peerLacksControlLeader(): boolean {
    return this.#options.knownVoters.all().some((id) => {
      const report = this.#received.get(id);
      return typeof report === 'object' && report.leaderless?.includes('records') === true;
    });
  }

  #receive(from: string, report: VoterReport): void {
    const known = this.#received.get(from);
    if (typeof known === 'object' && known.boot === report.boot && known.sequence > report.sequence) return;
    this.#received.set(from, report);
    this.#heard.add(from);
    this.#invalidate();
    if (report.placement?.index !== (typeof known === 'object' ? known.placement?.index : undefined))
      this.#pollAfter(0);
    // The peer has opened the control store, which makes this node open it too.
    if (this.#hasBeenMember && replicaIn(report, 'records') && !replicaIn(this.#own, 'records'))
      this.#pollAfter(pollMs.unsettled);
    for (const listener of this.#listeners) listener(report, from);
  }

  #soon(): void {
    this.#invalidate();
    this.#isDue = true;
    this.#pollAfter(0);
  }

  #dueAfter(delayMs: number, peer: string): void {
    this.#duePeers.add(peer);
    this.#pollAfter(delayMs);
  }

  /** An earlier poll stays. */
  #pollAfter(wantedMs: number): void {
    const { clock } = this.#options.context;
    // Every host reports to every other one, and each election changes a report several times.
    const leastMs = this.#own.placement === undefined ? 0 : pollMs.changing;
    const delayMs = Math.max(wantedMs, leastMs, coalescingMs(this.#options.logs.size));
    const atMs = clock.nowMs() + delayMs;
    if (this.#isStopped || atMs >= (this.#timer?.atMs ?? Infinity)) return;
    this.#timer?.handle.cancel();
    const handle = clock.setTimer(delayMs, () => {
      this.#timer = null;
      this.#poll();
    });
    this.#timer = { handle, atMs };
  }

  #poll(): void {
    const { messenger, replicas } = this.#options;
    if (this.#isStopped) return;
    const { own } = this;
    this.#watchLogs();
    this.#announceHosts();
    const outdated = [...this.#takeDuePeers()].filter(
      (peer) =>
        messenger.isConnected(peer) && this.#sent.get(peer) !== own.sequence && !this.#inFlight.has(peer),
    );
    for (const peer of this.#paced(outdated)) this.#inFlight.set(peer, this.#exchange(peer, own));
    const [data] = own.replicas;
    const isPlaced = (group: string): boolean => own.placement !== undefined && shardGroupOf(group) !== null;
    const unsettled = own.replicas.filter(
      ({ group, outgoing, staging, state, voters }) =>
        state !== 'failed' &&
        (state === 'catchingUp' ||
          outgoing.length > 0 ||
          (isPlaced(group) ? staging.length > 0 : voters.join() !== data?.voters.join())),
    );
    // A move, or the loss of a shard's quorum, may last for hours.
    const isChanging = unsettled.some(
      ({ group, staging }) => !isPlaced(group) || (staging.length === 0 && !own.leaderless?.includes(group)),
    );
    const isLeaderless = own.hasLeader && replicas.data?.log.status().leaderId === null;
    if (unsettled.length > 0 || isLeaderless || this.#peerLacksControlLeader())
      this.#pollAfter(isChanging && own.hasLeader ? pollMs.changing : pollMs.unsettled);
  }

  #announceHosts(): void {
    const hosts = this.placement?.hosts.join() ?? '';
    if (hosts === this.#announcedHosts) return;
    this.#announcedHosts = hosts;
    for (const listener of this.#hostListeners) listener();
  }

  /** A member reports to every node, and any other node only to the voters. */
  #takeDuePeers(): ReadonlySet<string> {
    const { context, knownVoters, members } = this.#options;
    const hosts = knownVoters.hosts();
    const isRecipient = (id: string): boolean =>
      hosts.includes(id) || (this.#hasBeenMember && members.isOtherAlive(id));
    const peers = new Set(
      this.#isDue
        ? [...hosts, ...(this.#hasBeenMember ? members.othersAlive() : [])]
        : [...this.#duePeers].filter(isRecipient),
    );
    peers.delete(context.nodeId);
    this.#isDue = false;
    this.#duePeers.clear();
    return peers;
  }

  /** A membership change alters the report dozens of times. The voters, and a peer that has no report yet, never wait. */
  #paced(peers: readonly string[]): readonly string[] {
    const { context, knownVoters, members } = this.#options;
    const [nowMs, hosts] = [context.clock.nowMs(), knownVoters.hosts()];
    const canWait = (peer: string): boolean => this.#sent.has(peer) && !hosts.includes(peer);
    if (nowMs >= this.#nextFanOutMs) {
      if (peers.some(canWait)) this.#nextFanOutMs = nowMs + paceMs(members.count);
      return peers;
    }
    for (const peer of peers.filter(canWait)) this.#dueAfter(this.#nextFanOutMs - nowMs, peer);
    return peers.filter((peer) => !canWait(peer));
  }

  /** The control store opens on first use, and bootstrap may replace the quorum group. */
  #watchLogs(): void {
    const { coordination, logs, quorumLog } = this.#options;
    for (const one of [...logs.values(), coordination?.log(), quorumLog()]) {
      if (!one || this.#watched.has(one)) continue;
      this.#watched.add(one);
      one.onEvent((change) => {
        if (change.type === 'Failed') this.#failures.set(one, change.error);
        else if (change.type === 'Replaced') this.#failures.delete(one);
        // The failed replica has been closed or replaced.
        else if (!one.hasFailed()) this.#failures.delete(one);
        this.#soon();
      });
    }
  }

  async #request(peer: string, own: VoterReport): Promise<Reply<VoterReport>> {
    const { messenger } = this.#options;
    const form = this.#older.get(peer) ?? 0;
    const [message, formOf] = forms[form];
    const reply = await tryControl(messenger, peer, message, formOf(own), call);
    if (reply.type !== 'unsupported' || form === 2) return reply;
    this.#older.set(peer, form === 0 ? 1 : 2);
    return this.#request(peer, own);
  }

  async #exchange(peer: string, own: VoterReport): Promise<void> {
    const reply = await this.#request(peer, own);
    try {
      this.#receive(peer, orThrow(reply));
      this.#sent.set(peer, own.sequence);
    } catch {
      if (reply.type === 'undetermined' && (await hasStarted(this.#options.messenger, peer, call))) {
        // A node of 0.3 sends no reports.
        if (!this.#received.has(peer)) this.#received.set(peer, 'unknown');
        this.#heard.add(peer);
        this.#sent.set(peer, own.sequence);
      }
    }
    this.#inFlight.delete(peer);
    if (this.#sent.get(peer) === own.sequence && own !== this.#own) this.#dueAfter(0, peer);
    else if (this.#sent.get(peer) !== this.#own.sequence) this.#dueAfter(pollMs.unsettled, peer);
  }
}
