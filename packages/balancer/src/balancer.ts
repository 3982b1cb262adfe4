/**
 * The public balancer: the core behind a driver, routes as handles, events to listeners, numbers to metrics.
 *
 * A pick and its outcome must cost no more than about a microsecond, so they call the core directly. With a tracer, or when a timer or a
 * change of an endpoint's mode is involved, they go through the driver as inputs, with the same result.
 */
import { calls } from './arguments.ts';
import { AffinityTable } from './affinity.ts';
import type { HotKey } from './heavy-hitters.ts';
import {
  type Clock,
  ClusterError,
  Driver,
  type DumpTraceOptions,
  EventHub,
  type EventsOverflow,
  type Logger,
  type Recording,
  type Tracer,
} from '@cluster/core';
import {
  abortable,
  addCallerFrames,
  argumentError,
  askUser,
  describeError,
  guardedLogger,
  loggerWithoutCredentials,
  metricsWithoutCredentials,
  noRecording,
  rateLimitedLogger,
  rules,
} from '@cluster/core/support';
import { type BalancerConfig, parseBalancerConfig, type StrategyName, strategyNames } from './config.ts';
import type { BalancerConfigInput } from './generated/options.ts';
import { BalancerCore } from './core/balancer-core.ts';
import type { EndpointInput, EndpointStatus, LoadReport } from './core/endpoint.ts';
import type { Explanation } from './core/explanation.ts';
import type { RouteReason } from './core/explanation.ts';
import type { BalancerEffect, BalancerInput, EndpointChange, Restrictions } from './core/messages.ts';
import { slotIn, routeId, usesIn } from './core/open-routes.ts';
import type { PickRequest } from './pick-request.ts';
import { type Demand, DemandMeter } from './demand.ts';
import { aborted, balancerBroken, endpointInvalid, tooManyEndpoints } from './errors.ts';
import { logEvent } from './event-log.ts';
import { type Ask, hedge, type HedgeOptions, Hedging } from './hedging.ts';
import { HotKeys } from './hot-keys.ts';
import { type HotKeyRelief, type HotspotEvent, Hotspots } from './hotspots.ts';
import { BalancerMetrics, type TotalName, totalNames } from './metrics.ts';
import type { BalancerPorts } from './ports.ts';
import { errorKindOf } from './request-errors.ts';
import { type BeginStream, type Close, Route } from './route.ts';
import { type Attempt, Runner, type RunOptions } from './run.ts';

/** A change of an endpoint, a hot spot, a hot key or a session. */
export type BalancerEvent =
  | EndpointChange
  | HotspotEvent
  /** A mitigation was applied to a hot key. Each kind is reported once while the key stays hot. */
  | { readonly type: 'HotKeyRelieved'; readonly key: string; readonly by: HotKeyRelief }
  /** A session moved because its endpoint was removed or ejected. */
  | {
      readonly type: 'SessionMoved';
      readonly nodeId: string;
      readonly sessionId: string;
      readonly to: string;
    };

const noRequest: PickRequest = {};
const priorities = rules.oneOf(['Critical', 'High', 'Normal', 'Low']);

function checkNames(name: string, value: readonly string[] | undefined): void {
  if (value !== undefined && !Array.isArray(value))
    throw argumentError('BALANCER_ARGUMENT_INVALID', `pick({${name}}) must be an array of node IDs`, value);
}

function checkText(name: string, value: string | undefined): void {
  if (value !== undefined && typeof value !== 'string')
    throw argumentError('BALANCER_ARGUMENT_INVALID', `pick({${name}}) must be a string`, value);
}

function checkPriority(value: PickRequest['priority']): void {
  if (value !== undefined && !priorities.accepts(value))
    throw argumentError(
      'BALANCER_ARGUMENT_INVALID',
      `pick({priority}) must be ${priorities.expected}`,
      value,
    );
}

/** Without absent fields, and with copied lists: a recorded input must not change when the caller's lists do. */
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

/** A hedged request is optional, so a rate-limited key is not an error. */
function unlessOverloaded<T>(prepare: () => T): T | null {
  try {
    return prepare();
  } catch (error) {
    if (ClusterError.is(error) && error.code === 'BALANCER_KEY_OVERLOADED') return null;
    throw error;
  }
}

/** Decides about hedged requests, for tools that send requests without promises. */
export let hedgingOf: (balancer: Balancer) => Hedging;

/** The retry policy, which `fetch` shares with `run`. */
export let runnerOf: (balancer: Balancer) => Runner;

/** Warnings about input that cannot be used. A late outcome is not logged, because its expiry was. */
const ignoredWarnings = {
  report: 'ignoring load report with invalid values',
  session: 'session table is full (affinity.sessionsMax): new sessions are hashed, but not pinned',
} as const;

const expiryWarnings = {
  time: 'route expired without an outcome: call done(), call streaming() for a long response, or raise routeTtlMs',
  overflow: 'too many open routes (routesMax): closing the oldest',
} as const;

/** Picks an endpoint for each request, and learns from the outcomes. */
export class Balancer {
  static {
    hedgingOf = (balancer) => balancer.#hedging;
    runnerOf = (balancer) => balancer.#runner;
  }

  readonly config: BalancerConfig;
  readonly #core: BalancerCore;
  readonly #driver: Driver<BalancerInput, BalancerEffect>;
  readonly #clock: Clock;
  readonly #metrics: BalancerMetrics | null;
  /** Rate-limited, because its messages can recur with every request. */
  readonly #logger: Logger;
  readonly #logEvent: (event: BalancerEvent) => void;
  readonly #recording: Recording;
  readonly #runner: Runner;
  readonly #tracer: Tracer | undefined;
  readonly #events: EventHub<BalancerEvent, EventsOverflow>;
  readonly #unpublished: BalancerEvent[] = [];
  /** Refilled by every pick that goes to the core directly. */
  readonly #restrictions: { -readonly [K in keyof Restrictions]: Restrictions[K] } = {};
  readonly #affinity: AffinityTable;
  readonly #hotspots: Hotspots;
  readonly #hotKeys: HotKeys;
  readonly #served = new DemandMeter();
  readonly #hedging: Hedging;
  readonly #totals = Object.fromEntries(totalNames.map((name) => [name, 0])) as Record<TotalName, number>;
  #queriesRouted = 0;
  #routed: Route | null = null;
  /** Routes that serve a session away from its endpoint, without moving it. */
  readonly #detours = new WeakSet<Route>();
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
    this.#metrics = ports.metrics
      ? new BalancerMetrics(metricsWithoutCredentials(ports.metrics), this.config.endpointsMax)
      : null;
    const logger = loggerWithoutCredentials(guardedLogger(ports.logger));
    this.#logger = rateLimitedLogger(logger, ports.clock);
    this.#logEvent = (event) => logEvent(event.type === 'EjectionRefused' ? this.#logger : logger, event);
    this.#recording = ports.recording ?? noRecording;
    this.#runner = new Runner(ports.clock, (request) => this.pick(request));
    this.#events = new EventHub({
      logger,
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
      completions: { OUTCOME: ['routed', 'route'], STREAMING: ['routed', 'route'] },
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
   * Replaces the list of endpoints; a string is short for `{ nodeId }`. Endpoints that stay keep their statistics. Open routes to removed
   * endpoints are closed.
   * @throws ClusterError `BALANCER_ENDPOINT_INVALID`, `BALANCER_TOO_MANY_ENDPOINTS`
   */
  setEndpoints(list: readonly (string | EndpointInput)[]): void {
    calls.check('setEndpoints', { endpoints: list });
    const endpoints = list.map((one) => (typeof one === 'string' ? { nodeId: one } : { ...one }));
    if (endpoints.length > this.config.endpointsMax)
      throw tooManyEndpoints(endpoints.length, this.config.endpointsMax);
    const seen = new Set<string>();
    for (const { nodeId, weight = 1 } of endpoints) {
      if (typeof nodeId !== 'string' || nodeId === '')
        throw endpointInvalid(nodeId, 'its nodeId must be a non-empty string');
      if (seen.has(nodeId)) throw endpointInvalid(nodeId, 'it is listed twice');
      if (!(weight > 0 && Number.isFinite(weight)))
        throw endpointInvalid(nodeId, `its weight ${weight} is not a positive number`);
      seen.add(nodeId);
    }
    const changes = this.#hotspots.setNodes(endpoints.map(({ nodeId }) => nodeId));
    this.#dispatch({ type: 'SET_ENDPOINTS', endpoints });
    this.#metrics?.retain(seen);
    this.#hotspotsChanged(changes);
  }

  /** The internal error that stopped the balancer, or null. */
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

  /** Reports the load of an endpoint from a source other than its responses, such as gossip. Ignored for an unknown endpoint. */
  report(nodeId: string, load: LoadReport): void {
    calls.check('report', { nodeId, load });
    if (this.#core.has(nodeId)) this.#dispatch({ type: 'REPORT', nodeId, load: { ...load } });
    else this.#ignoredReport(nodeId);
  }

  /**
   * Sends one request: picks an endpoint, calls `send`, and records the latency and outcome. A request that was not sent is retried on
   * another endpoint; with `idempotent: true`, so is one that failed in any other way.
   * @returns what `send` returns.
   * @throws the error of the last attempt; ClusterError `BALANCER_NO_ENDPOINT`, `BALANCER_ABORTED` or `BALANCER_STOPPED`; or what `pick`
   * throws.
   */
  async run<T>(send: (attempt: Attempt) => T | PromiseLike<T>, options: RunOptions = {}): Promise<T> {
    calls.check('run', { send }, options);
    try {
      return await this.#runner.run(send, options);
    } catch (error) {
      throw addCallerFrames(error);
    }
  }

  /**
   * Picks an endpoint, or returns null if there is none. Report the outcome with `route.done(…)`, or close the route with `using`.
   * @throws ClusterError `BALANCER_ARGUMENT_INVALID`, `BALANCER_KEY_OVERLOADED` above `hotspots.keyQueriesMax`, or
   * `BALANCER_BROKEN` after an internal error.
   */
  pick(request: PickRequest = noRequest): Route | null {
    const nowMs = this.#restrict(request);
    const { candidates, exclude } = request;
    const { newSession: sessionId, pinned, replicas } = this.#restrictions;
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
    // A strict session stays wherever it is first served.
    const isDetour = !this.config.affinity.strict && this.#detours.has(route);
    if (!isException && !isDetour) this.#assign(sessionId, pinned, route.nodeId, nowMs);
    return route;
  }

  /** What `pick` would choose now, and why. Null: there is no endpoint. */
  explain(request: PickRequest = noRequest): Explanation | null {
    this.#restrict(request);
    this.#explanation = null;
    this.#dispatch({ type: 'EXPLAIN', ...recorded(this.#restrictions) });
    return this.#explanation;
  }

  /** The nodes that the replica map names for the key, without spare ones. Undefined: the key is unknown, or there is no map. */
  replicasOf(key: string): readonly string[] | undefined {
    return this.#hotKeys.replicasOf(key, false);
  }

  /** Counts a request that this process has served, whichever balancer sent it. */
  countServed(key?: string): void {
    this.#served.count(key === '' ? undefined : key, this.#nowMs());
  }

  /** The request rate that this process serves. Send it to the other balancers, which pass it to `reportDemand`. */
  demand(): Demand {
    return this.#served.read(this.#nowMs());
  }

  /** Reports the `demand()` of an endpoint, to detect hot spots and hot keys across all balancers. Strategies do not use it. */
  reportDemand(nodeId: string, demand: Demand): void {
    const nowMs = this.#nowMs();
    // A process that serves its requests itself picks nothing, so reports must drive the detection too.
    this.#hotspotsChanged(this.#hotspots.advance(nowMs));
    if (!this.#hotspots.reported(nodeId, demand, nowMs)) this.#ignoredReport(nodeId);
  }

  /** The most requested keys of the last few seconds, hottest first. */
  hotKeys(count = 10): readonly HotKey[] {
    return this.#hotspots.keys(count);
  }

  isHotKey(key: string): boolean {
    return this.#hotspots.hotKey(key) !== undefined;
  }

  /**
   * Request coalescing (single flight): while the key is hot, concurrent calls with the same `request` share one call of `send`.
   * @param options `signal` ends only this caller's wait, with `BALANCER_ABORTED`.
   */
  coalesce<T>(
    key: string,
    request: string,
    send: () => Promise<T>,
    options?: Pick<RunOptions, 'signal'>,
  ): Promise<T> {
    calls.check('coalesce', { send }, options);
    return abortable(options?.signal, aborted, () => this.#hotKeys.coalesce(key, request, send));
  }

  /**
   * Sends a hedged request. Calls `send`, and if the response is late, also the function that `sendToAnother` returns (null: no other
   * endpoint). The first response wins, and the other request's signal aborts. Use it only for idempotent requests.
   * @param nodeId the endpoint that `send` uses. If it is often late, its requests are hedged sooner.
   * @param statement as for `pick`. An expensive statement does not count against its endpoint.
   */
  hedge<T>(
    send: Ask<T>,
    sendToAnother: () => Ask<T> | null,
    nodeId?: string,
    statement?: string,
    options?: HedgeOptions,
  ): Promise<T> {
    calls.check('hedge', {}, options);
    const signal = options?.signal;
    const isHeavy = statement !== undefined && this.#core.isHeavy(statement);
    const another = (): Ask<T> | null => {
      const second = askUser(this.#logger, 'hedge callback', () => unlessOverloaded(sendToAnother)) ?? null;
      if (second !== null) this.#add('hedged_requests');
      return second;
    };
    return abortable(signal, aborted, () =>
      hedge(this.#hedging, this.#clock, send, another, isHeavy ? undefined : nodeId, options),
    );
  }

  /** Counters since the start, by metric name. */
  totals(): Readonly<Record<TotalName | 'queries_routed', number>> {
    return { queries_routed: this.#queriesRouted, ...this.#totals };
  }

  /**
   * Sets the quality of the network path to each endpoint, from 0 to 1, or null if unknown. `adaptive` sends fewer requests over bad paths.
   */
  setPaths(qualities: Iterable<readonly [nodeId: string, quality: number | null]>): void {
    const checked = Array.from(qualities, ([nodeId, quality]) => {
      const isKnown = quality !== null && quality >= 0 && quality <= 1;
      return [nodeId, isKnown ? quality : null] as const;
    });
    this.#dispatch({ type: 'SET_PATHS', qualities: checked });
  }

  /**
   * Sends no new requests to the endpoint until `resume`. Requests in flight and existing sessions continue. If they keep failing, the
   * endpoint is ejected until `resume`, and its sessions move.
   */
  drain(nodeId: string): void {
    calls.check('drain', { nodeId });
    this.#dispatch({ type: 'DRAIN', nodeId });
  }

  /** Ends a drain. The endpoint is back in service after one successful request. */
  resume(nodeId: string): void {
    calls.check('resume', { nodeId });
    this.#dispatch({ type: 'RESUME', nodeId });
  }

  endpoints(): readonly EndpointStatus[] {
    return this.#core.endpoints();
  }

  /** Streams events from now on. A consumer that falls more than 1,024 events behind gets one `Overflow` in place of those it missed. */
  events(
    options: { readonly signal?: AbortSignal | undefined } = {},
  ): AsyncIterableIterator<BalancerEvent | EventsOverflow> {
    return this.#events.subscribe(options);
  }

  /** Calls the listener with each event from now on. Its errors are logged. @returns a function that unsubscribes. */
  onEvent(listener: (event: BalancerEvent) => unknown): () => void {
    return this.#events.listen(listener);
  }

  /** Writes the recent steps to a file for `cluster-lab`, or returns them without a path. Needs `trace: true` in `startBalancer`. */
  dumpTrace(path?: string, options?: DumpTraceOptions): Promise<string> {
    return this.#recording.dump(path, options);
  }

  /** The URL for `cluster-lab --live`; null unless started with `inspect: true`. */
  get inspectUrl(): string | null {
    return this.#recording.inspectUrl;
  }

  /** Cancels the timers. Attempts in flight finish but are not retried, and `pick` returns null from now on. Idempotent. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#runner.stop();
    this.#driver.stop();
    this.#events.close();
    await this.#recording.close();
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

  /** Writes the restrictions from the request, the hot keys and the sessions to `#restrictions`. @returns the time. */
  #restrict(request: PickRequest): number {
    const { candidates, exclude, priority, statement } = request;
    checkNames('candidates', candidates);
    checkNames('exclude', exclude);
    checkNames('preferred', request.preferred);
    checkText('sessionId', request.sessionId);
    checkText('statement', statement);
    checkPriority(priority);
    const nowMs = this.#nowMs();
    const changes = this.#hotspots.advance(nowMs);
    if (changes.length > 0) this.#hotspotsChanged(changes);
    const sessionId = request.sessionId === '' ? undefined : request.sessionId;
    const holders = this.#holdersOf(request);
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
    restrictions.newSession = sessionId;
    restrictions.statement = statement;
    restrictions.isUrgent = priority === 'High' || priority === 'Critical' ? true : undefined;
    return nowMs;
  }

  /** An empty key is no key. Only a replica map that restricts the request still gets it, because data may be stored under it. */
  #holdersOf({ key, prefersReplicas, readOnly }: PickRequest): readonly string[] | undefined {
    if (key === undefined) return undefined;
    if (key !== '') return this.#hotKeys.replicasFor(key, readOnly === true);
    return prefersReplicas === true ? undefined : this.replicasOf(key);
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
    return this.#opened(route, core.usesOf(route), core.reason);
  }

  #opened(route: number, uses: number, reason: RouteReason): Route {
    const core = this.#core;
    const slot = core.placeOf(route, uses);
    const nodeId = core.nameAt(slot);
    this.#metrics?.routed(core.strategy, reason, nodeId, core.inFlightAt(slot));
    const isFar = core.tierAt(slot) === 2;
    if (isFar) this.#add('cross_dc_queries');
    if (this.#holders === undefined ? !isFar : this.#holders.includes(nodeId)) this.#add('locality_hits');
    const opened = new Route(nodeId, reason, this.#close, route, uses, this.#beginStream);
    if (core.isDetour) this.#detours.add(opened);
    return opened;
  }

  #add(name: TotalName): void {
    this.#totals[name]++;
    this.#metrics?.add(name);
  }

  #ignored(what: keyof typeof ignoredWarnings): void {
    this.#metrics?.ignored(what);
    this.#logger.log('warn', ignoredWarnings[what]);
  }

  /** A report can race with the removal of its endpoint, which deserves no warning. */
  #ignoredReport(nodeId: string): void {
    if (this.#core.has(nodeId)) this.#ignored('report');
    else this.#metrics?.ignored('report');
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
    if (!this.#affinity.assign(sessionId, to, nowMs)) this.#ignored('session');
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
      this.#routed = this.#opened(slotIn(route), usesIn(route), reason);
      return;
    }
    if (effect.type === 'explained') {
      this.#explanation = effect.explanation;
      return;
    }
    if (effect.type === 'ignored' && effect.what === 'report') return this.#ignored('report');
    this.#metrics?.count(effect);
    if (effect.type === 'expired')
      this.#logger.log('warn', expiryWarnings[effect.cause], { nodeId: effect.nodeId });
    if (effect.type === 'notify') this.#unpublished.push(effect.event);
  }

  /** Shared by all routes. */
  readonly #close: Close = (outcome, route, uses) => {
    if (this.#bug !== null) return;
    const { abortedBy, latencyMs } = outcome;
    // In a parsed response, an absent report may be null.
    const load = outcome.load ?? undefined;
    // Every value but true and false means that the outcome is unknown.
    const ok = outcome.ok === true || (outcome.ok === false ? false : null);
    const core = this.#core;
    const slot = this.#isDirect() && ok === true ? core.placeOf(route, uses) : -1;
    if (slot !== -1 && core.isOrdinary(route, slot)) {
      const isUsable = core.succeed(route, slot, latencyMs, load, this.#nowMs());
      this.#metrics?.setInFlight(core.nameAt(slot), core.inFlightAt(slot));
      if (!isUsable) this.#ignored('report');
      return;
    }
    const errorKind = ok === false ? errorKindOf(outcome.error) : undefined;
    this.#dispatch({
      type: 'OUTCOME',
      route: routeId(route, uses),
      ok,
      ...(errorKind === undefined ? {} : { errorKind }),
      ...(latencyMs === undefined ? {} : { latencyMs }),
      ...(load === undefined ? {} : { load: { ...load } }),
      ...(ok === null && (abortedBy === 'timeout' || abortedBy === 'caller') ? { abortedBy } : {}),
    });
  };

  readonly #beginStream: BeginStream = (route, uses) => {
    const core = this.#core;
    const slot = this.#bug === null ? core.placeOf(route, uses) : -1;
    if (slot === -1) return undefined;
    const nowMs = this.#nowMs();
    const latencyMs = nowMs - core.openedAtMs(route);
    if (this.#isDirect() && core.isOrdinary(route, slot)) core.markAsStream(route, slot, nowMs);
    else this.#dispatch({ type: 'STREAMING', route: routeId(route, uses) });
    return latencyMs;
  };

  /** Listeners are called between steps, so that they may pick, and so that what they throw is not the core's fault. */
  #publish(): void {
    for (let event = this.#unpublished.shift(); event !== undefined; event = this.#unpublished.shift()) {
      this.#logEvent(event);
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
