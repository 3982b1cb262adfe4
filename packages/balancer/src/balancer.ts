/**
 * The public balancer: the core behind a driver, routes as handles, events to listeners, numbers to metrics.
 *
 * A pick and its outcome must cost no more than about a microsecond, so they call the core directly. With a tracer, or when a timer or a
 * change of an endpoint's mode is involved, they go through the driver as inputs, with the same result.
 */
import { calls } from './arguments.ts';
import { AffinityTable } from './affinity.ts';
import type { HotKey } from './busy-keys.ts';
import {
  argumentError,
  type Clock,
  type ClusterError,
  describeError,
  Driver,
  EventHub,
  type EventsOverflow,
  type Logger,
  silentLogger,
  type Tracer,
} from '@cluster/core';
import { type BalancerConfig, parseBalancerConfig, type StrategyName, strategyNames } from './config.ts';
import type { BalancerConfigInput } from './generated/options.ts';
import { BalancerCore } from './core/balancer-core.ts';
import type { Endpoint, EndpointInput, EndpointMode, LoadReport } from './core/endpoint.ts';
import type { Explanation } from './core/explanation.ts';
import type { RouteReason } from './core/explanation.ts';
import type { BalancerEffect, BalancerInput, EndpointChange, Restrictions } from './core/messages.ts';
import { placeIn, routeId, usesIn } from './core/open-routes.ts';
import type { PickRequest } from './core/pickers.ts';
import { type Demand, DemandMeter } from './demand.ts';
import { balancerBroken, endpointInvalid, tooManyEndpoints } from './errors.ts';
import { type Ask, hedge, Hedging } from './hedging.ts';
import { HotKeys } from './hot-keys.ts';
import { type HotKeyRelief, type HotspotEvent, Hotspots } from './hotspots.ts';
import { BalancerMetrics, type TotalName, totalNames } from './metrics.ts';
import type { BalancerPorts } from './ports.ts';
import { type Close, type Outcome, Route } from './route.ts';

/** What the balancer does about endpoints, hot keys and sessions. */
export type BalancerEvent =
  | EndpointChange
  | HotspotEvent
  /** A measure for a hot key. Each is reported once for as long as the key is hot. */
  | { readonly type: 'HotKeyRelieved'; readonly key: string; readonly by: HotKeyRelief }
  /** A session continues at another node: its own is gone, or out of use. */
  | {
      readonly type: 'SessionMoved';
      readonly nodeId: string;
      readonly sessionId: string;
      readonly to: string;
    };

/** An endpoint as the router sees it now. */
export interface EndpointStatus {
  readonly nodeId: string;
  readonly state: EndpointMode;
  readonly weight: number;
  /** Own routes not reported yet. */
  readonly inFlight: number;
  /** Averaged; null where nothing is known. */
  readonly latencyMs: number | null;
  readonly queueDepth: number | null;
  readonly utilization: number | null;
  readonly errorStreak: number;
  readonly ejections: number;
}

const numberOrNull = (value: number): number | null => (Number.isNaN(value) ? null : value);

const statusOf = ({ nodeId, mode, weight, inFlight, ...endpoint }: Readonly<Endpoint>): EndpointStatus => ({
  nodeId,
  state: mode,
  weight,
  inFlight,
  latencyMs: numberOrNull(Math.exp(endpoint.logLatency.value)),
  queueDepth: numberOrNull(endpoint.queue.value),
  utilization: numberOrNull(endpoint.utilization.value),
  errorStreak: endpoint.errorStreak,
  ejections: endpoint.ejections,
});

const noRequest: PickRequest = {};

function checkNames(name: string, value: readonly string[] | undefined): void {
  if (value !== undefined && !Array.isArray(value))
    throw argumentError('BALANCER_ARGUMENT_INVALID', `pick({${name}}) must be a list of node ids`, value);
}

function checkText(name: string, value: string | undefined): void {
  if (value !== undefined && typeof value !== 'string')
    throw argumentError('BALANCER_ARGUMENT_INVALID', `pick({${name}}) must be a text`, value);
}

/** Without what is absent, and with lists of its own: a recorded input must not change with those of the caller. */
function recorded(restrictions: Restrictions): Restrictions {
  const input: Record<string, unknown> = {};
  for (const name in restrictions) {
    const value = restrictions[name as keyof Restrictions];
    if (value !== undefined) input[name] = Array.isArray(value) ? [...value] : value;
  }
  return input;
}

/** The nodes that the caller prefers and that hold the data; if there are none, all that the caller prefers. */
function preferredOf(
  byCaller: readonly string[] | undefined,
  holders: readonly string[] | undefined,
): readonly string[] | undefined {
  if (byCaller === undefined || holders === undefined) return byCaller ?? holders;
  const both = holders.filter((nodeId) => byCaller.includes(nodeId));
  return both.length === 0 ? byCaller : both;
}

/** Decides about second requests, for tools that send requests without promises. */
export let hedgingOf: (balancer: Balancer) => Hedging;

/** Chooses a node for each query, and learns from how queries went. */
export class Balancer {
  static {
    hedgingOf = (balancer) => balancer.#hedging;
  }

  readonly config: BalancerConfig;
  readonly #core: BalancerCore;
  readonly #driver: Driver<BalancerInput, BalancerEffect>;
  readonly #clock: Clock;
  readonly #metrics: BalancerMetrics | null;
  readonly #logger: Logger;
  readonly #tracer: Tracer | undefined;
  readonly #events: EventHub<BalancerEvent, EventsOverflow>;
  readonly #unpublished: BalancerEvent[] = [];
  /** Filled anew by every pick that goes to the core directly. */
  readonly #restrictions: { -readonly [K in keyof Restrictions]: Restrictions[K] } = {};
  readonly #affinity: AffinityTable;
  readonly #hotspots: Hotspots;
  readonly #hotKeys: HotKeys;
  readonly #served = new DemandMeter();
  readonly #hedging: Hedging;
  readonly #totals = Object.fromEntries(totalNames.map((name) => [name, 0])) as Record<TotalName, number>;
  #queriesRouted = 0;
  #routed: Route | null = null;
  #explanation: Explanation | null = null;
  /** Nodes that hold the data of the query being routed, where they are known. */
  #holders: readonly string[] | undefined;
  #lastMs = -Infinity;
  #isStopped = false;
  #bug: ClusterError | null = null;

  /** @throws ClusterError `BALANCER_CONFIG_INVALID` */
  constructor(config: BalancerConfigInput, ports: BalancerPorts) {
    this.config = parseBalancerConfig(config);
    calls.check('Balancer', { clock: ports?.clock, seed: ports?.seed });
    this.#core = new BalancerCore(this.config, ports.seed);
    this.#clock = ports.clock;
    this.#affinity = new AffinityTable(this.config.affinity.idleMs, this.config.affinity.sessionsMax);
    this.#hotspots = new Hotspots(this.config.hotspots);
    this.#hedging = new Hedging(this.config.hedging, {
      hangsOften: (nodeId) => this.#core.hangsOften(nodeId, this.#nowMs()),
      observe: (nodeId, tookMs, isLate) => {
        if (this.#isDirect()) this.#core.observeLateness(nodeId, tookMs, isLate, this.#nowMs());
        else if (this.#bug === null) this.#dispatch({ type: 'LATENESS', nodeId, tookMs, isLate });
      },
    });
    this.#metrics = ports.metrics ? new BalancerMetrics(ports.metrics, this.config.endpointsMax) : null;
    this.#logger = ports.logger ?? silentLogger;
    this.#events = new EventHub({
      logger: this.#logger,
      onOverflow: (dropped) => ({ type: 'Overflow', dropped }),
    });
    this.#hotKeys = new HotKeys(this.config.hotspots, {
      hotspots: this.#hotspots,
      replicas: ports.replicas,
      logger: this.#logger,
      onRelief: (key, by) => this.#relieved(key, by),
      onBadReplicas: () => this.#metrics?.ignored('replicas'),
    });
    this.#tracer = ports.tracer;
    this.#driver = new Driver({
      node: this.config.nodeId ?? 'local',
      name: 'balancer',
      core: this.#core,
      clock: this.#publishingClock(ports.clock),
      execute: (effect) => this.#execute(effect),
      onBug: (error) => {
        this.#bug = balancerBroken(error);
        this.#logger.log('error', this.#bug.line, { cause: describeError(error) });
      },
      tracer: ports.tracer,
      view: (changed) => this.#core.view(changed),
    });
  }

  /**
   * Sets the endpoints. Endpoints that stay keep their record. The open routes of removed endpoints end.
   * @throws ClusterError `BALANCER_ENDPOINT_INVALID`, `BALANCER_TOO_MANY_ENDPOINTS`
   */
  setEndpoints(endpoints: readonly EndpointInput[]): void {
    calls.check('setEndpoints', { endpoints });
    if (endpoints.length > this.config.endpointsMax)
      throw tooManyEndpoints(endpoints.length, this.config.endpointsMax);
    const seen = new Set<string>();
    for (const { nodeId, weight = 1 } of endpoints) {
      if (typeof nodeId !== 'string' || nodeId === '') throw endpointInvalid(nodeId, 'it has no name');
      if (seen.has(nodeId)) throw endpointInvalid(nodeId, 'it is listed twice');
      if (!(weight > 0 && Number.isFinite(weight)))
        throw endpointInvalid(nodeId, `its weight ${weight} is not above 0`);
      seen.add(nodeId);
    }
    const changes = this.#hotspots.setNodes(endpoints.map(({ nodeId }) => nodeId));
    this.#dispatch({ type: 'SET_ENDPOINTS', endpoints: endpoints.map((endpoint) => ({ ...endpoint })) });
    this.#hotspotsChanged(changes);
  }

  /** The bug that has stopped the balancer; null while it works. */
  get failure(): ClusterError | null {
    return this.#bug;
  }

  get strategy(): StrategyName {
    return this.#core.strategy;
  }

  /** @throws ClusterError `BALANCER_ARGUMENT_INVALID` */
  setStrategy(strategy: StrategyName): void {
    if (!strategyNames.includes(strategy)) {
      const known = strategyNames.join(', ');
      throw argumentError('BALANCER_ARGUMENT_INVALID', `setStrategy(name) must be one of ${known}`, strategy);
    }
    this.#dispatch({ type: 'SET_STRATEGY', strategy });
  }

  /** Takes the load of a node from another source than its answers, such as gossip. Ignored for an unknown node. */
  report(nodeId: string, load: LoadReport): void {
    calls.check('report', { nodeId, load });
    this.#dispatch({ type: 'REPORT', nodeId, load: { ...load } });
  }

  /**
   * Chooses an endpoint; null when there is none. Report how it went with `route.done(…)`, or close the route by `using`.
   * @throws ClusterError `BALANCER_ARGUMENT_INVALID`, `BALANCER_KEY_OVERLOADED` where `hotspots.keyQueriesMax` says so, or
   * `BALANCER_BROKEN` after a bug in the balancer.
   */
  pick(request: PickRequest = noRequest): Route | null {
    const nowMs = this.#restrict(request);
    const { candidates, exclude, sessionId } = request;
    const { pinned, replicas } = this.#restrictions;
    const route = this.#route(nowMs);
    if (route === null) {
      this.#add('routing_failures');
      return null;
    }
    this.#queriesRouted++;
    this.#hotspots.countNode(route.nodeId);
    if (sessionId === undefined || route.nodeId === pinned) return route;
    // A single query that may not go to the session's node, e.g. a retry, does not move the session.
    const isException =
      pinned !== undefined &&
      (exclude?.includes(pinned) === true ||
        candidates?.includes(pinned) === false ||
        replicas?.includes(pinned) === false);
    if (!isException) this.#assign(sessionId, pinned, route.nodeId, nowMs);
    return route;
  }

  /** What `pick` would choose now, and why. Null: there is no endpoint. */
  explain(request: PickRequest = noRequest): Explanation | null {
    this.#restrict(request);
    this.#explanation = null;
    this.#dispatch({ type: 'EXPLAIN', ...recorded(this.#restrictions) });
    return this.#explanation;
  }

  /** Counts a query that this process has answered, whichever router sent it. */
  countServed(key?: string): void {
    this.#served.count(key, this.#nowMs());
  }

  /** The queries that this process answers. Send it to the other routers, for `reportDemand`. */
  demand(): Demand {
    return this.#served.read(this.#nowMs());
  }

  /** Takes the `demand()` of a node: its queries from all routers. It finds hot spots and hot keys. The strategies do not use it. */
  reportDemand(nodeId: string, demand: Demand): void {
    if (!this.#hotspots.reported(nodeId, demand, this.#nowMs())) this.#metrics?.ignored('report');
  }

  /** The keys asked for most in the last seconds, the hottest first; only queries with a key count. */
  hotKeys(count = 10): readonly HotKey[] {
    return this.#hotspots.keys(count);
  }

  isHotKey(key: string): boolean {
    return this.#hotspots.hotKey(key) !== undefined;
  }

  /**
   * Asks a question about a key by `ask`. While the key is hot, equal questions that arrive together are asked once, and all callers
   * get the answer.
   */
  coalesce<T>(key: string, question: string, ask: () => Promise<T>): Promise<T> {
    return this.#hotKeys.coalesce(key, question, ask);
  }

  /**
   * Asks a node by `ask`. When the answer is late, it asks another by what `askAnother` returns (null: there is none). The first answer
   * counts, and the signal of the other request aborts. Use it for requests that may run twice, such as reads.
   * @param nodeId the node that `ask` asks. If its answers are often late, another node is asked sooner.
   * @param statement as for `pick`. A heavy one does not count against its node.
   */
  hedge<T>(ask: Ask<T>, askAnother: () => Ask<T> | null, nodeId?: string, statement?: string): Promise<T> {
    const isHeavy = statement !== undefined && this.#core.isHeavy(statement);
    const another = (): Ask<T> | null => {
      const asked = askAnother();
      if (asked !== null) this.#add('hedged_requests');
      return asked;
    };
    return hedge(this.#hedging, this.#clock, ask, another, isHeavy ? undefined : nodeId);
  }

  /** All totals since the start, by the names of the metrics. */
  totals(): Readonly<Record<TotalName | 'queries_routed', number>> {
    return { queries_routed: this.#queriesRouted, ...this.#totals };
  }

  /**
   * Takes the quality of the path to each node, from 0 to 1; null: unknown. `adaptive` sends fewer queries over bad paths.
   */
  setPaths(qualities: Iterable<readonly [nodeId: string, quality: number | null]>): void {
    const checked = Array.from(qualities, ([nodeId, quality]) => {
      const isKnown = quality !== null && quality >= 0 && quality <= 1;
      return [nodeId, isKnown ? quality : null] as const;
    });
    this.#dispatch({ type: 'SET_PATHS', qualities: checked });
  }

  /** Sends no new queries to the node, until `resume`. Those under way finish. */
  drain(nodeId: string): void {
    calls.check('drain', { nodeId });
    this.#dispatch({ type: 'DRAIN', nodeId });
  }

  /** Ends a drain: the node is in use again once one query has succeeded there. */
  resume(nodeId: string): void {
    calls.check('resume', { nodeId });
    this.#dispatch({ type: 'RESUME', nodeId });
  }

  endpoints(): readonly EndpointStatus[] {
    return Array.from(this.#core.endpoints(), statusOf);
  }

  /** From now on: what the balancer does about its endpoints and hot keys. A reader that is more than 1,024 events behind gets one `Overflow` instead of those it missed. */
  events(
    options: { readonly signal?: AbortSignal | undefined } = {},
  ): AsyncIterableIterator<BalancerEvent | EventsOverflow> {
    return this.#events.subscribe(options);
  }

  /** Calls the listener with each event from now on, after the step that made it. @returns a function that ends it. */
  onEvent(listener: (event: BalancerEvent) => void): () => void {
    return this.#events.listen(listener);
  }

  /** Cancels the timers; every later pick gives null. Idempotent. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#driver.stop();
    this.#events.close();
  }

  [Symbol.dispose](): void {
    void this.stop();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  /** Whether the core may be called without the driver. */
  #isDirect(): boolean {
    return this.#tracer === undefined && !this.#isStopped && this.#bug === null;
  }

  /** The core must never see time go back, even where the port's clock does. */
  #nowMs(): number {
    const nowMs = this.#clock.nowMs();
    if (!(nowMs > this.#lastMs)) return this.#lastMs;
    this.#lastMs = nowMs;
    // Return the local value: reading the field would allocate another number object.
    return nowMs;
  }

  /** Writes to `#restrictions` what the request, the hot keys and the sessions leave to choose from. @returns the time. */
  #restrict(request: PickRequest): number {
    const { key, candidates, exclude, sessionId, statement } = request;
    checkNames('candidates', candidates);
    checkNames('exclude', exclude);
    checkNames('preferred', request.preferred);
    checkText('sessionId', sessionId);
    checkText('statement', statement);
    const nowMs = this.#nowMs();
    const changes = this.#hotspots.advance(nowMs);
    if (changes.length > 0) this.#hotspotsChanged(changes);
    const holders = key === undefined ? undefined : this.#hotKeys.replicasFor(key);
    this.#holders = holders;
    const replicas = request.prefersReplicas === true ? undefined : holders;
    const pinned = sessionId === undefined ? undefined : this.#affinity.nodeOf(sessionId, nowMs);
    const restrictions = this.#restrictions;
    restrictions.candidates = candidates;
    restrictions.exclude = exclude;
    restrictions.replicas = replicas;
    restrictions.preferred = replicas === undefined ? preferredOf(request.preferred, holders) : undefined;
    restrictions.pinned = pinned;
    restrictions.isStrict = pinned === undefined ? undefined : this.config.affinity.strict;
    restrictions.newSession = pinned === undefined ? sessionId : undefined;
    restrictions.statement = statement;
    return nowMs;
  }

  /** Calls the core directly where possible, else through the driver. */
  #route(nowMs: number): Route | null {
    const core = this.#core;
    const restrictions = this.#restrictions;
    if (!this.#isDirect() || !core.routesFreely)
      return this.#dispatch({ type: 'PICK', ...recorded(restrictions) });
    const route = core.pick(restrictions, nowMs);
    if (route === -1) {
      this.#metrics?.notRouted();
      return null;
    }
    return this.#opened(route, core.usesOf(route), core.reason, this.#close);
  }

  #opened(route: number, uses: number, reason: RouteReason, close: Close): Route {
    const core = this.#core;
    const place = core.placeOf(route, uses);
    const nodeId = core.nameAt(place);
    this.#metrics?.routed(core.strategy, reason, nodeId, core.inFlightAt(place));
    const isFar = core.tierAt(place) === 2;
    if (isFar) this.#add('cross_dc_queries');
    if (this.#holders === undefined ? !isFar : this.#holders.includes(nodeId)) this.#add('locality_hits');
    return new Route(nodeId, reason, close, route, uses);
  }

  #add(name: TotalName): void {
    this.#totals[name]++;
    this.#metrics?.add(name);
  }

  #relieved(key: string, by: HotKeyRelief): void {
    this.#add('rebalance_operations');
    this.#unpublished.push({ type: 'HotKeyRelieved', key, by });
    this.#publish();
  }

  #hotspotsChanged(events: readonly HotspotEvent[]): void {
    for (const event of events) if (event.type === 'HotspotDetected') this.#add('hotspots_detected');
    this.#unpublished.push(...events);
    this.#publish();
  }

  #assign(sessionId: string, from: string | undefined, to: string, nowMs: number): void {
    if (!this.#affinity.assign(sessionId, to, nowMs)) this.#metrics?.ignored('session');
    if (from === undefined) return;
    this.#add('rebalance_operations');
    this.#unpublished.push({ type: 'SessionMoved', nodeId: from, sessionId, to });
    this.#publish();
  }

  /** @returns the route that the input has opened, if any. */
  #dispatch(input: BalancerInput): Route | null {
    if (this.#bug !== null) throw this.#bug;
    this.#routed = null;
    this.#driver.dispatch(input);
    // Read before the events are published, because a listener may pick, too.
    const routed = this.#routed;
    this.#publish();
    // This step may have found the bug.
    const bug = this.#bug as ClusterError | null;
    if (bug !== null) throw bug;
    return routed;
  }

  #execute(effect: BalancerEffect): void {
    if (effect.type === 'routed') {
      const { route, reason } = effect;
      const tracer = this.#tracer;
      const cause = tracer?.cause ?? null;
      // In the trace, the outcome is a consequence of the pick, however much later it comes.
      const close =
        tracer === undefined
          ? this.#close
          : (outcome: Outcome, at: number, uses: number) =>
              tracer.within(cause, () => this.#close(outcome, at, uses));
      this.#routed = this.#opened(placeIn(route), usesIn(route), reason, close);
      return;
    }
    if (effect.type === 'explained') {
      this.#explanation = effect.explanation;
      return;
    }
    this.#metrics?.count(effect);
    if (effect.type === 'notify') this.#unpublished.push(effect.event);
  }

  /** Shared by all routes. */
  readonly #close: Close = (outcome, route, uses) => {
    if (this.#bug !== null) return;
    const { latencyMs } = outcome;
    // Parsed from an answer, an absent report may be null.
    const load = outcome.load ?? undefined;
    // Every value but true and false means that the outcome is unknown.
    const ok = outcome.ok === true || (outcome.ok === false ? false : null);
    const core = this.#core;
    const place = this.#isDirect() && ok === true ? core.placeOf(route, uses) : -1;
    if (place !== -1 && core.isOrdinary(route, place)) {
      const isUsable = core.succeed(route, place, latencyMs, load, this.#nowMs());
      this.#metrics?.setInFlight(core.nameAt(place), core.inFlightAt(place));
      if (!isUsable) this.#metrics?.ignored('report');
      return;
    }
    this.#dispatch({
      type: 'OUTCOME',
      route: routeId(route, uses),
      ok,
      ...(latencyMs === undefined ? {} : { latencyMs }),
      ...(load === undefined ? {} : { load: { ...load } }),
    });
  };

  /** Listeners are called between steps, so that they may pick, and so that what they throw is not the core's fault. */
  #publish(): void {
    for (let event = this.#unpublished.shift(); event !== undefined; event = this.#unpublished.shift()) {
      this.#events.publish(event);
    }
  }

  #publishingClock(clock: Clock): Clock {
    return {
      nowMs: () => clock.nowMs(),
      setTimer: (delayMs, fire) =>
        clock.setTimer(delayMs, () => {
          fire();
          this.#publish();
        }),
    };
  }
}
