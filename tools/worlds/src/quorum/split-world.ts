/**
 * Simulates one clean, lasting partition with the default quorum timings. Here every strategy, keep-majority included, must keep
 * exactly the side that its rule names. The `quorum` world has harsher faults, but sets its own timings.
 */
import { type NodePorts, type Process, World } from '@cluster/sim';
import {
  fixedRoster,
  LeaseLedger,
  type MembershipView,
  QuorumEngine,
  type SwimConfigInput,
} from '@cluster/swim';
import { type Strategy, SwimEngine } from '@cluster/swim/internal';
import { parseQuorumConfig, parseSwimConfig } from '@cluster/swim/support';
import { pass, type Scenario, until } from '../scenario.ts';
import { pickCounts, playedKind, type SeedOptions, type SeedResult, type WorldKind } from '../world-kind.ts';

export const splitInvariants = {
  takeOver: 'takeOver never names a member that holds quorum',
  resolved: 'the side that the strategy names takes over, and all other members stand down',
} as const;

export interface SplitMutant {
  readonly name: string;
  readonly strategy?: Strategy;
  /** Replaces the detection bound that gossip reports. */
  readonly bound?: Pick<MembershipView, 'detectionBoundMs'>;
}

export const splitMutants = {
  detectionIgnored: {
    name: 'the takeover ignores the detection bound',
    strategy: 'keep-majority',
    bound: { detectionBoundMs: () => 0 },
  },
  gossipTimingsIgnored: {
    name: 'the detection bound assumes the default gossip timings',
    strategy: 'keep-majority',
    bound: {},
  },
  neverDecides: {
    name: 'the takeover waits for a day',
    strategy: 'keep-majority',
    bound: { detectionBoundMs: () => 86_400_000 },
  },
} as const satisfies Record<string, SplitMutant>;

const strategies: readonly Strategy[] = [
  'keep-majority',
  'lease-majority',
  'roster-majority',
  'static-quorum',
  'keep-oldest',
  'down-all',
];
const sizes = [2, 3, 4, 5, 5, 5, 6, 7, 9];
const gossipSettings: readonly Partial<SwimConfigInput>[] = [
  {},
  {},
  { preset: 'lan' },
  { preset: 'wan' },
  { datacenterTag: 'dc' },
  { healthScoreMax: 1 },
  { reapAfterMs: 10_000, gossipToTheDeadMs: 10_000 },
];
const port = 7946;
const leaseOutlastMs = 5500;
const formMs = 12_000;
/** Enough for the `wan` preset. */
const resolveMs = 1_200_000;

class SplitRun {
  readonly #world: World;
  readonly #mutant: SplitMutant;
  readonly #strategy: Strategy;
  readonly #names: readonly string[];
  readonly #gossip: Partial<SwimConfigInput>;
  readonly #engines = new Map<string, QuorumEngine>();
  readonly #ledger = new LeaseLedger();
  readonly #takenOver = new Set<string>();
  readonly #stoodDown = new Set<string>();

  constructor(seed: number, { trace, started, nodes }: SeedOptions, mutant: SplitMutant) {
    this.#world = new World({ seed, trace });
    started(this.#world);
    const { prng } = this.#world;
    this.#mutant = mutant;
    this.#strategy = mutant.strategy ?? strategies[seed % strategies.length] ?? 'keep-majority';
    this.#names = Array.from({ length: nodes ?? prng.pick(sizes) ?? 5 }, (_, i) => `n${i + 1}`);
    this.#gossip = prng.pick(gossipSettings) ?? {};
  }

  *play(): Scenario<SeedResult> {
    const [world, names] = [this.#world, this.#names];
    const { prng } = world;
    world.counters.add(this.#strategy);
    for (const name of names) world.spawn(name, (ports) => this.#boot(ports));
    yield* pass(formMs * (1 + prng.float()));
    const rest = prng.shuffle([...names]);
    const sides = [rest.splice(0, prng.between(1, rest.length - 1)), rest];
    if (rest.length > 1 && prng.chance(0.2)) sides.push(rest.splice(0, prng.between(1, rest.length - 1)));
    world.partition(sides);
    const winners = sides.filter((side) => this.#mayWin(side));
    const isResolved = (): boolean =>
      winners.length === 0
        ? this.#stoodDown.size === names.length
        : winners.some((side) => this.#hasWon(side));
    if (!(yield* until(isResolved, resolveMs))) {
      const states = [...this.#engines].map(([name, { partition }]) => `${name} ${partition}`);
      world.fail(splitInvariants.resolved, `${this.#strategy}, ${sides.join(' | ')}: ${states.join(', ')}`);
    }
    return { steps: world.steps, coverage: pickCounts(world, [...strategies, 'rejoin']) };
  }

  #mayWin(side: readonly string[]): boolean {
    const size = this.#names.length;
    const hasFirst = side.includes('n1');
    switch (this.#strategy) {
      case 'keep-majority':
        return 2 * side.length > size || (2 * side.length === size && hasFirst);
      case 'roster-majority':
      case 'static-quorum':
        return 2 * side.length > size;
      case 'keep-oldest':
        return hasFirst ? side.length > 1 : side.length === size - 1;
      case 'down-all':
        return false;
      case 'lease-majority':
        // All sides reach the coordinator, and the first to ask it wins.
        return true;
    }
  }

  #hasWon(side: readonly string[]): boolean {
    // With lease-majority, a losing side can fence some of the winners before it has detected all of them (see QUORUM.md).
    const active = this.#strategy === 'lease-majority' ? side.filter((name) => this.#holds(name)) : side;
    return (
      active.length > 0 &&
      this.#names.every((name) => (active.includes(name) ? this.#holds(name) : this.#hasLost(name)))
    );
  }

  #hasLost(name: string): boolean {
    return this.#stoodDown.has(name) && this.#takenOver.has(name) && !this.#holds(name);
  }

  #holds(name: string): boolean {
    return this.#engines.get(name)?.holdsQuorum === true;
  }

  #boot(ports: NodePorts): Process {
    const { name, clock, tracer } = ports;
    const [world, strategy] = [this.#world, this.#strategy];
    const staticQuorum = Math.floor(this.#names.length / 2) + 1;
    const usesGossip = strategy === 'keep-majority' || strategy === 'lease-majority';
    let hasRejoined = false;
    const engine: QuorumEngine = new QuorumEngine(parseQuorumConfig({ name, strategy, staticQuorum }), {
      clock,
      tracer,
      boot: '1',
      roster: fixedRoster(this.#names),
      channel: ports.messages('quorum'),
      membership: usesGossip ? this.#startGossip(ports) : undefined,
      lease: {
        take: (request, done) =>
          done({ ok: true, value: this.#ledger.take(request, world.nowMs, world.nowMs - leaseOutlastMs) }),
      },
      owner: {
        standDown: (reason) => {
          this.#stoodDown.add(name);
          // Sides that compete for the lease can all time out. An owner rejoins, and the second decision must succeed.
          if (reason !== 'no_lease' || hasRejoined) return;
          hasRejoined = true;
          world.counters.add('rejoin');
          clock.setTimer(leaseOutlastMs, () => engine.rejoin('2'));
        },
        takeOver: (names) => {
          for (const other of names) {
            this.#takenOver.add(other);
            if (this.#holds(other))
              world.fail(splitInvariants.takeOver, `${strategy}: ${name} takes over from ${other}`);
          }
        },
      },
    });
    this.#engines.set(name, engine);
    // After the pool has formed.
    clock.setTimer(formMs / 3, () => engine.start());
    return { stop: () => engine.stop() };
  }

  #startGossip(ports: NodePorts): MembershipView {
    const { name, host, clock } = ports;
    const tags = { dc: `dc${this.#world.prng.below(3)}` };
    const swim = new SwimEngine(
      parseSwimConfig({ name, bind: { host, port }, tags, ...this.#gossip }),
      ports,
    );
    const join = (): void => void swim.join([{ host: this.#world.addressOf('n1'), port }], () => undefined);
    swim.start(() => {
      if (name !== 'n1') clock.setTimer(100, join);
    });
    const { bound } = this.#mutant;
    if (bound === undefined) return swim;
    return { members: () => swim.members(), onEvent: (listener) => swim.onEvent(listener), ...bound };
  }
}

/** The world with a planted bug, or without one. */
export const splitWorldWith = (mutant: SplitMutant): WorldKind =>
  playedKind({
    name: 'quorum-split',
    mustHappen: strategies,
    begin: (seed, options) => new SplitRun(seed, options, mutant).play(),
  });

export const splitWorld: WorldKind = splitWorldWith({ name: 'sound' });
