/**
 * Simulates the balancer: every node issues queries, routes each with its own balancer, and serves those of the other nodes. One
 * node becomes slow for a while. Queries must not pile up there, and it must get traffic again afterwards.
 */
import { Balancer, type Route, type StrategyName } from '@cluster/balancer';
import { Prng } from '@cluster/core';
import { type NodePorts, type Process, runCore, World } from '@cluster/sim';
import { pass, passForever, type Scenario, until } from '../scenario.ts';
import { pickCounts, playedKind, type SeedOptions, type SeedResult, type WorldKind } from '../world-kind.ts';
import { QueryCore, type QueryMessage } from './query-core.ts';

/** A planted bug: the routers use this strategy. */
export interface BalancerMutant {
  readonly strategy: StrategyName;
}

/** The mean time between two queries of a node. All nodes together are about half busy. */
const askEveryMs = 32;
/** Every event of a slow process takes this time more. */
const slowMs = { min: 15, max: 40 };
/** This many queries queue up at a node only if the routers ignore its queue. */
const waitingMax = 30;
const counted = ['queries', 'answers', 'slowdowns'];

const encoder = new TextEncoder();
const decoder = new TextDecoder();

class BalancerRun {
  readonly #world: World;
  readonly #names: readonly string[];
  readonly #cores = new Map<string, QueryCore>();
  readonly #mutant: BalancerMutant | null;
  readonly #isWatched: boolean;
  #asks = true;

  constructor(seed: number, { trace, started, nodes, watched }: SeedOptions, mutant: BalancerMutant | null) {
    this.#world = new World({ seed, trace, network: { delayMinMs: 0.2, delayMeanMs: 0.5, ...watched } });
    started(this.#world);
    this.#isWatched = watched !== undefined;
    this.#mutant = mutant;
    const drawn = 4 + this.#world.prng.below(5);
    this.#names = Array.from({ length: nodes ?? drawn }, (_, i) => `n${i + 1}`);
  }

  *play(): Scenario<SeedResult> {
    const world = this.#world;
    for (const name of this.#names) world.spawn(name, (ports) => this.#boot(ports));
    world.onStep(() => this.#check());
    if (this.#isWatched) return yield* passForever();
    const { prng } = world;
    const slow = prng.pick(this.#names) ?? '';
    const [fromMs, lastsMs] = [500 + 500 * prng.float(), 3000 + 2000 * prng.float()];
    world.schedule([
      { atMs: fromMs, type: 'slow', node: slow, meanMs: prng.between(slowMs.min, slowMs.max) },
      { atMs: fromMs + lastsMs, type: 'slow', node: slow, meanMs: 0 },
    ]);
    yield* pass(fromMs + lastsMs);
    const servedBefore = this.#served(slow);
    if (!(yield* until(() => this.#served(slow) >= servedBefore + 10, 40_000)))
      world.fail('a node that is fast again gets queries', `${slow} has answered less than 10 in 40 s`);
    this.#asks = false;
    const isIdle = (): boolean => [...this.#cores.values()].every(({ view }) => view['open'] === 0);
    if (!(yield* until(isIdle, 10_000)))
      world.fail('every query ends', 'some are open 10 s after the last one');
    return { steps: world.steps, coverage: pickCounts(world, counted) };
  }

  #served(name: string): number {
    return this.#cores.get(name)?.view['served'] as number;
  }

  #check(): void {
    for (const [name, { waiting }] of this.#cores)
      if (waiting > waitingMax)
        this.#world.fail('queries do not pile up at a slow node', `${waiting} wait at ${name}`);
  }

  #boot(ports: NodePorts): Process {
    const { name, clock, seed, tracer } = ports;
    const { counters } = this.#world;
    const port = ports.messages('queries');
    const core = new QueryCore(name, seed);
    this.#cores.set(name, core);
    const balancer = new Balancer({ nodeId: name, ...this.#mutant }, { clock, seed, tracer });
    balancer.setEndpoints(this.#names.map((nodeId) => ({ nodeId })));
    const routes = new Map<string, Route>();
    const send = (to: string, message: QueryMessage): void =>
      port.send(to, encoder.encode(JSON.stringify(message)));
    const tell = runCore(ports, core, (effect) => {
      if (effect.type === 'send') return send(effect.to, effect.message);
      if (effect.type === 'done') {
        const { id, waiting } = effect;
        if (waiting !== null) counters.add('answers');
        routes.get(id)?.done(waiting === null ? { ok: false } : { ok: true, load: { queueDepth: waiting } });
        routes.delete(id);
        return;
      }
      const route = balancer.pick({ statement: 'ask' });
      if (route === null) return;
      routes.set(effect.message.id, route);
      send(route.nodeId, effect.message);
    });
    port.onMessage((from, bytes) =>
      tell({ type: 'MESSAGE', from, message: JSON.parse(decoder.decode(bytes)) as QueryMessage }),
    );
    const prng = Prng.fromSeed(seed, 'asks');
    const ask = (): void => {
      clock.setTimer(prng.exponential(askEveryMs), ask);
      if (!this.#asks) return;
      counters.add('queries');
      tell({ type: 'ASK' });
    };
    clock.setTimer(prng.exponential(askEveryMs), ask);
    return { stop: () => void balancer.stop() };
  }
}

/** The world with a planted bug. */
export const balancerWorldWith = (mutant: BalancerMutant | null): WorldKind =>
  playedKind({
    name: 'balancer',
    mustHappen: counted,
    begin: (seed, options) => new BalancerRun(seed, options, mutant).play(),
  });

export const balancerWorld: WorldKind = balancerWorldWith(null);

/** The routers use round-robin, whatever the queue lengths. */
export const queuesIgnored: BalancerMutant = { strategy: 'round-robin' };
