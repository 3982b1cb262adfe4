/** Runs `manager.bootstrap` on callback ports: surveys the node's surroundings, exchanges requests with peers, and executes the machine's actions. */
import {
  type Clock,
  type Done,
  Driver,
  MachineCore,
  type MachineEffect,
  type TimerHandle,
  type Tracer,
} from '@cluster/core';
import type { MemberUsage } from '../messaging/control-schemas.ts';
import {
  type BootstrapEvent,
  bootstrapMachine,
  type BootstrapTimings,
  smallClusterPeersMax,
} from './bootstrap.machine.ts';
import { Inquiry } from './inquiry.ts';
import { encodeClaim, type LogClaim } from './log-claim.ts';
import { isForeign, type LogReport } from './precedence.ts';
import type { Census } from './start-over.ts';
import {
  awaitedHolders,
  type BootstrapSettings,
  type BootstrapState,
  hasSeenLogId,
  holdsLog,
  isAlive,
  isDiscardable,
  isLiveHolder,
  isLost,
  type LocalLog,
  missingHolders,
  type Peer,
  type Situation,
  type Survey,
  surveyOf,
  votersOf,
} from './survey.ts';

/** Every request carries the sender's report. With `participants` it also asks for a promise. */
export interface BootstrapRequest {
  readonly report: LogReport;
  readonly participants?: readonly string[] | undefined;
}

/** The responder's report, taken after it has acted on the request. */
export interface BootstrapResponse {
  readonly report: LogReport;
  readonly isPromised: boolean;
}

/**
 * What the Raft groups of the node may do.
 * - `open`: everything. `growing`: membership changes, but not the first write. `held`: neither.
 * - `isolated`: as `held`; the node also exchanges no Raft messages, reports no leader and grants no locks.
 * - `fenced`: as `isolated`, but writes fail instead of waiting.
 */
export type Admission = 'open' | 'growing' | 'held' | 'isolated' | 'fenced';

/** The voters of a log that replaces an empty one: this node, none, or those of the settings if they list this node. */
export type NewLog = 'alone' | 'waiting' | 'configured';

export interface BootstrapPorts {
  readonly nodeId: string;
  readonly clock: Clock;
  readonly tracer?: Tracer | undefined;
  readonly settings: BootstrapSettings;
  readonly timings: BootstrapTimings;
  /** The node is an initial voter that must ask for an existing cluster while its log is empty. */
  readonly mustDiscover: boolean;
  /** The data directory had no log when this process started. */
  readonly isNew: boolean;
  /** Nodes that can be asked without gossip. */
  readonly knownPeers: readonly string[];
  readonly stored: BootstrapState;
  readonly peers: () => readonly Peer[];
  readonly log: () => LocalLog | null;
  /** Whether the node has contacted others while it knew none. */
  readonly hasJoined: () => boolean;
  readonly isAlone: () => boolean;
  readonly isJoining: () => boolean;
  readonly hasAskedSeeds: () => boolean;
  readonly announce: (claim: LogClaim) => void;
  /** Completes with null if the peer runs a release that does not know the request. */
  readonly request: (to: string, request: BootstrapRequest, done: Done<BootstrapResponse | null>) => void;
  /** Writes complete in the order of the calls. */
  readonly store: (state: BootstrapState, done: Done<void>) => void;
  /** Deletes the empty log. The new one starts at `term`. */
  readonly replaceLog: (as: NewLog, term: number, done: Done<void>) => void;
  /** Tells the other members to start over too. */
  readonly announceStartOver: () => void;
  /** Stops serving from the local log, until a leader adds this node again. */
  readonly standAside: () => void;
  /** Whether a call is waiting for the next survey. */
  readonly isAwaited: () => boolean;
  /** Called after every survey. */
  readonly onSurveyed: () => void;
  readonly onBug: (error: unknown) => void;
  /** For simulations with a planted bug. */
  readonly machine?: typeof bootstrapMachine | undefined;
}

type Effect = MachineEffect<typeof bootstrapMachine>;

/** Raft has no event for some of the changes that a survey depends on, such as the assignment of the log ID. */
const surveyIntervalsMs = { changing: 100, unsettled: 1000, settled: 10_000 };
const ignore = (): void => undefined;

/** Bootstrap at one node. */
export class BootstrapEngine {
  readonly #ports: BootstrapPorts;
  readonly #core: MachineCore<typeof bootstrapMachine>;
  readonly #driver: Driver<BootstrapEvent, Effect>;
  /** Peers with a request in flight. */
  readonly #asking = new Set<string>();
  readonly #inquiry: Inquiry;
  #awaitedElsewhere: readonly string[] = [];
  #stored: BootstrapState;
  #isDiscovering: boolean;
  /** This process bootstrapped the log with the promises of other nodes, so the log is not provisional. */
  #isFounder = false;
  #situation: Situation;
  #survey: Survey;
  /** The last survey that the machine was given, and its state at that time. */
  #dispatched = '';
  #announced = '';
  /** The voter whose term was last asked for, and its incarnation. */
  #termSource = '';
  #proposal: { readonly pending: Set<string>; readonly size: number } | null = null;
  /** The event being handled, for the actions that refer to it. */
  #event: BootstrapEvent | null = null;
  #isPromised = false;
  #hasCluster = false;
  #isBusy = false;
  #isRunning = false;
  #timer: { readonly handle: TimerHandle; readonly intervalMs: number } | null = null;

  constructor(ports: BootstrapPorts) {
    this.#ports = ports;
    this.#stored = ports.stored;
    this.#inquiry = new Inquiry(ports.knownPeers, ports.timings.discoveryMs);
    this.#isDiscovering = ports.mustDiscover;
    this.#core = new MachineCore(ports.machine ?? bootstrapMachine, ports.timings);
    this.#situation = this.#situationNow();
    this.#survey = surveyOf(this.#situation);
    this.#driver = new Driver({
      node: ports.nodeId,
      name: 'bootstrap',
      completions: {
        PROMISES_GRANTED: ['requestPromises'],
        PROMISE_REFUSED: ['requestPromises'],
        LOG_REPLACED: [['createLog', 'discardLog', 'resetLog']],
        PEER_REPORTED: ['askRivals'],
      },
      core: this.#core,
      clock: ports.clock,
      tracer: ports.tracer,
      view: () => ({ state: this.state, claim: this.#announced }),
      explain: (step) => {
        const event = step.event as BootstrapEvent;
        return event.type === 'PEER_REPORTED'
          ? { reason: `the cluster of ${event.theirs.nodeId} takes precedence` }
          : {};
      },
      execute: (effect) => this.#execute(effect),
      onBug: ports.onBug,
    });
  }

  start(): void {
    this.#isRunning = true;
    this.refresh();
  }

  stop(): void {
    this.#isRunning = false;
    this.#timer?.handle.cancel();
    this.#driver.stop();
  }

  /** The state of the machine, such as `member.serving`. */
  get state(): string {
    return this.#core.state || 'opening';
  }

  /** What the last survey was based on. */
  get situation(): Situation {
    return this.#situation;
  }

  get survey(): Survey {
    return this.#survey;
  }

  get isRunning(): boolean {
    return this.#isRunning;
  }

  /** Whether a request for a peer's report is in flight. */
  get isAsking(): boolean {
    return this.#asking.size > 0;
  }

  /** Whether it is settled which log serves this node's calls: its own, that of other nodes, or none because it never bootstraps one. */
  get hasCluster(): boolean {
    return this.#hasCluster;
  }

  /** Null while a stored log is opened: the admission that it was opened with still applies. */
  get admission(): Admission | null {
    const { state } = this;
    if (state === 'opening') return null;
    if (state === 'fenced') return 'fenced';
    if (state === 'discovering' || state.startsWith('startingOver')) return 'isolated';
    if (state === 'member.growing') return 'growing';
    return state.startsWith('member') || state === 'provisional.uncontested' ? 'open' : 'held';
  }

  /** Call it when the members or the local log may have changed. */
  refresh(): void {
    if (!this.#isRunning || this.#isBusy) return;
    for (;;) {
      this.#situation = this.#situationNow();
      this.#survey = surveyOf(this.#situation);
      this.#announce(this.#situation.claim);
      // A new state has not seen the survey yet.
      const key = `${this.state} ${JSON.stringify(this.#survey)}`;
      if (key === this.#dispatched) break;
      this.#dispatched = key;
      this.#dispatch({ type: 'SURVEYED', ...this.#survey });
    }
    const { claim } = this.#situation;
    this.#hasCluster = this.state.startsWith('waiting')
      ? claim.type === 'none' || votersOf(this.#situation).length > 0
      : /^(member|fenced|provisional.uncontested)/.test(this.state);
    this.#updateMemory();
    this.#scheduleSurvey();
    this.#ports.onSurveyed();
  }

  /** A node has connected. One that gossip does not show may know this node from before it lost its disk, so the first write waits for its report. */
  peerConnected(nodeId: string): void {
    if (!this.state.startsWith('provisional') || this.#situation.peers.some(({ id }) => id === nodeId))
      return;
    this.#inquiry.add(nodeId);
    this.refresh();
  }

  /** A call has begun to wait for the next survey. */
  hurry(): void {
    if (this.#isRunning) this.#scheduleSurvey();
  }

  /** Responds to a peer. A promise is stored before the response is sent. */
  respond({ report, participants }: BootstrapRequest, done: Done<BootstrapResponse>): void {
    this.#reported(report);
    const respond = (isPromised: boolean): void =>
      done({ ok: true, value: { report: this.#reportTo(report), isPromised } });
    if (participants === undefined) return respond(false);
    const from = report.nodeId;
    const alive = this.#situation.peers.flatMap(({ id, state }) => (state === 'alive' ? [id] : []));
    const asked = new Set([from, ...participants]);
    const omitted = [...alive, ...missingHolders(this.#situation)].filter((id) => !asked.has(id));
    this.#isPromised = false;
    this.#dispatch({ type: 'PROMISE_REQUESTED', from, omitted });
    if (!this.#isPromised) return respond(false);
    const holders = [...new Set([...this.#stored.holders, from])];
    this.#store({ holders }, ({ ok }) => respond(ok));
  }

  /** Every known member has said whether it has seen the cluster used. */
  membersPolled(census: Census): void {
    this.#send({ type: 'MEMBERS_POLLED', ...census });
  }

  /** Another member has decided to start over. @param own what this node would respond to a poll now. */
  startOverAnnounced(own: MemberUsage): void {
    if (this.#situation.log !== null) this.#send({ type: 'START_OVER_ANNOUNCED', own });
  }

  /** An operator has declared that the node will not return. */
  forget(nodeId: string): void {
    const { holders, fencedBy, voters } = this.#stored;
    const others = (ids: readonly string[]): readonly string[] => ids.filter((id) => id !== nodeId);
    this.#awaitedElsewhere = others(this.#awaitedElsewhere);
    this.#inquiry.forget(nodeId);
    this.#update({ holders: others(holders), fencedBy: others(fencedBy), voters: voters && others(voters) });
    this.refresh();
  }

  /** Stores the addresses at which this node looks for the other voters after a restart. */
  rememberAddresses(addresses: BootstrapState['addresses']): void {
    this.#update({ addresses });
  }

  /** Asks a peer for its report, and acts on it. Completes with null if the peer does not respond. */
  probe(nodeId: string, done: (report: LogReport | null) => void): void {
    this.#ports.request(nodeId, { report: this.#report() }, (outcome) => {
      const report = (outcome.ok ? outcome.value?.report : undefined) ?? null;
      if (report !== null) this.#reported(report);
      done(report);
    });
  }

  #dispatch(event: BootstrapEvent): void {
    const [wasBusy, outer] = [this.#isBusy, this.#event];
    [this.#isBusy, this.#event] = [true, event];
    this.#driver.dispatch(event);
    [this.#isBusy, this.#event] = [wasBusy, outer];
  }

  #send(event: BootstrapEvent): void {
    this.#dispatch(event);
    this.refresh();
  }

  #execute(effect: Effect): void {
    switch (effect.type) {
      case 'noteRivals':
      case 'countParticipants':
        // An assignment, which the machine has already applied.
        return;
      case 'askRivals':
        for (const id of this.#survey.rivals) this.#ask(id);
        return;
      case 'rememberHolders':
        return this.#remember(votersOf(this.#situation));
      case 'requestPromises':
        return this.#requestPromises(this.#survey.participants ?? []);
      case 'abandonProposal':
        this.#proposal = null;
        return;
      case 'promise':
        this.#isPromised = true;
        return;
      case 'createLog':
        return this.#replaceLog('alone');
      case 'discardLog':
        return this.#replaceLog('waiting');
      case 'announceStartOver':
        return this.#ports.announceStartOver();
      case 'resetLog':
        return this.#replaceLog('configured');
      case 'standAside':
        return this.#ports.standAside();
      case 'fence':
      case 'reviewFence':
        if (this.#event?.type === 'PEER_REPORTED') this.#reviewFence(this.#event.ours, this.#event.theirs);
    }
  }

  #ask(id: string): void {
    if (this.#asking.has(id)) return;
    this.#asking.add(id);
    this.#ports.request(id, { report: this.#report() }, (outcome) => {
      if (!outcome.ok && this.#mustRespond(id)) {
        this.#asking.delete(id);
        this.#inquiry.awaitHolder(id);
        return this.refresh();
      }
      const report = (outcome.ok ? outcome.value?.report : undefined) ?? this.#reportFromGossip(id);
      // The peer stays a rival until the machine has its report. A survey without it could let this node bootstrap.
      if (report !== null) this.#reported(report);
      this.#asking.delete(id);
      const { peers } = this.#situation;
      // A restarting node of 0.4 does not know the request yet, like an older release.
      if (outcome.ok && (outcome.value !== null || !this.#inquiry.objects(id))) {
        const lost = report !== null && this.#isDiscovering ? this.#lostOf(report) : [];
        // After another restart, nothing else would show that this data directory is new.
        if (lost.includes(this.#ports.nodeId)) this.#remember([this.#ports.nodeId]);
        this.#inquiry.responded(id, lost, peers);
      } else this.#inquiry.failed(id, this.#ports.clock.nowMs(), peers);
      this.refresh();
    });
  }

  /** Gossip still shows a voter that has just failed. If wiped voters took that for a response, they would elect one of themselves. */
  #mustRespond(nodeId: string): boolean {
    const { log, peers } = this.#situation;
    const claim = peers.find(({ id }) => id === nodeId)?.claim;
    return (
      this.#survey.log === 'unconfirmed' &&
      log?.voters.length !== 1 &&
      claim?.type === 'kept' &&
      claim.log !== null
    );
  }

  /** Stands in for a peer that does not respond. Only a node with an empty log acts on it. */
  #reportFromGossip(nodeId: string): LogReport | null {
    const claim = this.#situation.peers.find(({ id }) => id === nodeId)?.claim ?? null;
    if (claim === null || !['provisional', 'unconfirmed'].includes(this.#survey.log)) return null;
    return {
      nodeId,
      claim,
      voters: [],
      learners: [],
      missing: [],
      term: 0,
      hasLeader: false,
      isDiscardable: false,
      hasJoined: false,
    };
  }

  #reported(theirs: LogReport): void {
    this.refresh();
    if (!this.#isRunning) return;
    const { claim, log, peers } = this.#situation;
    if (this.#survey.log === 'none' && theirs.term > this.#stored.term) this.#update({ term: theirs.term });
    const peer = peers.find(({ id }) => id === theirs.nodeId);
    const ours = { ...this.#report(), hasLeader: log?.hasLeader === true };
    const lost = this.#lostOf(theirs);
    if (theirs.claim.type === 'none' || theirs.claim.type === 'waiting') this.#awaitedElsewhere = lost;
    const isHolderDown = lost.length > 0 || (peer !== undefined && isLost(claim, peer));
    const mayDiscard = log !== null && isDiscardable(log);
    this.#send({ type: 'PEER_REPORTED', ours, theirs, isHolderDown, mayDiscard, logId: log?.id ?? null });
  }

  /** The holders that a peer waits for, and that are down or have lost their log. This node may be one of them. */
  #lostOf({ missing }: LogReport): readonly string[] {
    const { nodeId, peers } = this.#situation;
    return missing.filter((id) =>
      id === nodeId
        ? this.#ports.isNew || this.#stored.holders.includes(id) || this.#survey.log === 'none'
        : !peers.some((peer) => peer.id === id && isLiveHolder(peer)),
    );
  }

  /** The holders that a peer waits for, and that this node cannot ask either. */
  #unreachableOf({ missing }: LogReport): readonly string[] {
    const { nodeId, peers } = this.#situation;
    return missing.filter((id) => id !== nodeId && !isAlive(peers, id));
  }

  #remember(holders: readonly string[]): void {
    this.#update({ holders: [...new Set([...this.#stored.holders, ...holders])] });
  }

  #requestPromises(participants: readonly string[]): void {
    const proposal = { pending: new Set(participants), size: participants.length };
    this.#proposal = proposal;
    const finish = (): void => {
      if (this.#proposal !== proposal || proposal.pending.size > 0) return;
      this.#isFounder = proposal.size > 0;
      this.#send({ type: 'PROMISES_GRANTED' });
    };
    if (participants.length === 0) this.#ports.clock.setTimer(0, finish);
    for (const id of participants)
      this.#ports.request(id, { report: this.#report(), participants }, (outcome) => {
        if (this.#proposal !== proposal) return;
        const response = outcome.ok ? outcome.value : null;
        const isPromised = response?.isPromised ?? (outcome.ok && this.#isOlderNodeWithoutLog(id));
        if (response !== null && !isPromised) {
          this.#remember(this.#unreachableOf(response.report));
          this.#awaitedElsewhere = this.#lostOf(response.report);
        }
        if (!isPromised) return this.#send({ type: 'PROMISE_REFUSED', by: id });
        this.#update({ term: Math.max(this.#stored.term, response?.report.term ?? 0) });
        proposal.pending.delete(id);
        finish();
      });
  }

  /** A node of 0.3 cannot promise, but it defers to the smallest ID too. A restarting holder of 0.4 also lacks the handler for a moment. */
  #isOlderNodeWithoutLog(nodeId: string): boolean {
    const { claim, expect = 0 } = this.#situation.peers.find(({ id }) => id === nodeId) ?? {};
    return expect === 0 && (claim?.type === 'waiting' || !this.#stored.holders.includes(nodeId));
  }

  #replaceLog(as: NewLog): void {
    const event = this.#event;
    const term = Math.max(this.#stored.term, this.#situation.log?.term ?? 0);
    const theirs = as === 'waiting' && event?.type === 'PEER_REPORTED' ? event.theirs : null;
    const holders = theirs === null ? [] : [theirs.nodeId, ...this.#unreachableOf(theirs)];
    this.#isDiscovering = as === 'configured' && this.#ports.mustDiscover;
    this.#isFounder &&= as === 'alone';
    this.#store({ holders, term, fencedBy: [], hasServed: undefined }, () =>
      this.#ports.replaceLog(as, term, () => this.#send({ type: 'LOG_REPLACED' })),
    );
  }

  #reviewFence(ours: LogReport, theirs: LogReport): void {
    const { claim, nodeId, voters } = theirs;
    const isUndetermined = claim.type === 'opening' || (claim.type === 'kept' && claim.log === null);
    if (isUndetermined || (ours.claim.type === 'fenced' && ours.claim.log === null)) return;
    const isWinner = claim.type === 'kept' && isForeign(ours.claim, claim);
    const winners = [nodeId, ...voters.filter((id) => !ours.voters.includes(id))];
    const { fencedBy } = this.#stored;
    this.#update({
      fencedBy: isWinner ? [...new Set([...fencedBy, ...winners])] : fencedBy.filter((id) => id !== nodeId),
    });
  }

  /** Drops remembered holders that certainly hold no log, and stores what this node must remember about its cluster. */
  #updateMemory(): void {
    const { log, peers, settings } = this.#situation;
    if (log?.usage === 'some' && log.content === 'none') this.#update({ hasServed: true });
    if (this.state.startsWith('member')) return this.#update({ holders: [], voters: undefined });
    if (!this.state.startsWith('waiting')) return;
    const ids = votersOf(this.#situation);
    const voters = peers.filter(({ id }) => ids.includes(id));
    const source = voters.find(({ state }) => state === 'alive');
    if (source !== undefined) this.#awaitedElsewhere = [];
    if (source?.claim?.type === 'kept' && source.claim.log !== null) {
      const durable = voters.filter(({ claim }) => claim?.type !== 'kept' || claim.isStored);
      this.#update({ voters: durable.map(({ id }) => id).toSorted() });
    }
    const isNone = (peer: Peer): boolean =>
      !holdsLog(peer) && (peer.state === 'left' || (peer.state === 'alive' && source !== undefined));
    const none = new Set(peers.filter(isNone).map(({ id }) => id));
    this.#update({ holders: this.#stored.holders.filter((id) => !none.has(id)) });
    const key = `${source?.id} ${source?.incarnation}`;
    if (source === undefined || !settings.mayPropose || key === this.#termSource) return;
    this.#termSource = key;
    this.#ask(source.id);
  }

  #update(change: Partial<BootstrapState>): void {
    if (JSON.stringify({ ...this.#stored, ...change }) !== JSON.stringify(this.#stored))
      this.#store(change, ignore);
  }

  #store(change: Partial<BootstrapState>, done: Done<void>): void {
    this.#stored = { ...this.#stored, ...change };
    this.#ports.store(this.#stored, done);
  }

  #announce(claim: LogClaim): void {
    const text = encodeClaim(claim);
    if (text === this.#announced) return;
    this.#announced = text;
    this.#ports.announce(claim);
  }

  #scheduleSurvey(): void {
    const { state } = this;
    const { log, claim, peers } = this.#situation;
    const isChanging =
      this.#ports.isAwaited() ||
      ['opening', 'member.growing'].includes(state) ||
      (claim.type === 'kept' && claim.log === null && log?.hasLeader === true);
    const isSettled = log === null || (state === 'member.serving' && log.id !== null);
    // A survey scans all peers, so in a large cluster only the voters poll frequently.
    const isFrequent = isChanging && (log?.standing === 'voter' || peers.length <= smallClusterPeersMax);
    const intervalMs =
      surveyIntervalsMs[isFrequent ? 'changing' : isSettled && !isChanging ? 'settled' : 'unsettled'];
    if (this.#timer?.intervalMs === intervalMs) return;
    this.#timer?.handle.cancel();
    const handle = this.#ports.clock.setTimer(intervalMs, () => {
      this.#timer = null;
      this.refresh();
      for (const id of this.#survey.rivals) if (this.#inquiry.needsRetry(id)) this.#ask(id);
    });
    this.#timer = { handle, intervalMs };
  }

  #situationNow(): Situation {
    const ports = this.#ports;
    const [log, peers] = [ports.log(), ports.peers()];
    if (this.state.startsWith('member') || this.state.startsWith('waiting')) this.#isDiscovering = false;
    const claim = this.#claimOf(log);
    const isInquiring = this.#isDiscovering || claim.type === 'empty';
    return {
      nodeId: ports.nodeId,
      settings: ports.settings,
      log,
      claim,
      peers,
      stored: this.#stored,
      isDiscovering: this.#isDiscovering,
      hasAskedSeeds: ports.hasAskedSeeds(),
      unasked: isInquiring ? this.#inquiry.pending(peers, this.#isDiscovering) : [],
      isAlone: ports.isAlone(),
      awaitedElsewhere: this.#isDiscovering ? this.#inquiry.awaited : this.#awaitedElsewhere,
      isJoining: ports.isJoining(),
    };
  }

  #claimOf(log: LocalLog | null): LogClaim {
    const { hasVoterList, mayPropose, expect, isStored } = this.#ports.settings;
    const { state } = this;
    if (state === 'bootstrapping' || state.startsWith('startingOver')) return { type: 'opening' };
    if (state === 'discarding') return { type: mayPropose ? 'waiting' : 'none' };
    // A former member keeps its log, which may be the last replica.
    if (log?.standing !== 'voter') return { type: mayPropose && log?.isBlank === true ? 'waiting' : 'none' };
    if (this.#stored.fencedBy.length > 0) return { type: 'fenced', log: log.id };
    const isSole = log.voters.length + log.learners.length === 1;
    if (isSole && (log.content === 'unknown' || (this.#isDiscovering && isDiscardable(log))))
      return { type: 'opening' };
    const isProvisional = !hasVoterList && expect === 0 && !this.#isFounder && !state.startsWith('member');
    return isProvisional && isDiscardable(log)
      ? { type: 'empty', hasJoined: this.#ports.hasJoined() }
      : { type: 'kept', log: log.id, isStored };
  }

  #reportTo({ claim, isDiscardable: isEmpty, nodeId, voters }: LogReport): LogReport {
    const report = this.#report();
    // Before their first election, a majority of the listed voters need not wait for the rest.
    if (voters.length > 1 && !hasSeenLogId(this.#situation))
      return { ...report, missing: report.missing.filter((id) => !voters.includes(id)) };
    const isRemembered = this.#stored.voters?.includes(nodeId) === true;
    const gossiped = this.#situation.peers.find(({ id }) => id === nodeId)?.claim ?? claim;
    // The holder of a provisional log may ask before gossip shows that it is back. It would conclude that it has lost an earlier log.
    if (claim.type === 'empty' && gossiped.type === 'empty' && !isRemembered)
      return { ...report, missing: report.missing.filter((id) => id !== nodeId) };
    // Gossip may still show the log that a remembered voter had before it lost its disk.
    const hasLostLog = claim.type !== 'kept' && isEmpty && isRemembered;
    return hasLostLog ? { ...report, missing: [...new Set([...report.missing, nodeId])] } : report;
  }

  #report(): LogReport {
    const { nodeId, hasJoined } = this.#ports;
    const { claim, log } = this.#situation;
    const usage = this.#stored.hasServed === true ? 'some' : (log?.usage ?? log?.content);
    return {
      nodeId,
      claim,
      voters: log?.voters ?? [],
      learners: log?.learners ?? [],
      missing: this.#survey.log === 'none' ? awaitedHolders(this.#situation) : [],
      term: Math.max(log?.term ?? 0, this.#stored.term),
      hasLeader: log?.hasLeader === true && usage !== 'unknown',
      isDiscardable: usage === 'none' || (usage === 'unknown' && log !== null && isDiscardable(log)),
      hasJoined: hasJoined(),
    };
  }
}
