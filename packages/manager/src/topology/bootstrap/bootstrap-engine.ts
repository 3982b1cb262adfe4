/** Runs `BootstrapCore` on callback ports: tells it what has changed around the node, and executes its effects. */
import { type Clock, type Done, Driver, type TimerHandle, type Tracer } from '@cluster/core';
import { CancellableClock } from '@cluster/core/support';
import { BurstLimiter } from '../../base/burst-limiter.ts';
import type { MemberUsage } from '../../network/messaging/control-schemas.ts';
import { BootstrapCore, type BootstrapOptions } from './bootstrap-core.ts';
import type { BootstrapEvent } from './bootstrap.machine.ts';
import type {
  BootstrapEffect,
  BootstrapInput,
  BootstrapRequest,
  BootstrapResponse,
  NewLog,
  RequestResult,
} from './inputs-and-effects.ts';
import type { LogClaim } from './log-claim.ts';
import { isChange } from './memory.ts';
import { changeBetween, type Observation } from './observation.ts';
import type { LogReport } from './precedence.ts';
import { reportOf, reportTo } from './reports.ts';
import type { Census } from './start-over.ts';
import { type Admission, admissions, type StateName, surveyIntervalMs } from './states.ts';
import type { BootstrapState, LocalLog, Peer, Situation, Survey } from './survey.ts';

export interface BootstrapPorts extends BootstrapOptions {
  readonly clock: Clock;
  readonly tracer?: Tracer | undefined;
  readonly peers: () => readonly Peer[];
  readonly log: () => LocalLog | null;
  /** Whether the node has contacted others while it knew none. */
  readonly hasJoined: () => boolean;
  readonly isAlone: () => boolean;
  readonly isJoining: () => boolean;
  readonly hasAskedSeeds: () => boolean;
  readonly announce: (claim: LogClaim) => void;
  /** Completes with null if the peer has no handler for the request. */
  readonly request: (to: string, request: BootstrapRequest, done: Done<BootstrapResponse | null>) => void;
  /** Writes complete in the order of the calls. */
  readonly store: (state: BootstrapState, done: Done<void>) => void;
  /** Deletes the empty log. The new one starts at `term`. */
  readonly replaceLog: (as: NewLog, term: number, done: Done<void>) => void;
  /** Tells the other members to start over too. */
  readonly announceStartOver: () => void;
  /** Stops serving from the local log, until a leader adds this node again. */
  readonly becomeNonMember: () => void;
  /** Whether a call is waiting for the next survey. */
  readonly isAwaited: () => boolean;
  /** Called after every survey. */
  readonly onSurveyed: () => void;
  readonly onBug: (error: unknown) => void;
}

/** Bootstrap at one node. */
export class BootstrapEngine {
  readonly #ports: BootstrapPorts;
  readonly #core: BootstrapCore;
  readonly #driver: Driver<BootstrapInput, BootstrapEffect>;
  /** The requests of peers that await a response, by ID. Null refuses one. */
  readonly #responders = new Map<number, (response: BootstrapResponse | null) => void>();
  #lastRequestId = 0;
  /** The `observe` effects of the current step. They run after it, because `onSurveyed` calls back into the engine. */
  readonly #observations: { readonly next: readonly BootstrapInput[]; readonly cause: number | null }[] = [];
  /** A port that calls `refresh` during an effect would see the core in the middle of a step. */
  #isExecuting = false;
  #isRunning = false;
  /** The members have changed since the last observation. The core gets no other input before the next one. */
  #isStale = false;
  readonly #tallies: CancellableClock;
  readonly #surveys: BurstLimiter;
  /** Not a timer of the core, so that an idle node adds no steps to its trace. */
  #timer: { readonly handle: TimerHandle; readonly intervalMs: number } | null = null;

  constructor(ports: BootstrapPorts) {
    this.#ports = ports;
    this.#tallies = new CancellableClock(ports.clock);
    this.#core = new BootstrapCore(ports, this.#observe());
    this.#surveys = new BurstLimiter(
      ports.clock,
      () => this.refreshIfStale(),
      () => this.situation.peers.length,
    );
    this.#driver = new Driver({
      node: ports.nodeId,
      name: 'bootstrap',
      completions: {
        POLL_RETURNED: ['poll', 'peer'],
        PROPOSAL_RETURNED: ['propose', 'id'],
        TALLY_DUE: ['scheduleTally', 'id'],
        STORED: ['store', 'id'],
        LOG_REPLACED: ['replaceLog'],
      },
      core: this.#core,
      clock: { nowMs: () => ports.clock.nowMs(), setTimer: (delayMs, fire) => this.#setTimer(delayMs, fire) },
      tracer: ports.tracer,
      view: () => ({ state: this.state, claim: this.#core.data.announced }),
      explain: (step) => {
        const event = step.event as BootstrapEvent;
        return event.type === 'PEER_REPORTED'
          ? { reason: `the cluster of ${event.theirs.nodeId} takes precedence` }
          : {};
      },
      execute: (effect) => {
        this.#isExecuting = true;
        this.#execute(effect);
        this.#isExecuting = false;
      },
      onBug: (error) => {
        this.stop();
        ports.onBug(error);
      },
    });
  }

  start(): void {
    this.#isRunning = true;
    this.refresh();
  }

  stop(): void {
    this.#isRunning = false;
    this.#timer?.handle.cancel();
    this.#surveys.stop();
    this.#tallies.stop();
    this.#driver.stop();
    for (const respond of this.#responders.values()) respond(null);
  }

  get state(): StateName {
    return this.#core.state;
  }

  /** What the last survey was based on. */
  get situation(): Situation {
    return this.#core.data.situation;
  }

  get survey(): Survey {
    return this.#core.data.survey;
  }

  get isRunning(): boolean {
    return this.#isRunning;
  }

  /** Whether a request for a peer's report is in flight. */
  get isAsking(): boolean {
    return this.#core.data.polled.size > 0;
  }

  /** Whether the last survey has settled which log serves this node's calls. */
  get hasCluster(): boolean {
    return this.#core.data.hasCluster;
  }

  get admission(): Admission | null {
    return admissions[this.state];
  }

  /** Call it when the members or the local log may have changed. */
  refresh(): void {
    const core = this.#core;
    do {
      if (!this.#isRunning || this.#isExecuting) return;
      this.#isStale = false;
      const change = changeBetween(core.data.observation, this.#observe());
      if (Object.keys(change).length > 0 || !core.isSurveyCurrent)
        this.#dispatch({ type: 'OBSERVED', change });
    } while (core.data.isSurveying);
    this.scheduleSurvey();
    this.#ports.onSurveyed();
  }

  /**
   * A survey visits every member, so it runs at intervals during a burst of changes, and before each decision. A node
   * that would accept its first write cannot wait.
   */
  membersChanged(): void {
    this.#isStale = true;
    if (this.state === 'provisional.uncontested' || this.#surveys.take()) this.refresh();
  }

  /** Call it before a decision that depends on `situation`. */
  refreshIfStale(): void {
    if (this.#isStale) this.refresh();
  }

  peerConnected(peer: string): void {
    this.#dispatch({ type: 'PEER_CONNECTED', peer });
  }

  /** Call it when a call has begun to wait for the next survey. */
  scheduleSurvey(): void {
    const intervalMs = surveyIntervalMs(this.state, this.situation, this.#ports.isAwaited());
    if (!this.#isRunning || this.#timer?.intervalMs === intervalMs) return;
    this.#timer?.handle.cancel();
    const handle = this.#ports.clock.setTimer(intervalMs, () => {
      this.#timer = null;
      this.refresh();
      if (this.#core.retries.length > 0) this.#dispatch({ type: 'RETRY_DUE' });
    });
    this.#timer = { handle, intervalMs };
  }

  /** Responds to a peer. A promise is stored before the response is sent, and a stopped node gives none. */
  respond(request: BootstrapRequest, done: Done<BootstrapResponse>): void {
    this.#reported(request.report);
    const id = ++this.#lastRequestId;
    const respond = (response: BootstrapResponse | null): void => {
      this.#responders.delete(id);
      const value = response ?? { report: reportTo(this.#core.data, request.report), isPromised: false };
      done({ ok: true, value });
    };
    if (!this.#isRunning) return respond(null);
    this.#responders.set(id, respond);
    this.#dispatch({ type: 'REQUEST_RECEIVED', id, ...request });
  }

  /** Every known member has said whether it has seen the cluster used. */
  membersPolled(census: Census): void {
    this.#dispatch({ type: 'MEMBERS_POLLED', ...census });
  }

  /** Another member has decided to start over. @param own what this node would respond to a poll now. */
  startOverAnnounced(own: MemberUsage): void {
    this.#dispatch({ type: 'START_OVER_ANNOUNCED', own });
  }

  /** An operator has declared that the node will not return. */
  forget(peer: string): void {
    this.#dispatch({ type: 'PEER_FORGOTTEN', peer });
  }

  /** Stores the addresses at which this node looks for the other voters after a restart. */
  rememberAddresses(addresses: BootstrapState['addresses']): void {
    if (isChange(this.#core.data.stored, { addresses }))
      this.#dispatch({ type: 'ADDRESSES_CHANGED', addresses });
  }

  /** Asks a peer for its report, and acts on it. Completes with null if the peer does not respond. */
  probe(peer: string, done: (report: LogReport | null) => void): void {
    this.#request(peer, { report: reportOf(this.#core.data) }, ({ response }) => {
      if (response !== null) this.#reported(response.report);
      done(response?.report ?? null);
    });
  }

  #reported(report: LogReport): void {
    this.refresh();
    this.#dispatch({ type: 'REPORT_RECEIVED', report });
  }

  /** A timer of the machine. The survey that precedes it may cancel it. */
  #setTimer(delayMs: number, fire: () => void): TimerHandle {
    let isCancelled = false;
    const handle = this.#ports.clock.setTimer(delayMs, () => {
      this.refreshIfStale();
      if (!isCancelled) fire();
    });
    return {
      cancel: () => {
        isCancelled = true;
        handle.cancel();
      },
    };
  }

  #dispatch(input: BootstrapInput): void {
    const { tracer } = this.#ports;
    this.refreshIfStale();
    this.#driver.dispatch(input);
    if (this.#isExecuting) return;
    for (const { next, cause } of this.#observations.splice(0)) {
      const observe = (): void => {
        this.refresh();
        for (const one of next) this.#dispatch(one);
      };
      if (tracer === undefined) observe();
      else tracer.within(cause, observe);
    }
  }

  #execute(effect: BootstrapEffect): void {
    const ports = this.#ports;
    switch (effect.type) {
      case 'observe':
        return void this.#observations.push({ next: effect.next, cause: ports.tracer?.cause ?? null });
      case 'announce':
        return ports.announce(effect.claim);
      case 'poll':
        return this.#request(effect.peer, { report: effect.report }, (result) =>
          this.#dispatch({ type: 'POLL_RETURNED', ...result }),
        );
      case 'propose':
        for (const peer of effect.request.participants ?? [])
          this.#request(peer, effect.request, (result) =>
            this.#dispatch({ type: 'PROPOSAL_RETURNED', id: effect.id, ...result }),
          );
        return;
      case 'scheduleTally':
        return void this.#tallies.setTimer(0, () => this.#dispatch({ type: 'TALLY_DUE', id: effect.id }));
      case 'respond':
        return this.#responders.get(effect.id)?.(effect.response);
      case 'store':
        return ports.store(effect.state, ({ ok }) => this.#dispatch({ type: 'STORED', id: effect.id, ok }));
      case 'replaceLog':
        return ports.replaceLog(effect.as, effect.term, () => this.#dispatch({ type: 'LOG_REPLACED' }));
      case 'announceStartOver':
        return ports.announceStartOver();
      case 'becomeNonMember':
        return ports.becomeNonMember();
    }
  }

  #request(peer: string, request: BootstrapRequest, done: (result: RequestResult) => void): void {
    this.#ports.request(peer, request, (outcome) => {
      if (!outcome.ok) return done({ peer, status: 'failed', response: null });
      done({ peer, status: outcome.value === null ? 'outdated' : 'responded', response: outcome.value });
    });
  }

  #observe(): Observation {
    const ports = this.#ports;
    return {
      log: ports.log(),
      peers: ports.peers(),
      hasJoined: ports.hasJoined(),
      hasAskedSeeds: ports.hasAskedSeeds(),
      isAlone: ports.isAlone(),
      isJoining: ports.isJoining(),
    };
  }
}
