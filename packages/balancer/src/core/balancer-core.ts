/**
 * The balancer without I/O. Picks and outcomes are data plane: arithmetic on columns. A state machine gets an outcome only when that
 * may change an endpoint's mode: the fifth consecutive error, or the end of a probe.
 */
import {
  type ActionOf,
  MachineTable,
  packPlain,
  Prng,
  type ProtocolCore,
  type Sink,
  Stepper,
  type TimerInput,
  unpackPlain,
} from '@cluster/core';
import {
  emptyView,
  hashText,
  type MachineStep,
  OwnValues,
  type TraceView,
  unreachable,
} from '@cluster/core/support';
import type { BalancerConfig, StrategyName } from '../config.ts';
import type { EndpointInput, EndpointMode, EndpointStatus, LoadReport } from './endpoint.ts';
import { type EjectionCause, type EndpointEvent, endpointMachine } from './endpoint.machine.ts';
import { drainingMode, EndpointTable, healthyMode, isDrained, probingMode } from './endpoint-table.ts';
import { canSpare, nextEjection, remainingPool } from './ejection.ts';
import { ErrorAttribution } from './error-attribution.ts';
import { type Explanation, explanationLine } from './explanation.ts';
import type { RouteReason } from './explanation.ts';
import { Failover } from './failover.ts';
import { type Arm, Learning, type LearningCheckpoint, learnedArm, untraced } from './learning.ts';
import type { BalancerEffect, BalancerInput, Restrictions } from './messages.ts';
import { hangingShare, isLatency, observeLateness, observeLatency, observeLoad } from './observations.ts';
import { takeOutliers } from './outliers.ts';
import { OpenRoutes, slotIn, routeId, usesIn } from './open-routes.ts';
import { PickReasons } from './pick-reason.ts';
import { ProbeDeferral } from './probe-deferral.ts';
import { homeOf } from './rendezvous.ts';
import { StatementCosts } from './statement-costs.ts';
import { takeSubset } from './subset.ts';
import { choose, lowest, SlotList, type PickView, rate } from './strategy.ts';
import { adaptive, derive } from './strategies/adaptive.ts';
import { panicStrategy, strategies } from './strategies/index.ts';

type Out = Sink<BalancerEffect>;
type Input<T extends BalancerInput['type']> = Extract<BalancerInput, { type: T }>;

/** Paths of this quality, from 0 to 1, cost nothing extra. */
const goodPath = 0.8;
/**
 * Factor on the latency of a cancelled request. Its response would have taken longer, by an unknown time; without the factor, a node
 * that hangs would look too good.
 */
const cancelledLatencyFactor = 3;
const stepper = new Stepper(endpointMachine);
/** The strategy has to choose. */
const undecided = -2;
const comparisonTimer = 'endpoints/comparison';
const expiryTimer = 'routes/expiry';
const streamTimer = 'routes/stream/';
/** A probe that has streamed for this long has succeeded. Otherwise one WebSocket could keep its endpoint out for hours. */
const streamProbeMs = 1000;

/** The pure core of the balancer: endpoints, their records and the choice among them. */
export class BalancerCore implements ProtocolCore<BalancerInput, BalancerEffect> {
  readonly #config: BalancerConfig;
  readonly #prng: Prng;
  readonly #machines: MachineTable<typeof endpointMachine, BalancerEffect>;
  readonly #table = new EndpointTable();
  readonly #failover: Failover;
  readonly #attribution: ErrorAttribution;
  readonly #deferral: ProbeDeferral;
  readonly #routes = new OpenRoutes();
  readonly #costs = new StatementCosts();
  readonly #learning = new Learning();
  readonly #view: { -readonly [K in keyof PickView]: PickView[K] };
  #strategy: StrategyName;
  #picks = 0;
  #turns = 0;
  #expiryArmed = false;
  #comparisonArmed = false;
  /** Healthy endpoints that this router uses, the number of further healthy ones, and the number that wait for a probe. */
  readonly #healthy = new SlotList();
  #spare = 0;
  #probing = 0;
  /** Number of endpoints that are marked as failing. They are not in `#healthy`. */
  #failing = 0;
  /** Number of endpoints that this router uses when there are more. */
  #subsetSize: number;
  // Refilled by every pick with restrictions.
  readonly #usable = new SlotList();
  readonly #unhealthy = new SlotList();
  readonly #failingCandidates = new SlotList();
  /** The endpoint whose error the last pick retries; -1 for a first attempt. */
  #retried = -1;
  /** The endpoint in whose test the last pick takes part; -1 for none. */
  #tested = -1;
  /** Whether the last pick serves its session elsewhere only for now. */
  #isDetour = false;
  /** The endpoints among which the strategy chooses. */
  #among = this.#healthy;
  /** Why the last endpoint was chosen. */
  #reason: RouteReason = 'strategy';
  /** The statement of the last pick, 0 = none, its arm of the A/B test, and its predicted latency. */
  #statement = 0;
  #arm: Arm = 0;
  #expectedMs = 0;
  /** Slots of the endpoints whose statistics have changed since the last view; null while there is no observer. */
  #changed: Set<number> | null = null;
  /** The last pick that was chosen by costs, as the view shows it. */
  #picked: string | null = null;
  readonly #shown = new OwnValues();
  readonly #reasons = new PickReasons(this.#table, (nodeId) => this.#stateOf(nodeId));

  constructor(config: BalancerConfig, seed: number) {
    this.#config = config;
    this.#failover = new Failover(this.#table, config.ejection);
    this.#deferral = new ProbeDeferral(this.#table, config.ejection);
    this.#strategy = config.strategy;
    this.#subsetSize = config.subsetSize;
    this.#prng = Prng.fromSeed(seed, 'balancer');
    this.#attribution = new ErrorAttribution(this.#table, config.ejection, this.#prng);
    this.#view = {
      config,
      nowMs: 0,
      routers: 1,
      inFlight: 0,
      below: (bound) => this.#prng.below(bound),
      nextTurn: () => ++this.#turns,
    };
    this.#machines = new MachineTable('endpoint', stepper, (nodeId, action, nowMs, out) =>
      this.#perform(nodeId, action, nowMs, out),
    );
  }

  get strategy(): StrategyName {
    return this.#strategy;
  }

  endpoints(): EndpointStatus[] {
    return Array.from(this.#table.slots(), (slot) => this.#table.statusOf(slot));
  }

  has(nodeId: string): boolean {
    return this.#table.slotOf(nodeId) !== undefined;
  }

  /** For the trace: the strategy, the last pick by its costs, and each endpoint like `endpoint n2: healthy, 3 open, 12.5 ms`. */
  view(changed: readonly MachineStep[] | null): TraceView {
    const view = emptyView();
    const [strategy, pick] = [this.#strategy, this.#picked];
    // `adaptive` has nothing to learn until a pick names a statement.
    const own = pick === null ? { strategy, pick } : { strategy, pick, learning: this.#learning.mode };
    this.#shown.addTo(view, own, changed === null);
    const show = (nodeId: string): void => void (view[`endpoint ${nodeId}`] = this.#describe(nodeId));
    if (changed?.length !== 0)
      for (const key in this.#machines.view(changed)) show(key.slice('endpoint '.length));
    for (const slot of this.#changed ?? []) show(this.#table.nameOf(slot));
    this.#changed = new Set();
    return view;
  }

  /** The state of the endpoint's machine, or `failing`. */
  #stateOf(nodeId: string): string | undefined {
    const slot = this.#table.slotOf(nodeId);
    return slot !== undefined && this.#failover.isFailing(slot) ? 'failing' : this.#machines.state(nodeId);
  }

  #describe(nodeId: string): string | null {
    const slot = this.#table.slotOf(nodeId);
    if (slot === undefined) return null;
    const { inFlight, plainLatencyMs } = this.#table.columns;
    const averageMs = plainLatencyMs[slot] as number;
    const latency = Number.isNaN(averageMs) ? '' : `, ${averageMs.toFixed(1)} ms`;
    return `${this.#machines.state(nodeId)}, ${inFlight[slot]} open${latency}`;
  }

  handle(input: BalancerInput | TimerInput, nowMs: number, out: Out): void {
    switch (input.type) {
      case 'PICK':
        return this.#handlePick(input, nowMs, out);
      case 'EXPLAIN':
        return out.emit({ type: 'explained', explanation: this.#explain(input, nowMs) });
      case 'OUTCOME':
        return this.#handleOutcome(input, nowMs, out);
      case 'STREAMING':
        return this.#beginStream(input.route, nowMs, out);
      case 'REPORT':
        return this.#report(input, nowMs, out);
      case 'LATENESS':
        return this.observeLateness(input.nodeId, input.tookMs, input.isLate, nowMs);
      case 'SET_ENDPOINTS':
        return this.#setEndpoints(input.endpoints, nowMs, out);
      case 'SET_PATHS':
        return this.#setPaths(input.qualities);
      case 'SET_STRATEGY':
        this.#strategy = input.strategy;
        return;
      case 'DRAIN':
      case 'RESUME':
        if (this.has(input.nodeId)) this.#raise(input.nodeId, { type: input.type }, nowMs, out);
        return;
      case 'TIMER':
        if (input.timer === expiryTimer) return this.#expire(nowMs, out);
        if (input.timer === comparisonTimer) return this.#compareEndpoints(nowMs, out);
        if (input.timer.startsWith(streamTimer))
          return this.#acceptStream(Number(input.timer.slice(streamTimer.length)), nowMs, out);
        this.#machines.fire(input.timer, nowMs, out);
        return this.#refreshModes();
      default:
        return unreachable(input);
    }
  }

  // The data plane. A pick or an outcome that causes no timer and no event calls these methods directly, without inputs and effects.

  /** Whether a pick needs no timer and no early expiry: `pick` may then be called outside of `handle`. */
  get routesFreely(): boolean {
    return this.#expiryArmed && this.#comparisonArmed && this.#routes.size < this.#config.routesMax;
  }

  /** Chooses an endpoint and opens a route to it. @returns the route's slot; -1 when no endpoint may take the query. */
  pick(restrictions: Restrictions, nowMs: number): number {
    this.#statement = this.#numberOf(restrictions.statement);
    this.#arm = this.#expectedMs = 0;
    const slot = this.#choose(restrictions, nowMs);
    if (slot === -1) return -1;
    const { inFlight, probe } = this.#table.columns;
    const route = this.#routes.open(slot, nowMs, this.#statement, this.#arm, this.#expectedMs);
    inFlight[slot] = (inFlight[slot] as number) + 1;
    this.#changed?.add(slot);
    if (this.#reason === 'probe') probe[slot] = route + 1;
    if (this.#deferral.isActive) this.#deferral.commit(this.#reason === 'probe' ? slot : -1, nowMs);
    if (this.#retried !== -1) this.#failover.countRetry(this.#retried);
    if (this.#failing > 0) this.#countFailover(route, slot, nowMs);
    return route;
  }

  #countFailover(route: number, slot: number, nowMs: number): void {
    this.#failover.countPick(this.#failingCandidates, this.#reason === 'probe' ? slot : -1, nowMs);
    if (this.#tested === -1) return;
    this.#attribution.drawProbe(this.#tested);
    if (slot !== this.#tested) this.#routes.markAsDiverted(route, this.#tested);
  }

  /** How often the route's slot has been used. Slot and use count together identify a route. */
  usesOf(route: number): number {
    return this.#routes.usesOf(route);
  }

  /** Why the last pick chose its endpoint. */
  get reason(): RouteReason {
    return this.#reason;
  }

  /** Whether the last pick was a failover that must not pin its session: pins would pile up on the first endpoint to recover. */
  get isDetour(): boolean {
    return this.#isDetour;
  }

  /** The slot of the endpoint that an open route leads to; -1 when the route is closed. */
  placeOf(route: number, uses: number): number {
    return this.#routes.endpointOf(route, uses);
  }

  nameAt(slot: number): string {
    return this.#table.nameOf(slot);
  }

  /** 2 = in another datacenter. */
  tierAt(slot: number): number {
    return this.#table.columns.tier[slot] as number;
  }

  inFlightAt(slot: number): number {
    return this.#table.columns.inFlight[slot] as number;
  }

  /** When an open route was picked. */
  openedAtMs(route: number): number {
    return this.#routes.openedAtMs(route);
  }

  /** Whether a successful response on this open route only changes statistics: `succeed` may then be called outside of `handle`. */
  isOrdinary(route: number, slot: number): boolean {
    return this.#table.columns.probe[slot] !== route + 1;
  }

  /** Closes an open route that succeeded; false when its load report was unusable. */
  succeed(
    route: number,
    slot: number,
    latencyMs: number | undefined,
    load: LoadReport | undefined,
    nowMs: number,
    out: Sink<never> = untraced,
  ): boolean {
    const openedAtMs = this.#routes.openedAtMs(route);
    const tookMs = isLatency(latencyMs) ? latencyMs : nowMs - openedAtMs;
    // A cold start says nothing about what a statement costs at the endpoint, and does not make it an outlier.
    const isCold = Number.isNaN(this.#table.columns.latencyMs[slot]);
    const usualMs = this.#learn(route, slot, tookMs, nowMs, out, isCold ? undefined : load?.queueDepth);
    if (this.#failing > 0) this.#observeTestSuccess(route, slot);
    this.#close(route, slot);
    this.#countResponse(slot, isCold ? 0 : usualMs);
    const isUsable = load === undefined || observeLoad(this.#table, slot, load, nowMs, this.#config, true);
    if (this.#failover.observeSuccess(slot, nowMs)) this.#refreshModes();
    this.#failover.observeResponse(slot, tookMs, nowMs);
    this.#observeLatency(slot, tookMs, openedAtMs, nowMs);
    return isUsable;
  }

  /** Exempts an open route from expiry. Outside of `handle`, only for an ordinary route. */
  markAsStream(route: number, slot: number, nowMs: number): void {
    this.#routes.markAsStream(route);
    this.#failover.observeResponse(slot, nowMs - this.#routes.openedAtMs(route), nowMs);
  }

  #observeTestSuccess(route: number, slot: number): void {
    this.#observeDiverted(route, true);
    if (this.#failover.isTested(slot)) this.#attribution.observeSuccess(slot, !this.isOrdinary(route, slot));
  }

  #observeDiverted(route: number, ok: boolean): void {
    const from = this.#routes.divertedFrom(route);
    if (from !== -1) this.#attribution.observeDiverted(from, ok);
  }

  /** Whether the statement usually takes far longer than others. */
  isHeavy(statement: string): boolean {
    return this.#costs.isHeavy(statement);
  }

  /** Whether more of the node's recent responses were late than large requests explain. */
  hangsOften(nodeId: string, nowMs: number): boolean {
    const slot = this.#table.slotOf(nodeId);
    return slot !== undefined && hangingShare(this.#table, slot, nowMs, this.#config) > 0;
  }

  /** Counts a response of the node as late or on time. */
  observeLateness(nodeId: string, tookMs: number, isLate: boolean, nowMs: number): void {
    const slot = this.#table.slotOf(nodeId);
    if (slot === undefined) return;
    observeLateness(this.#table, slot, tookMs, isLate, nowMs, this.#config);
    this.#view.nowMs = nowMs;
    derive(this.#table, slot, this.#view);
  }

  #handlePick(input: Input<'PICK'>, nowMs: number, out: Out): void {
    if (this.#routes.size >= this.#config.routesMax) this.#expireOldest('overflow', out);
    const route = this.pick(input, nowMs);
    if (route === -1) return out.emit({ type: 'notRouted' });
    if (!this.#expiryArmed) this.#armExpiry(this.#config.routeTtlMs, out);
    if (!this.#comparisonArmed) this.#armComparison(out);
    const uses = this.#routes.usesOf(route);
    const slot = this.#routes.endpointOf(route, uses);
    const nodeId = this.#table.nameOf(slot);
    const reason = this.#reason;
    const strategy = this.#arm === learnedArm ? 'learned costs' : this.#strategy;
    out.emit({
      type: 'routed',
      route: routeId(route, uses),
      nodeId,
      strategy: this.#strategy,
      reason,
      inFlight: this.inFlightAt(slot),
      because:
        out.observer === null
          ? undefined
          : this.#reasons.of(input, {
              nodeId,
              reason,
              strategy,
              among: this.#among.count,
              isDetour: this.#isDetour,
            }),
    });
  }

  /** @returns the endpoint's slot; -1 for none. */
  #choose(restrictions: Restrictions, nowMs: number): number {
    const slot = this.#narrow(restrictions, nowMs);
    if (slot !== undecided) return slot;
    if (this.#reason === 'panic')
      return choose(panicStrategy(this.#strategy), this.#table, this.#among, this.#view);
    return this.#strategy === 'adaptive' && this.#costs.knows(this.#statement)
      ? this.#chooseByCosts(this.#among)
      : choose(strategies[this.#strategy], this.#table, this.#among, this.#view);
  }

  /** What a pick would choose now, and why. */
  #explain(restrictions: Restrictions, nowMs: number): Explanation | null {
    this.#statement = this.#numberOf(restrictions.statement);
    const decided = this.#narrow(restrictions, nowMs);
    if (decided === -1) return null;
    const name = (slot: number): string => this.#table.nameOf(slot);
    const { list, count } = this.#among;
    if (decided !== undecided || count === 1)
      return {
        nodeId: name(decided === undecided ? (list[0] as number) : decided),
        by: this.#reason,
        nodes: [],
      };
    const isPanic = this.#reason === 'panic';
    const strategy = isPanic ? panicStrategy(this.#strategy) : strategies[this.#strategy];
    const costs = rate(strategy, this.#table, this.#among, this.#view);
    // Ties go to the first: a random draw would change the next picks.
    const lowestNow = (): number => list[lowest(costs, count, { below: () => 1 })] as number;
    const usual = lowestNow();
    if (isPanic) return { nodeId: name(usual), by: 'panic', nodes: [] };
    if (this.#strategy !== 'adaptive' || !this.#costs.knows(this.#statement))
      return { nodeId: name(usual), by: this.#strategy, nodes: [] };
    this.#costs.weigh(this.#statement, this.#table, this.#among, this.#view, costs);
    const isOn = this.#learning.mode === 'active';
    return {
      nodeId: name(isOn ? lowestNow() : usual),
      by: isOn ? 'learned' : this.#strategy,
      nodes: Array.from(list.subarray(0, count), (slot, i) => ({
        nodeId: name(slot),
        ...this.#costs.termsOf(i),
      })),
    };
  }

  #numberOf(statement: string | undefined): number {
    return statement === undefined || this.#config.learning === false ? 0 : this.#costs.numberOf(statement);
  }

  /** Finds the endpoints among which the strategy chooses. @returns the endpoint's slot if there is no choice; -1 for none. */
  #narrow(restrictions: Restrictions, nowMs: number): number {
    const { candidates, replicas, preferred, exclude, newSession } = restrictions;
    const isFree =
      candidates === undefined &&
      replicas === undefined &&
      preferred === undefined &&
      exclude === undefined &&
      newSession === undefined;
    this.#reason = 'strategy';
    this.#table.preferredMark = 0;
    this.#retried = this.#tested = -1;
    this.#isDetour = false;
    this.#failingCandidates.clear();
    if (this.#deferral.isActive) this.#deferral.begin(false);
    let pinned = -1;
    if (restrictions.pinned !== undefined) {
      pinned = this.#pinnedSlot(restrictions.pinned, restrictions);
      if (restrictions.isStrict === true && this.has(restrictions.pinned)) return pinned;
      if (pinned !== -1 && !this.#failover.isFailing(pinned)) return pinned;
    }
    if (this.#spare > 0 && this.#routes.size > this.#healthy.count) {
      // More than one request is in flight per endpoint: this router needs more endpoints.
      this.#subsetSize *= 2;
      this.#refreshModes();
    }
    const session = newSession === undefined ? undefined : hashText(newSession);
    this.#among = this.#healthy;
    if (!isFree || this.#probing > 0 || this.#failing > 0 || this.#failover.allFail(this.#healthy)) {
      const decided = this.#narrowByHealth(restrictions, session, pinned, nowMs);
      if (session !== undefined && (decided !== undecided || this.#among.count > 0)) {
        const slot = decided === undecided ? homeOf(session, this.#table, this.#among) : decided;
        this.#isDetour =
          pinned === -1 ? this.#isFailover(session, restrictions.pinned, slot, nowMs) : slot !== pinned;
        return slot;
      }
      if (decided !== undecided) return decided;
      // If just the failing endpoints were skipped, the subset applies as usual.
      const areAllHealthy =
        this.#reason === 'strategy' && this.#among.count === this.#healthy.count + this.#spare;
      if (isFree && areAllHealthy && this.#failing > 0) this.#among = this.#healthy;
    }
    if (this.#among.count === 0) return -1;
    if (session !== undefined) return homeOf(session, this.#table, this.#among);
    this.#view.nowMs = nowMs;
    this.#view.inFlight = this.#routes.size;
    return undecided;
  }

  /**
   * Puts the best candidates into `#among`.
   * @param pinned the session's endpoint if that is failing, else -1.
   * @returns the endpoint's slot for a probe, or for a session that stays; else `undecided`.
   */
  #narrowByHealth(
    restrictions: Restrictions,
    session: number | undefined,
    pinned: number,
    nowMs: number,
  ): number {
    const failover = this.#failover;
    const halfOpen = this.#sortCandidates(restrictions);
    const among = (this.#among = this.#usable);
    const usesEjected = failover.allFailWithErrors(among);
    if (usesEjected) for (const slot of this.#unhealthy.slots()) among.add(slot);
    const hasFailing = usesEjected || this.#failingCandidates.count > 0;
    const failsEverywhere = hasFailing && !failover.skipFailing(among, nowMs);
    if (usesEjected || failsEverywhere) this.#reason = 'panic';
    if (failsEverywhere && !usesEjected) failover.narrowForPanic(among);
    const stays = pinned !== -1 && among.slots().includes(pinned);
    if (stays && !failover.allFail(among)) return pinned;
    if (restrictions.exclude !== undefined) this.#retried = failover.retriedBy(restrictions.exclude, nowMs);
    if (this.#retried !== -1) failover.narrowForRetry(among);
    // A retry probes only if it has nothing to lose.
    if ((halfOpen !== -1 || hasFailing) && (this.#retried === -1 || failover.allFail(among))) {
      // A session probes its own endpoint, even if it would hash to another one by now.
      const own = restrictions.pinned === undefined ? undefined : this.#table.slotOf(restrictions.pinned);
      if (restrictions.isUrgent === true && this.#strategy === 'adaptive')
        this.#deferral.begin(this.#reason !== 'panic' && failover.hasHealthy(among));
      const due = this.#deferral.isActive ? this.#undeferredHalfOpen(own, nowMs) : halfOpen;
      const probe =
        due !== -1 && (usesEjected || due === own || this.#isHome(due, session))
          ? due
          : this.#failingToProbe(session, pinned, failsEverywhere, nowMs);
      if (probe !== -1) {
        this.#reason = 'probe';
        return probe;
      }
    }
    if (stays) return pinned;
    // Only adaptive weighs the preference against the cost.
    const weighsPreference = this.#strategy === 'adaptive' && session === undefined && !usesEjected;
    if (!weighsPreference && !failsEverywhere) this.#keepPreferred(among);
    return undecided;
  }

  /** A half-open candidate that no other request has probed in time, the session's own if possible; -1 for none. */
  #undeferredHalfOpen(own: number | undefined, nowMs: number): number {
    let due = -1;
    for (const slot of this.#unhealthy.slots())
      if (this.#awaitsProbe(slot) && !this.#deferral.defers(slot, nowMs) && (due === -1 || slot === own))
        due = slot;
    return due;
  }

  /** Whether the endpoint is half-open, and the current pick could probe it. */
  #awaitsProbe(slot: number): boolean {
    const { mode, probe } = this.#table.columns;
    return mode[slot] === probingMode && probe[slot] === 0 && this.#table.isPreferred(slot);
  }

  #mayProbe(slot: number, isPanic: boolean, nowMs: number): boolean {
    return this.#failover.isProbeDue(slot, isPanic, nowMs) && !this.#deferral.defers(slot, nowMs);
  }

  /** Whether a request that may probe the endpoint does. It takes part in one test at most, and only if it can be diverted. */
  #takesProbe(slot: number): boolean {
    if (!this.#failover.isTested(slot)) return true;
    if (this.#tested !== -1 || this.#among.slots().includes(slot)) return false;
    this.#tested = slot;
    return this.#table.columns.probeInPicks[slot] === 0;
  }

  /** A failing candidate whose probe is due, and which the request could get if it were healthy; -1 for none. */
  #failingToProbe(session: number | undefined, pinned: number, isPanic: boolean, nowMs: number): number {
    if (pinned !== -1 && this.#mayProbe(pinned, isPanic, nowMs) && this.#takesProbe(pinned)) return pinned;
    const table = this.#table;
    const hasPreferred = !isPanic && this.#among.slots().some((slot) => table.isPreferred(slot));
    for (const slot of this.#failingCandidates.slots()) {
      if (hasPreferred && !table.isPreferred(slot)) continue;
      if (this.#mayProbe(slot, isPanic, nowMs) && this.#isHome(slot, session) && this.#takesProbe(slot))
        return slot;
    }
    return -1;
  }

  /** Whether a session would hash to the probed endpoint if that were healthy. No other session is used for a probe. */
  #isHome(probe: number, session: number | undefined): boolean {
    if (session === undefined || this.#failover.allFail(this.#among)) return true;
    const candidates = new SlotList();
    for (const slot of this.#among.slots()) candidates.add(slot);
    candidates.add(probe);
    this.#keepPreferred(candidates);
    return homeOf(session, this.#table, candidates) === probe;
  }

  /** Whether a session without a usable pin gets this endpoint only because others are failing, or are not back from an outage. */
  #isFailover(session: number, pinned: string | undefined, chosen: number, nowMs: number): boolean {
    if (this.#reason === 'panic' || this.#retried !== -1) return true;
    if (this.#failover.allFail(this.#among)) return true;
    if (pinned !== undefined && this.#deferral.hasDeferred(this.#table.slotOf(pinned))) return true;
    if (this.#failingCandidates.count === 0 && this.#unhealthy.count === 0) return false;
    const awaited = this.#unhealthy.slots().filter((slot) => this.#failover.keepsSessions(slot, nowMs));
    if (awaited.some((slot) => this.#table.nameOf(slot) === pinned)) return true;
    if (this.#failingCandidates.count === 0 && awaited.length === 0) return false;
    const homes = new SlotList();
    for (const slot of [...this.#among.slots(), ...this.#failingCandidates.slots(), ...awaited, chosen])
      homes.add(slot);
    this.#keepPreferred(homes);
    return homeOf(session, this.#table, homes) !== chosen;
  }

  /** Chooses by what the statement costs at each endpoint, if the A/B test assigns the request to the learned costs. */
  #chooseByCosts(among: SlotList): number {
    const { count, list } = among;
    const costs = rate(adaptive, this.#table, among, this.#view);
    const usual = lowest(costs, count, this.#view);
    this.#costs.weigh(this.#statement, this.#table, among, this.#view, costs);
    const learned = lowest(costs, count, this.#view);
    this.#arm = this.#learning.assign(costs[usual] as number, costs[learned] as number, this.#view);
    const chosen = this.#arm === learnedArm ? learned : usual;
    this.#expectedMs = this.#costs.expectedMs(chosen);
    const slot = list[chosen] as number;
    if (this.#changed !== null) {
      const nodeId = this.#table.nameOf(slot);
      const by = this.#learning.mode === 'active' ? 'learned' : 'adaptive';
      this.#picked = explanationLine({ nodeId, by, nodes: [{ nodeId, ...this.#costs.termsOf(chosen) }] });
    }
    adaptive.chosen?.(this.#table, slot, among, this.#view);
    return slot;
  }

  /** @returns how long an average statement would have taken: a node that gets heavy ones is not slow. */
  #learn(
    route: number,
    slot: number,
    tookMs: number,
    nowMs: number,
    out: Sink<never>,
    queue?: number,
  ): number {
    const statement = this.#routes.statementOf(route);
    if (statement === 0) return tookMs;
    const usualMs = this.#costs.knows(statement) ? tookMs / this.#costs.weightOf(statement) : tookMs;
    const expectedMs = this.#routes.expectedMsOf(route);
    if (expectedMs > 0) {
      const arm = this.#routes.sideOf(route) as Arm;
      this.#learning.observe(
        { arm, tookMs, expectedMs, meanMs: this.#costs.meanMsOf(statement) },
        nowMs,
        out,
      );
    }
    this.#costs.answered(statement, slot, tookMs, nowMs, queue);
    return usualMs;
  }

  /** The slot of the session's node; -1 when it may not take the query. */
  #pinnedSlot(nodeId: string, { candidates, exclude, replicas, isStrict }: Restrictions): number {
    const slot = this.#table.slotOf(nodeId);
    if (slot === undefined || exclude?.includes(nodeId) === true) return -1;
    if (candidates?.includes(nodeId) === false || replicas?.includes(nodeId) === false) return -1;
    const mode = this.#table.columns.mode[slot];
    return isStrict === true || mode === healthyMode || mode === drainingMode ? slot : -1;
  }

  /**
   * Sorts the candidates into usable and unhealthy ones.
   * @returns a candidate that waits for its probe, the session's own if possible; else -1.
   */
  #sortCandidates({ candidates, replicas, preferred, exclude, pinned }: Restrictions): number {
    this.#picks++;
    this.#usable.clear();
    this.#unhealthy.clear();
    if (preferred !== undefined) this.#markPreferred(preferred);
    const names = candidates ?? replicas;
    let probe = -1;
    if (names === undefined) {
      for (const slot of this.#table.slots()) probe = this.#consider(slot, exclude, pinned, probe);
      return probe;
    }
    for (const name of names) {
      const slot = this.#table.slotOf(name);
      if (slot === undefined || (replicas !== undefined && !replicas.includes(name))) continue;
      probe = this.#consider(slot, exclude, pinned, probe);
    }
    return probe;
  }

  #markPreferred(names: readonly string[]): void {
    this.#table.preferredMark = this.#picks;
    for (const name of names) {
      const slot = this.#table.slotOf(name);
      if (slot !== undefined) this.#table.columns.preferred[slot] = this.#picks;
    }
  }

  /** Keeps only the preferred endpoints, if there are any. */
  #keepPreferred(slots: SlotList): void {
    if (this.#table.preferredMark !== 0) slots.prefer((slot) => this.#table.isPreferred(slot));
  }

  /** @returns `probe`; or this endpoint, when it waits for its probe and is the first to, or is `pinned`. */
  #consider(
    slot: number,
    exclude: readonly string[] | undefined,
    pinned: string | undefined,
    probe: number,
  ): number {
    const { seenBy, mode } = this.#table.columns;
    if (seenBy[slot] === this.#picks) return probe;
    if (exclude !== undefined && exclude.includes(this.#table.nameOf(slot))) return probe;
    seenBy[slot] = this.#picks;
    if (mode[slot] === healthyMode) this.#usable.add(slot);
    else if (!isDrained(mode[slot])) this.#unhealthy.add(slot);
    if (this.#failing > 0 && this.#failover.isFailing(slot)) this.#failingCandidates.add(slot);
    return this.#awaitsProbe(slot) && (probe === -1 || this.#table.nameOf(slot) === pinned) ? slot : probe;
  }

  #setEndpoints(inputs: readonly EndpointInput[], nowMs: number, out: Out): void {
    const table = this.#table;
    const wanted = new Set(inputs.map(({ nodeId }) => nodeId));
    for (const slot of table.slots()) {
      const nodeId = table.nameOf(slot);
      if (wanted.has(nodeId)) continue;
      this.#machines.remove(nodeId, out);
      this.#routes.forget(slot);
      table.remove(slot);
      this.#costs.forgetNode(slot);
      out.emit({ type: 'closed', nodeId, inFlight: 0 });
    }
    const isFirst = table.size === 0;
    for (const input of inputs) {
      const known = table.slotOf(input.nodeId);
      if (known !== undefined) table.describe(known, input, this.#config);
      else {
        // Each router starts to use a new endpoint at a random time, so that they do not all load it while its caches are cold.
        const warmAtMs = nowMs + (isFirst ? 0 : this.#prng.float() * this.#config.slowStartMs);
        const slot = table.add(input, nowMs, this.#config, warmAtMs);
        table.columns.rank[slot] = this.#prng.float();
        this.#machines.add(input.nodeId, nowMs, out);
      }
    }
    table.best.atMs = -Infinity;
    this.#refreshModes();
  }

  #setPaths(qualities: Input<'SET_PATHS'>['qualities']): void {
    for (const [nodeId, quality] of qualities) {
      const slot = this.#table.slotOf(nodeId);
      if (slot === undefined) continue;
      // All good paths cost the same: their delay is part of the latency already.
      const cost = quality === null ? 1 : goodPath / Math.min(goodPath, Math.max(0.05, quality));
      this.#table.columns.pathCost[slot] = cost;
    }
    this.#table.best.atMs = -Infinity;
  }

  #handleOutcome(
    { route: id, ok, errorKind, latencyMs, load, abortedBy }: Input<'OUTCOME'>,
    nowMs: number,
    out: Out,
  ): void {
    const route = slotIn(id);
    const slot = this.#routes.endpointOf(route, usesIn(id));
    if (slot === -1) return out.emit({ type: 'ignored', what: 'outcome' });
    const nodeId = this.#table.nameOf(slot);
    const wasProbe = !this.isOrdinary(route, slot);
    const openedAtMs = this.#routes.openedAtMs(route);
    const tookMs = isLatency(latencyMs) ? latencyMs : nowMs - openedAtMs;
    // The time of a stream is not a latency.
    const wasAborted = abortedBy !== undefined && !this.#routes.isStream(route);
    // A route that was merely closed has probed nothing.
    if (wasProbe && (ok !== null || abortedBy !== undefined || latencyMs !== undefined))
      this.#deferral.reset(slot);
    let isUsable = true;
    if (ok === true) {
      // Its latency from before the ejection is out of date.
      if (wasProbe) this.#table.forgetLatency(slot);
      isUsable = this.succeed(route, slot, latencyMs, load, nowMs, out);
    } else {
      if (ok === false) this.#observeDiverted(route, false);
      this.#close(route, slot);
      if (load !== undefined) isUsable = observeLoad(this.#table, slot, load, nowMs, this.#config, true);
      const averageMs = this.#table.columns.latencyMs[slot] as number;
      const isMeasured = abortedBy === undefined ? isLatency(latencyMs) : wasAborted;
      if (ok === null && isMeasured && tookMs > averageMs) {
        // Outlier detection does not see it if the caller has ended it: one caller must not eject an endpoint.
        if (!wasAborted) this.#countResponse(slot, cancelledLatencyFactor * tookMs);
        this.#observeLatency(slot, cancelledLatencyFactor * tookMs, openedAtMs, nowMs);
      }
    }
    out.emit({ type: 'closed', nodeId, inFlight: this.inFlightAt(slot) });
    if (!isUsable) out.emit({ type: 'ignored', what: 'report' });
    if (ok === true && wasProbe) this.#raise(nodeId, { type: 'PROBE_SUCCEEDED' }, nowMs, out);
    if (ok === false) this.#fail(slot, tookMs, openedAtMs, wasProbe, errorKind, nowMs, out);
    if (
      wasAborted &&
      abortedBy === 'timeout' &&
      this.#failover.observeTimeout(slot, tookMs, openedAtMs, nowMs)
    )
      this.#skipFrozen(slot, wasProbe, nowMs, out);
  }

  #skipFrozen(slot: number, wasProbe: boolean, nowMs: number, out: Out): void {
    // A half-open endpoint would otherwise get one probe after another.
    if (wasProbe && this.#table.columns.mode[slot] !== healthyMode) return this.#failProbe(slot, nowMs, out);
    if (this.#failover.isFailing(slot) || !this.#canSpare(slot, nowMs)) return;
    this.#failover.detectOutage(slot, nowMs);
    this.#failover.mark(slot, false, nowMs);
    this.#refreshModes();
  }

  #canSpare(slot: number, nowMs: number): boolean {
    return canSpare(remainingPool(this.#table, slot, nowMs, this.#config));
  }

  #failProbe(slot: number, nowMs: number, out: Out): void {
    const next = nextEjection(this.#table, slot, nowMs, this.#config.ejection, 'probe');
    this.#raise(this.#table.nameOf(slot), { type: 'PROBE_FAILED', ...next }, nowMs, out);
  }

  /** @param kind of the error, if the endpoint has responded. */
  #fail(
    slot: number,
    tookMs: number,
    openedAtMs: number,
    wasProbe: boolean,
    kind: number | undefined,
    nowMs: number,
    out: Out,
  ): void {
    const { ejection, errorLatencyMs } = this.#config;
    const { errorStreak, errors, mode } = this.#table.columns;
    this.#countResponse(slot, tookMs);
    if (kind === undefined) errors[slot] = (errors[slot] as number) + 1;
    this.#failover.observeError(slot, nowMs);
    this.#observeLatency(slot, Math.max(tookMs, errorLatencyMs), openedAtMs, nowMs, true);
    if (wasProbe && mode[slot] !== healthyMode) {
      if (kind === undefined || !this.#attribution.isCommon(slot, kind)) this.#failProbe(slot, nowMs, out);
      else this.#raise(this.#table.nameOf(slot), { type: 'PROBE_SUCCEEDED' }, nowMs, out);
      return;
    }
    // The requests of a draining endpoint cannot be diverted without moving its sessions.
    if (kind !== undefined && mode[slot] === healthyMode) {
      this.#attribution.observeKind(slot, kind);
      if (!this.#failover.isFailing(slot)) return this.#testIfSuspect(slot, kind, nowMs);
      if (this.#failover.isTested(slot)) {
        const cause = wasProbe ? this.#attribution.observeFailedProbe(slot, kind) : null;
        if (cause !== null) this.#eject(slot, cause, nowMs, out);
        return;
      }
    }
    if ((errorStreak[slot] as number) >= ejection.consecutiveErrors) this.#eject(slot, 'errors', nowMs, out);
  }

  #testIfSuspect(slot: number, kind: number, nowMs: number): void {
    if (!this.#attribution.isSuspect(slot, kind, nowMs) || !this.#canSpare(slot, nowMs)) return;
    this.#failover.mark(slot, false, nowMs);
    this.#attribution.beginTest(slot);
    this.#refreshModes();
  }

  #eject(slot: number, cause: EjectionCause, nowMs: number, out: Out): void {
    if (cause !== 'latency') this.#attribution.reset(slot);
    const next = nextEjection(this.#table, slot, nowMs, this.#config.ejection, cause);
    const remaining = remainingPool(this.#table, slot, nowMs, this.#config);
    this.#failover.detectOutage(slot, nowMs);
    // The mark lasts only if the ejection is refused. An endpoint keeps its traffic if that would overload the others.
    if (cause !== 'latency' && canSpare(remaining)) this.#failover.mark(slot, cause === 'errorShare', nowMs);
    const othersFailToo = cause === 'errors' && this.#attribution.othersFailToo(slot);
    this.#raise(
      this.#table.nameOf(slot),
      { type: 'CONSECUTIVE_ERRORS', othersFailToo, ...next, ...remaining },
      nowMs,
      out,
    );
  }

  #countResponse(slot: number, tookMs: number): void {
    const { answers, latencySumMs } = this.#table.columns;
    answers[slot] = (answers[slot] as number) + 1;
    latencySumMs[slot] = (latencySumMs[slot] as number) + tookMs;
  }

  /** Compares the endpoints, for as long as there is traffic. */
  #compareEndpoints(nowMs: number, out: Out): void {
    this.#comparisonArmed = false;
    this.#attribution.expire();
    for (const { slot, cause } of takeOutliers(this.#table, this.#config))
      this.#eject(slot, cause, nowMs, out);
    if (this.#routes.size > 0) this.#armComparison(out);
  }

  #armComparison(out: Out): void {
    this.#comparisonArmed = true;
    out.emit({ type: 'setTimer', timer: comparisonTimer, delayMs: this.#config.ejection.intervalMs });
  }

  #observeLatency(slot: number, latencyMs: number, sentAtMs: number, nowMs: number, isError = false): void {
    observeLatency(this.#table, slot, latencyMs, sentAtMs, nowMs, this.#config, isError);
    this.#view.nowMs = nowMs;
    derive(this.#table, slot, this.#view);
  }

  #report({ nodeId, load }: Input<'REPORT'>, nowMs: number, out: Out): void {
    const slot = this.#table.slotOf(nodeId);
    if (slot === undefined || !observeLoad(this.#table, slot, load, nowMs, this.#config, false))
      return out.emit({ type: 'ignored', what: 'report' });
    // This may be the first known statistic of any endpoint.
    this.#table.best.atMs = -Infinity;
  }

  #close(route: number, slot: number): void {
    const { inFlight, probe } = this.#table.columns;
    this.#routes.close(route);
    inFlight[slot] = (inFlight[slot] as number) - 1;
    this.#changed?.add(slot);
    if (probe[slot] === route + 1) probe[slot] = 0;
  }

  #raise(nodeId: string, event: EndpointEvent, nowMs: number, out: Out): void {
    this.#machines.send(nodeId, event, nowMs, out);
    this.#refreshModes();
  }

  #refreshModes(): void {
    const healthy = this.#healthy;
    healthy.clear();
    this.#reasons.modesChanged();
    this.#probing = this.#failing = 0;
    for (const slot of this.#table.slots()) {
      const mode = this.#machines.state(this.#table.nameOf(slot)) as EndpointMode;
      this.#table.setMode(slot, mode);
      if (this.#failover.isFailing(slot)) this.#failing++;
      else if (mode === 'healthy') healthy.add(slot);
      if (mode === 'probing') this.#probing++;
      else if (!this.#failover.isFailing(slot)) this.#deferral.reset(slot);
    }
    this.#spare = Math.max(0, healthy.count - this.#subsetSize);
    if (this.#spare > 0) takeSubset(this.#table, healthy, this.#subsetSize);
    const { routers } = this.#config;
    const all = routers === 'endpoints' ? this.#table.size : routers;
    // Other routers also use only a part of the endpoints, so that fewer routers share each of them.
    const shared = this.#spare === 0 ? all : (all * healthy.count) / (healthy.count + this.#spare);
    this.#view.routers = Math.max(1, shared);
  }

  #perform(nodeId: string, action: ActionOf<typeof endpointMachine>, nowMs: number, out: Out): void {
    const { columns } = this.#table;
    const slot = this.#table.slotOf(nodeId) as number;
    switch (action.type) {
      case 'startEjection':
        columns.ejections[slot] = action.params.ejection;
        return out.emit({ type: 'notify', event: { type: 'Ejected', nodeId, ...action.params } });
      case 'reportEjectionRefused':
        return out.emit({ type: 'notify', event: { type: 'EjectionRefused', nodeId } });
      case 'awaitProbe':
        columns.probe[slot] = 0;
        return out.emit({ type: 'notify', event: { type: 'Probing', nodeId } });
      case 'returnToService':
        columns.errorStreak[slot] = 0;
        columns.healthySinceMs[slot] = nowMs;
        return out.emit({ type: 'notify', event: { type: 'Restored', nodeId } });
      case 'reportDrain':
        return out.emit({ type: 'notify', event: { type: 'Draining', nodeId } });
      default:
        return unreachable(action);
    }
  }

  #armExpiry(delayMs: number, out: Out): void {
    this.#expiryArmed = true;
    out.emit({ type: 'setTimer', timer: expiryTimer, delayMs });
  }

  #expire(nowMs: number, out: Out): void {
    this.#expiryArmed = false;
    const { subsetSize } = this.#config;
    if (this.#subsetSize > subsetSize && this.#routes.size < this.#subsetSize / 8) {
      this.#subsetSize = Math.max(subsetSize, this.#subsetSize / 2);
      this.#refreshModes();
    }
    for (let oldest = this.#routes.oldest(); oldest !== -1; oldest = this.#routes.oldest()) {
      const leftMs = this.#routes.openedAtMs(oldest) + this.#config.routeTtlMs - nowMs;
      if (leftMs > 0) return this.#armExpiry(leftMs, out);
      if (this.#routes.isStream(oldest)) this.#routes.renew(oldest, nowMs);
      else this.#expireOldest('time', out);
    }
  }

  #beginStream(id: number, nowMs: number, out: Out): void {
    const route = slotIn(id);
    const slot = this.placeOf(route, usesIn(id));
    if (slot === -1) return;
    this.markAsStream(route, slot, nowMs);
    if (!this.isOrdinary(route, slot))
      out.emit({ type: 'setTimer', timer: `${streamTimer}${id}`, delayMs: streamProbeMs });
  }

  #acceptStream(id: number, nowMs: number, out: Out): void {
    const slot = this.placeOf(slotIn(id), usesIn(id));
    if (slot === -1 || this.isOrdinary(slotIn(id), slot)) return;
    this.#table.columns.probe[slot] = 0;
    this.#failover.observeSuccess(slot, nowMs);
    this.#table.forgetLatency(slot);
    this.#raise(this.#table.nameOf(slot), { type: 'PROBE_SUCCEEDED' }, nowMs, out);
  }

  #expireOldest(cause: 'time' | 'overflow', out: Out): void {
    const route = this.#routes.oldest();
    if (route === -1) return;
    const slot = this.#routes.endpointOf(route, this.#routes.usesOf(route));
    // If it was a probe, its result is unknown, and another probe is allowed.
    this.#close(route, slot);
    const nodeId = this.#table.nameOf(slot);
    out.emit({ type: 'closed', nodeId, inFlight: this.inFlightAt(slot) });
    out.emit({ type: 'expired', nodeId, cause });
  }

  checkpoint(): Uint8Array {
    const state: CoreState = {
      strategy: this.#strategy,
      picks: this.#picks,
      turns: this.#turns,
      expiryArmed: this.#expiryArmed,
      comparisonArmed: this.#comparisonArmed,
      prng: this.#prng.state,
      subsetSize: this.#subsetSize,
      table: this.#table.checkpoint(),
      machines: this.#machines.checkpoint(),
      routes: this.#routes.checkpoint(),
      costs: this.#costs.checkpoint(),
      learning: this.#learning.checkpoint(),
    };
    return packPlain(state);
  }

  restore(bytes: Uint8Array): void {
    const state = unpackPlain(bytes) as CoreState;
    this.#strategy = state.strategy;
    this.#picks = state.picks;
    this.#turns = state.turns;
    this.#expiryArmed = state.expiryArmed;
    this.#comparisonArmed = state.comparisonArmed;
    this.#prng.restore(state.prng);
    this.#subsetSize = state.subsetSize;
    this.#table.restore(state.table);
    this.#machines.restore(state.machines);
    this.#routes.restore(state.routes);
    this.#costs.restore(state.costs);
    this.#learning.restore(state.learning);
    this.#refreshModes();
  }
}

interface CoreState {
  readonly strategy: StrategyName;
  readonly picks: number;
  readonly turns: number;
  readonly expiryArmed: boolean;
  readonly comparisonArmed: boolean;
  readonly prng: Prng['state'];
  readonly subsetSize: number;
  readonly table: ReturnType<EndpointTable['checkpoint']>;
  readonly machines: ReturnType<MachineTable<typeof endpointMachine, BalancerEffect>['checkpoint']>;
  readonly routes: ReturnType<OpenRoutes['checkpoint']>;
  readonly costs: ReturnType<StatementCosts['checkpoint']>;
  readonly learning: LearningCheckpoint;
}
