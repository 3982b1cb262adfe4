/**
 * Simulates failover: one balancer in front of ten backends in two datacenters. First 10 % to 100 % of them die and recover. Then
 * requests fail everywhere, as in an overload or with a bad request. Any 150 consecutive seeds cover each combination of strategy,
 * affinity and number of dead backends. The checks use only what a caller sees: routes, outcomes and events.
 */
import { Balancer, type BalancerConfigInput, type PickRequest, type Route } from '@cluster/balancer';
import { strategyNames } from '@cluster/balancer/internal';
import { type NodePorts, type Process, World } from '@cluster/sim';
import { pass, passForever, type Scenario, until } from '../scenario.ts';
import { pickCounts, playedKind, type SeedOptions, type SeedResult, type WorldKind } from '../world-kind.ts';

export const failoverInvariants = {
  pick: 'a pick prefers an endpoint that is not failing',
  retry: 'a retry prefers an endpoint that is not failing',
  probes: 'dead endpoints get few probes',
  allowed: 'a pick stays among its candidates',
  strict: 'a strict session never moves',
  sticky: 'a session moves only from an endpoint that meets the criteria for ejection',
  pin: 'a session keeps its pin unless its endpoint is ejected',
  spread: 'errors everywhere do not pile the traffic on one endpoint',
  recovers: 'a recovered endpoint gets traffic again',
} as const;

/** A planted bug: other settings, or another way to pick. */
export interface FailoverMutant {
  readonly config?: BalancerConfigInput;
  readonly pick?: (balancer: Balancer, request: PickRequest) => Route | null;
}

interface Backend {
  readonly nodeId: string;
  errorRate: number;
  /** Consecutive errors, as the balancer was told. */
  streak: number;
  /** Whether the balancer has reported that it meets the criteria for ejection. */
  wasOutlier: boolean;
  /** In the current phase. */
  firstAttempts: number;
}

const affinities = ['none', 'sticky', 'strict'] as const;
const size = 10;
const requestEveryMs = 10;
const attemptsMax = 3;
const ejection = { consecutiveErrors: 5, baseMs: 2000, maxMs: 4000 };
const counted = ['retries', 'Ejected', 'EjectionRefused', 'SessionMoved', 'probe', 'panic'];

class FailoverRun {
  readonly #world: World;
  readonly #seed: number;
  readonly #mutant: FailoverMutant;
  readonly #isWatched: boolean;
  readonly #affinity: (typeof affinities)[number];
  readonly #backends: readonly Backend[] = Array.from({ length: size }, (_, i) => ({
    nodeId: `b${i}`,
    errorRate: 0,
    streak: 0,
    wasOutlier: false,
    firstAttempts: 0,
  }));
  readonly #homes = new Map<string, Backend>();
  #isOutage = false;
  #requests = 0;

  constructor(seed: number, { trace, started, watched }: SeedOptions, mutant: FailoverMutant) {
    this.#world = new World({ seed, trace });
    started(this.#world);
    this.#seed = seed;
    this.#mutant = mutant;
    this.#isWatched = watched !== undefined;
    this.#affinity = affinities[seed % affinities.length] ?? 'none';
  }

  *play(): Scenario<SeedResult> {
    const world = this.#world;
    world.spawn('router', (ports) => this.#boot(ports));
    if (this.#isWatched) return yield* passForever();
    yield* pass(500);
    yield* this.#outage();
    yield* this.#errorsEverywhere();
    return { steps: world.steps, coverage: pickCounts(world, counted) };
  }

  *#outage(): Scenario {
    const world = this.#world;
    // The local backends die first.
    const dead = this.#backends.slice(0, 1 + (Math.floor(this.#seed / strategyNames.length) % size));
    for (const backend of dead) backend.errorRate = 1;
    this.#isOutage = true;
    yield* pass(5000);
    const probes = world.counters.get('probe');
    if (probes > 6 * dead.length)
      world.fail(failoverInvariants.probes, `${probes} for ${dead.length} in 5 s`);
    this.#isOutage = false;
    this.#beginPhase(0);
    const starved = (): Backend | undefined =>
      dead.find(({ firstAttempts, streak }, i) =>
        // Some strategies never need a remote backend, but the first one is local.
        i === 0 ? firstAttempts < 10 : dead.length < size && streak >= ejection.consecutiveErrors,
      );
    if (!(yield* until(() => starved() === undefined, 30_000)))
      world.fail(failoverInvariants.recovers, `${starved()?.nodeId} is still avoided after 30 s`);
  }

  *#errorsEverywhere(): Scenario {
    const errorRate = this.#world.prng.pick([0.7, 0.9, 1]) ?? 1;
    this.#beginPhase(errorRate);
    yield* pass(2000);
    this.#beginPhase(errorRate);
    yield* pass(2000);
    const total = this.#backends.reduce((sum, { firstAttempts }) => sum + firstAttempts, 0);
    for (const { nodeId, firstAttempts } of this.#backends)
      if (firstAttempts > total * 0.6)
        this.#world.fail(
          failoverInvariants.spread,
          `${nodeId} got ${firstAttempts} of ${total} requests at an error rate of ${errorRate}`,
        );
  }

  #beginPhase(errorRate: number): void {
    for (const backend of this.#backends) Object.assign(backend, { errorRate, firstAttempts: 0 });
  }

  #backend(id: string): Backend {
    return this.#backends.find(({ nodeId }) => nodeId === id) as Backend;
  }

  #boot({ name, clock, seed, tracer }: NodePorts): Process {
    const { counters, prng } = this.#world;
    const strategy = strategyNames[this.#seed % strategyNames.length] ?? 'adaptive';
    const affinity = { strict: this.#affinity === 'strict' };
    const config = { nodeId: name, datacenter: 'eu', strategy, affinity, ejection, ...this.#mutant.config };
    const balancer = new Balancer(config, { clock, seed, tracer });
    const local = 1 + prng.below(8);
    balancer.setEndpoints(
      this.#backends.map(({ nodeId }, i) => ({ nodeId, datacenter: i < local ? 'eu' : 'us' })),
    );
    balancer.onEvent((event) => {
      counters.add(event.type);
      if (event.type === 'SessionMoved') this.#checkMove(balancer, event.sessionId, event.nodeId, event.to);
      if (event.type === 'Restored') this.#backend(event.nodeId).wasOutlier = false;
      if (event.type === 'Ejected' || event.type === 'EjectionRefused')
        this.#backend(event.nodeId).wasOutlier = true;
    });
    const attempt = (request: PickRequest): void => {
      const route = this.#mutant.pick ? this.#mutant.pick(balancer, request) : balancer.pick(request);
      if (route === null) return;
      const backend = this.#backend(route.nodeId);
      counters.add(route.reason);
      if (request.exclude === undefined) backend.firstAttempts++;
      else counters.add('retries');
      this.#checkSession(request, route, backend);
      this.#checkChoice(request, route, backend);
      const ok = prng.float() >= backend.errorRate;
      clock.setTimer(prng.between(2, 20), () => {
        backend.streak = ok ? 0 : backend.streak + 1;
        route.done({ ok });
        const exclude = [...(request.exclude ?? []), route.nodeId];
        if (!ok && exclude.length < attemptsMax) attempt({ ...request, exclude });
      });
    };
    const next = (): void => {
      clock.setTimer(prng.exponential(requestEveryMs), next);
      attempt(this.#drawRequest());
    };
    clock.setTimer(requestEveryMs, next);
    return { stop: () => void balancer.stop() };
  }

  #drawRequest(): PickRequest {
    const { prng } = this.#world;
    // As for a leader, or the replicas of a key.
    if (this.#isOutage && prng.float() < 0.2)
      return { candidates: Array.from({ length: 1 + prng.below(3) }, () => `b${prng.below(size)}`) };
    if (this.#affinity === 'none') return {};
    // Sessions come and go.
    return { sessionId: `s${Math.floor(this.#requests++ / 4) + prng.below(40)}` };
  }

  #checkMove(balancer: Balancer, sessionId: string, from: string, to: string): void {
    if (this.#affinity === 'strict')
      this.#world.fail(failoverInvariants.strict, `${sessionId} moved to ${to}`);
    if (balancer.endpoints().find(({ nodeId }) => nodeId === from)?.state === 'healthy')
      this.#world.fail(failoverInvariants.pin, `${sessionId} moved from ${from}, which is in service`);
    this.#homes.set(sessionId, this.#backend(to));
  }

  #checkSession({ sessionId, exclude }: PickRequest, { reason }: Route, chosen: Backend): void {
    if (sessionId === undefined) return;
    // A session that begins during a failover may not be pinned yet, and a retry does not show whether it is.
    const mayBeDetour =
      reason !== 'strategy' || exclude !== undefined || this.#backends.some(({ wasOutlier }) => wasOutlier);
    if (!this.#homes.has(sessionId) && mayBeDetour && this.#affinity !== 'strict') return;
    const home = this.#homes.get(sessionId) ?? chosen;
    const detail = `${sessionId} went from ${home.nodeId} to ${chosen.nodeId}`;
    if (home !== chosen && this.#affinity === 'strict') this.#world.fail(failoverInvariants.strict, detail);
    if (exclude?.includes(home.nodeId) === true) return;
    if (home !== chosen && !home.wasOutlier) this.#world.fail(failoverInvariants.sticky, detail);
    this.#homes.set(sessionId, home);
  }

  #checkChoice(
    { candidates, exclude, sessionId }: PickRequest,
    { nodeId, reason }: Route,
    chosen: Backend,
  ): void {
    const world = this.#world;
    const allowed = this.#backends.filter(
      (one) => candidates?.includes(one.nodeId) !== false && exclude?.includes(one.nodeId) !== true,
    );
    if (!allowed.includes(chosen)) world.fail(failoverInvariants.allowed, `${nodeId} is not allowed`);
    const live = allowed.find(({ errorRate }) => errorRate === 0);
    if (!this.#isOutage || live === undefined) return;
    if (sessionId !== undefined && this.#affinity === 'strict') return;
    const detail = `${nodeId} was picked after ${chosen.streak} errors, although ${live.nodeId} has had none`;
    const isFailing = chosen.streak >= ejection.consecutiveErrors;
    if (exclude === undefined) {
      if (isFailing && reason !== 'probe') world.fail(failoverInvariants.pick, detail);
      // A concurrent request may have moved the session, and the retry then follows it.
    } else if (sessionId === undefined ? chosen.streak > 0 : isFailing)
      world.fail(failoverInvariants.retry, detail);
  }
}

/** The world with a planted bug. */
export const failoverWorldWith = (mutant: FailoverMutant): WorldKind =>
  playedKind({
    name: 'balancer-failover',
    mustHappen: counted,
    begin: (seed, options) => new FailoverRun(seed, options, mutant).play(),
  });

export const failoverWorld: WorldKind = failoverWorldWith({});
