/**
 * Simulates SWIM: members join late, crash, freeze and are partitioned, over datagrams and streams with faults that follow from the
 * seed.
 *
 * Timings are a fifth of the defaults, so that more happens in a run. After all faults have ended, all members must agree. Then some
 * are partitioned until they are declared dead, and have to come back. One crashes and, in some seeds, another leaves, which the
 * others must notice.
 */
import type { DatagramPort, Logger, Metrics } from '@cluster/core';
import { nemesis, type NodePorts, type Process, World } from '@cluster/sim';
import type { MemberState } from '@cluster/swim';
import {
  decodePacket,
  encodeMessage,
  encodePacket,
  type MemberHappening,
  redialSeqNo,
  SwimEngine,
} from '@cluster/swim/internal';
import { diskIncarnations, parseSwimConfig } from '@cluster/swim/support';
import { pass, passForever, type Scenario, until } from '../scenario.ts';
import { pickCounts, playedKind, type SeedOptions, type SeedResult, type WorldKind } from '../world-kind.ts';
import { SwimChecker } from './checker.ts';
import { Deadlines } from './deadlines.ts';
import type { SwimMutant } from './mutants.ts';
import { watchRefutations } from './refutations.ts';

const sizes = [5, 5, 6, 7, 7, 8, 9];
const largeSize = 20;
const largeRate = 0.02;
const port = 7946;
const timings = {
  probePeriodMs: 200,
  pingTimeoutMs: 80,
  suspectTimeoutMs: 1000,
  gossipPeriodMs: 50,
  pushPullPeriodMs: 3000,
  reconnectPeriodMs: 1500,
  gossipToTheDeadMs: 4000,
  nameReclaimMs: 4000,
  streamTimeoutMs: 1500,
};
const faultsMs = 6000;
/**
 * With more members than this, a watched pool has the default timings. With shorter ones there would be too many
 * messages to watch.
 */
const livelyMax = 20;
const rejoinMs = 700;
// Two rounds of push/pull, four of reconnection: members that consider each other dead meet only by chance.
const deadMs = 2 * timings.pushPullPeriodMs;
const agreeMs = deadMs + timings.suspectTimeoutMs;
/** Until gossip about a death has run out. */
const gossipMs = 10 * timings.gossipPeriodMs;
const wire = { label: new Uint8Array(0), cipher: undefined, inflateBytesMax: 1 << 20 };
// Every member is probed within 2n - 1 periods at the latest, then suspected, then the news spreads.
const deathMs = (size: number): number => 2 * size * timings.probePeriodMs + timings.suspectTimeoutMs + 2000;
// A member that has missed the message about a leave learns of it with the next push/pull.
const leaveMs = (size: number): number => deathMs(size) + 5 * timings.pushPullPeriodMs;

const counted = [
  'joins',
  'joinsDuringPartition',
  'suspicions',
  'refutations',
  'refutationsHeard',
  'deaths',
  'pingsOfTheDead',
  'leaves',
  'pushPulls',
  'crashes',
  'restarts',
  'lost',
  'droppedByPartition',
  'duplicated',
  'reordered',
  'partitions',
  'cuts',
  'pauses',
  'blocks',
  'slowdowns',
  'starvations',
  'stalls',
  'drifts',
  'bridges',
  'oddLinks',
  'throttled',
  'wipes',
];

const unread = { add: () => undefined, set: () => undefined, observe: () => undefined };

class SwimRun {
  readonly #world: World;
  readonly #names: readonly string[];
  readonly #keepsIncarnation: boolean;
  readonly #checker: SwimChecker;
  readonly #engines = new Map<string, SwimEngine>();
  /** Of the metrics of members, only those of exchanges are used here. */
  readonly #metrics: Metrics = {
    counter: (name) =>
      name === 'push_pull_count' ? { add: () => this.#world.counters.add('pushPulls') } : unread,
    gauge: () => unread,
    histogram: () => unread,
  };
  /** Members that another one considers suspect or dead, as `observer/member`. */
  readonly #doubted = new Set<string>();
  readonly #mutant: SwimMutant | null;
  readonly #isWatched: boolean;
  /** Null until the faults have ended. */
  #deadlines: Deadlines | null = null;
  #leaver: string | null = null;

  constructor(seed: number, { trace, started, nodes, watched }: SeedOptions, mutant: SwimMutant | null) {
    this.#world = new World({ seed, trace, ...(watched === undefined ? {} : { network: watched }) });
    started(this.#world);
    this.#mutant = mutant;
    this.#isWatched = watched !== undefined;
    const { prng } = this.#world;
    const drawn = prng.chance(largeRate) ? largeSize : (prng.pick(sizes) ?? 5);
    const size = nodes ?? drawn;
    this.#names = Array.from({ length: size }, (_, i) => `n${i + 1}`);
    this.#keepsIncarnation = prng.chance(0.5);
    this.#checker = new SwimChecker(this.#world, size);
  }

  *play(): Scenario<SeedResult> {
    const world = this.#world;
    const { prng } = world;
    const late = this.#isWatched ? 0 : prng.between(1, 2);
    for (const [index, name] of this.#names.entries()) {
      world.spawn(name, (ports) => this.#boot(ports), { down: index >= this.#names.length - late });
    }
    if (this.#isWatched) return yield* passForever();
    const script = nemesis(prng, {
      nodes: this.#names,
      durationMs: faultsMs,
      everyMs: 350,
      lastsMaxMs: 2500,
      // With an empty disk, a member has lost its incarnation.
      weights: { crashAtDisk: 0, crashTwice: 0, wipe: this.#keepsIncarnation ? 0 : 1, block: 1 },
    });
    world.schedule(script);
    const cuts = script.filter(({ type }) => type === 'partition').map(({ atMs }) => atMs);
    for (const name of this.#names.slice(-late)) {
      // Some members join while the pool is cut in two, and others at any time.
      const atMs = prng.chance(0.6) ? (prng.pick(cuts) ?? 0) + 50 : prng.float() * faultsMs;
      world.after(Math.min(atMs, faultsMs - 1), () => world.restart(name));
    }
    yield* pass(faultsMs);
    yield* this.#settle();
    return { steps: world.steps, coverage: pickCounts(world, counted) };
  }

  /** Checks what must finally happen after all faults have ended. */
  *#settle(): Scenario {
    const { prng } = this.#world;
    const everyone = this.#names;
    const limits = { suspect: timings.suspectTimeoutMs, dead: deadMs, heard: timings.probePeriodMs / 2 };
    this.#deadlines = new Deadlines(this.#world, this.#engines, limits);
    const isWell = (): boolean => this.#agree(everyone, everyone, ['Alive']);
    yield* this.#demand('all agree that all are alive after the network has healed', agreeMs, isWell);
    const isSuspended = prng.chance(0.7);
    yield* this.#separate(prng.shuffle([...everyone]).slice(0, isSuspended ? 1 : 2), isSuspended);
    yield* this.#demand('all agree that those who were cut off are back', agreeMs, isWell);
    const crashed = prng.pick(everyone) ?? '';
    const survivors = everyone.filter((name) => name !== crashed);
    this.#world.crash(crashed);
    yield* this.#demand('all survivors declare a crashed member dead', deathMs(everyone.length), () =>
      this.#agree(survivors, [crashed], ['Dead']),
    );
    yield* this.#demand('nobody else suffers from it', 3000, () =>
      this.#agree(survivors, survivors, ['Alive']),
    );
    if (!prng.chance(0.5)) return;
    const leaver = prng.pick(survivors) ?? '';
    const staying = survivors.filter((name) => name !== leaver);
    this.#world.counters.add('leaves');
    this.#leaver = leaver;
    this.#engines.get(leaver)?.leave(() => undefined);
    // The message about a leave is sent only a limited number of times. A member that has missed it suspects the
    // leaving one, and finally learns the truth from others.
    yield* this.#demand('all learn that a member has left', leaveMs(everyone.length), () =>
      this.#agree(staying, [leaver], ['Left']),
    );
  }

  /**
   * Partitions some members until they are declared dead, and gossip about it has ended.
   *
   * @param isSuspended like a suspended machine: then they do not suspect the other members in turn.
   */
  *#separate(away: readonly string[], isSuspended: boolean): Scenario {
    const world = this.#world;
    const others = this.#names.filter((name) => !away.includes(name));
    for (const node of isSuspended ? away : []) world.perform({ type: 'pause', node });
    world.perform({ type: 'partition', sides: [away, others] });
    // Unanswered probes make a member probe less often.
    const withinMs = 3 * deathMs(this.#names.length);
    yield* this.#demand(
      'all declare dead whom they do not reach',
      withinMs,
      () => this.#agree(others, away, ['Dead']) && (isSuspended || this.#agree(away, others, ['Dead'])),
    );
    yield* pass(gossipMs);
    world.perform({ type: 'heal' });
    for (const node of isSuspended ? away : []) world.perform({ type: 'resume', node });
  }

  *#demand(what: string, withinMs: number, isTrue: () => boolean): Scenario {
    if (yield* until(isTrue, withinMs)) return;
    const world = this.#world;
    const views = this.#names.map((name) => {
      const members = this.#engines.get(name)?.members() ?? [];
      return `${name}: ${members.map((one) => `${one.name} ${one.state} ${one.incarnation}`).join(' ')}`;
    });
    world.fail(what, `not within ${withinMs} ms; ${views.join('; ')}`);
    yield* pass(0);
  }

  /** Whether all observers have each subject in one of these states, with the same incarnation. */
  #agree(observers: readonly string[], subjects: readonly string[], states: readonly MemberState[]): boolean {
    return subjects.every((subject) => {
      let incarnation: number | undefined;
      return observers.every((observer) => {
        const engine = this.#engines.get(observer);
        const member = engine?.members().find(({ name }) => name === subject);
        if (member === undefined || !states.includes(member.state)) return false;
        incarnation ??= member.incarnation;
        return member.incarnation === incarnation;
      });
    });
  }

  #boot(ports: NodePorts): Process {
    const { name, clock, host, datagrams, streams, disk, seed, tracer } = ports;
    const world = this.#world;
    this.#checker.gone(name);
    this.#engines.delete(name);
    const isQuiet = this.#isWatched && this.#names.length > livelyMax;
    const settings = { ...(isQuiet ? {} : timings), ...this.#mutant?.settings };
    const config = parseSwimConfig({ name, bind: { host, port }, ...settings });
    const engine: SwimEngine = new SwimEngine(config, {
      clock,
      datagrams: this.#watched(name, datagrams, () => engine),
      admission: this.#mutant?.admission?.(() => engine),
      streams,
      seed,
      tracer,
      incarnations: this.#keepsIncarnation ? diskIncarnations(disk, 'swim') : undefined,
      metrics: this.#metrics,
      logger: this.#logger(name),
    });
    engine.onEvent((event) => this.#hear(name, event));
    engine.start((outcome) => {
      if (!outcome.ok) return world.fail('a member starts', `${name}: ${outcome.error.line}`);
      this.#engines.set(name, engine);
      this.#checker.started(name, engine, this.#keepsIncarnation);
      this.#join(ports, engine);
    });
    return { stop: () => engine.stop() };
  }

  /** A port that shows packets to the checkers while the member doubts another. */
  #watched(name: string, datagrams: DatagramPort, member: () => SwimEngine): DatagramPort {
    const { ignores } = this.#mutant ?? {};
    const without = (bytes: Uint8Array): Uint8Array => {
      const kept = decodePacket(bytes, wire).messages.filter((message) => !ignores?.(message, name));
      return encodePacket(
        kept.map((message) => encodeMessage(message)),
        false,
        wire,
      );
    };
    return {
      bind: (local, handlers, done) => {
        const onMessage: typeof handlers.onMessage = (bytes, from) => {
          const engine = member();
          const { suspect, dead } = engine.counts;
          const isLookedAt = suspect > 0 || (dead > 0 && this.#deadlines !== null);
          const messages = isLookedAt ? decodePacket(bytes, wire).messages : [];
          // A redial gets no ack. It leads to a rate-limited push/pull, which the deadline for dead members covers.
          const pinger = messages
            .filter((message) => message.type === 'ping')
            .find(({ seqNo }) => seqNo !== redialSeqNo)?.source?.node;
          const known =
            pinger === undefined ? undefined : engine.members().find((one) => one.name === pinger);
          if (known !== undefined) this.#deadlines?.pinged(name, known);
          watchRefutations(this.#world, engine, messages, () =>
            handlers.onMessage(ignores === undefined ? bytes : without(bytes), from),
          );
        };
        datagrams.bind(local, { ...handlers, onMessage }, done);
      },
    };
  }

  /**
   * Joins through all other members, and repeats that until one attempt has reached more than half of them. Two groups
   * that have joined like this have a member in common, so the pool cannot stay divided.
   */
  #join(ports: NodePorts, engine: SwimEngine): void {
    const world = this.#world;
    const others = this.#names.filter((name) => name !== ports.name);
    // While a person watches, there are no partitions by themselves, so one reached member is enough.
    const asked = this.#isWatched ? others.slice(0, 1) : others;
    const seeds = asked.map((name) => ({ host: world.addressOf(name), port }));
    engine.join(seeds, (outcome) => {
      if (outcome.ok && outcome.value > 0) {
        world.counters.add('joins');
        const cutOff = this.#names.some((name) => !world.reaches(ports.name, name));
        if (cutOff) world.counters.add('joinsDuringPartition');
      }
      if (outcome.ok && outcome.value > (this.#isWatched ? 0 : this.#names.length / 2)) return;
      ports.clock.setTimer(rejoinMs, () => this.#join(ports, engine));
    });
  }

  #hear(observer: string, { type, member }: MemberHappening): void {
    const { counters } = this.#world;
    if (type === 'Suspect') counters.add('suspicions');
    const key = `${observer}/${member.name}`;
    if (this.#doubted.delete(key) && member.state === 'Alive') counters.add('refutations');
    if (type === 'Suspect' || type === 'Dead') this.#doubted.add(key);
    if (type === 'Dead') counters.add('deaths');
    if (type === 'Dead' && member.name === this.#leaver) counters.add('leavesTakenForDeaths');
    if (type === 'Reaped') this.#checker.reaped(observer, member.name);
    else if (type !== 'Conflict') this.#checker.believes(observer, member);
    else this.#world.fail('nobody disputes a name', `${observer} sees ${member.name} at two addresses`);
  }

  /** A member logs `error` only when it has stopped because of a bug. */
  #logger(name: string): Logger {
    return {
      log: (level, message) => {
        if (level === 'error') this.#world.fail('no member stops by itself', `${name}: ${message}`);
      },
    };
  }
}

/** The world with a planted bug. */
export const swimWorldWith = (mutant: SwimMutant | null): WorldKind =>
  playedKind({
    name: 'swim',
    mustHappen: counted,
    begin: (seed, options) => new SwimRun(seed, options, mutant).play(),
  });

export const swimWorld: WorldKind = swimWorldWith(null);
