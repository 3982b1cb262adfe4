/**
 * Simulates members that join concurrently, with the default timings and without faults. Gossip alone leaves gaps then, and the
 * periodic push/pull would close them only after up to 90 s.
 */
import { World } from '@cluster/sim';
import { SwimEngine } from '@cluster/swim/internal';
import { parseSwimConfig } from '@cluster/swim/support';
import { pass, type Scenario, until } from '../scenario.ts';
import { pickCounts, playedKind, type SeedOptions, type SeedResult, type WorldKind } from '../world-kind.ts';
import type { SwimMutant } from './mutants.ts';

export const joinInvariants = {
  converges: 'all members see each other within 10 s of the last join',
  quiesces: 'push/pull returns to its period once the pool has stopped growing',
} as const;

/** All join through one seed or through three; half of them join a pool of the rest; or the joins are spread over some seconds. */
const patterns = ['oneSeed', 'threeSeeds', 'scaleOut', 'staggered'] as const;
export type JoinPattern = (typeof patterns)[number];
export type JoinMutant = Pick<SwimMutant, 'name' | 'settings'>;

export const joinMutants = {
  gossipOnly: { name: 'no push/pull follows a join', settings: { pushPullPeriodMs: 0 } },
  neverBacksOff: { name: 'push/pull stays frequent', settings: { pushPullPeriodMs: 1000 } },
} as const satisfies Record<string, JoinMutant>;

const sizes = [3, 5, 8, 12, 20, 33, 50, 100];
const port = 7946;
const convergeMs = 10_000;
const staggerMsMax = 10_000;
/** Until the last early push/pull. */
const backoffMs = 20_000;
/** Shorter than the push/pull period, so each member starts at most one. */
const idleMs = 10_000;
// With tags, fewer announcements fit into a packet.
const tags = { zone: 'eu-central-1a', role: 'worker', version: '1.12.0' };

class JoinRun {
  readonly #world: World;
  readonly #mutant: JoinMutant | null;
  readonly #size: number;
  readonly #engines: SwimEngine[] = [];
  #pushPulls = 0;

  constructor(seed: number, { trace, started, nodes }: SeedOptions, mutant: JoinMutant | null) {
    this.#world = new World({ seed, trace });
    started(this.#world);
    this.#mutant = mutant;
    this.#size = nodes ?? this.#world.prng.pick(sizes) ?? 5;
  }

  *play(given: JoinPattern | undefined): Scenario<SeedResult> {
    const world = this.#world;
    const pattern = given ?? world.prng.pick(patterns) ?? 'oneSeed';
    world.counters.add(pattern);
    if (pattern === 'scaleOut') yield* this.#growTo(Math.ceil(this.#size / 2), pattern);
    yield* this.#growTo(this.#size, pattern);
    this.#pushPulls = 0;
    yield* pass(idleMs);
    if (this.#pushPulls > this.#size)
      world.fail(joinInvariants.quiesces, `${this.#size} members started ${this.#pushPulls} in ${idleMs} ms`);
    return { steps: world.steps, coverage: pickCounts(world, patterns) };
  }

  *#growTo(size: number, pattern: JoinPattern): Scenario {
    const [world, engines] = [this.#world, this.#engines];
    const before = engines.length;
    for (let i = before; i < size; i++) this.#spawn(`n${i + 1}`);
    yield* until(() => engines.length === size, convergeMs);
    const seeds = engines.slice(0, pattern === 'threeSeeds' ? 3 : 1);
    const staggerMs = pattern === 'staggered' ? world.prng.float() * staggerMsMax : 0;
    for (const engine of engines.slice(Math.max(1, before))) {
      const addresses = seeds.filter((seed) => seed !== engine).map((seed) => seed.self().address);
      world.after(world.prng.float() * staggerMs, () => void engine.join(addresses, () => undefined));
    }
    yield* pass(staggerMs);
    const lacksMembers = ({ counts }: SwimEngine): boolean => counts.alive < size - 1;
    if (!(yield* until(() => !engines.some(lacksMembers), convergeMs))) {
      const names = engines.filter(lacksMembers).map((engine) => engine.self().name);
      world.fail(joinInvariants.converges, `${pattern}: ${names.join()} see fewer than ${size} members`);
    }
    yield* pass(backoffMs);
  }

  #spawn(name: string): void {
    this.#world.spawn(name, (ports) => {
      const { host, streams } = ports;
      const config = parseSwimConfig({
        name,
        bind: { host, port },
        tags: { ...tags, rpc: `${host}:7947`, web: `http://${host}:8080` },
        ...this.#mutant?.settings,
      });
      const engine = new SwimEngine(config, {
        ...ports,
        streams: {
          listen: (...args) => streams.listen(...args),
          // Without faults and metadata, only a push/pull opens a stream.
          dial: (...args) => {
            this.#pushPulls++;
            return streams.dial(...args);
          },
        },
      });
      engine.start(() => this.#engines.push(engine));
      return { stop: () => engine.stop() };
    });
  }
}

/** The world with a planted bug. @param pattern default: the seed draws one. */
export const joinWorldWith = (mutant: JoinMutant | null, pattern?: JoinPattern): WorldKind =>
  playedKind({
    name: 'swim-join',
    mustHappen: patterns,
    begin: (seed, options) => new JoinRun(seed, options, mutant).play(pattern),
  });

export const joinWorld: WorldKind = joinWorldWith(null);
