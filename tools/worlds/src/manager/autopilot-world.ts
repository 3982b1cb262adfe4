/**
 * Simulates `manager.autopilot` on five to nine nodes in up to three datacenters, some of which are lost for good. The Raft group is a
 * model that commits whatever its leader asks for while a majority is reachable, so every bad plan shows. The `cluster` world uses real
 * groups.
 */
import { ClusterError, type Done, type Prng } from '@cluster/core';
import {
  AutopilotEngine,
  type AutopilotPorts,
  type Change,
  type LeaderView,
} from '@cluster/manager/internal';
import { nemesis, type NodePorts, type Process, World } from '@cluster/sim';
import { pass, passForever, type Scenario } from '../scenario.ts';
import { pickCounts, playedKind, type SeedOptions, type SeedResult, type WorldKind } from '../world-kind.ts';

/** A planted bug. */
export interface AutopilotMutant {
  readonly name: string;
  readonly planted?: AutopilotPorts['planted'];
  readonly replaceAfterMs?: number;
  /** Every election seems to restart all nodes. */
  readonly forgetsDowntime?: boolean;
}

export const autopilotInvariants = {
  oneChange: 'one node is promoted at a time',
  quorum: 'no change is attempted without a quorum',
  noShrinking: 'the voters never fall below the expected number',
  patience: 'a voter is replaced only after replaceAfterMs',
  converges: 'after the faults, the expected voters are up and spread',
} as const;

/** A tenth of the defaults, except for `replaceAfterMs`. */
const times = { secondMs: 100, tickMs: 20, replaceAfterMs: 600, faultsMs: 8000, calmMs: 15_000 };
const mustHappen = [
  'grow',
  'replace',
  'spread',
  'failed',
  'stalled',
  'surplus',
  'elections',
  'nodesLost',
  'crashes',
  'pauses',
  'partitions',
];
const refused = new ClusterError({
  code: 'SIM_CALL',
  fault: 'environment',
  message: 'The change was not committed.',
  advice: 'None.',
});

class Run {
  readonly #world: World;
  readonly #prng: Prng;
  readonly #mutant: AutopilotMutant;
  readonly #isWatched: boolean;
  readonly #expect: number;
  readonly #places: ReadonlyMap<string, { readonly datacenter: string; readonly rack: string }>;
  readonly #lost = new Set<string>();
  readonly #voters = new Set(['n1']);
  readonly #staged = new Set<string>();
  /** When a leader last saw each node up. */
  readonly #seenUpMs = new Map<string, number>();
  readonly #onElection = new Map<string, () => void>();
  /** A spare that responds, but never catches up. */
  readonly #stuck: string | null;
  /** While a voter is lost, the others elect more often than `replaceAfterMs`. */
  readonly #electsOften: boolean;
  #electedMs = 0;
  #leader: string | null = null;
  #term = 0;
  #changedMs = 0;

  constructor(seed: number, { trace, started, nodes, watched }: SeedOptions, mutant: AutopilotMutant) {
    this.#world = new World({ seed, trace, ...(watched === undefined ? {} : { network: watched }) });
    started(this.#world);
    const prng = (this.#prng = this.#world.prng.fork('autopilot'));
    this.#mutant = mutant;
    this.#isWatched = watched !== undefined;
    const size = nodes ?? prng.between(5, 9);
    this.#expect = size >= 7 && prng.chance(0.5) ? 5 : 3;
    const datacenters = prng.between(1, 3);
    const place = () => ({ datacenter: `dc${prng.below(datacenters)}`, rack: `rack${prng.below(2)}` });
    this.#places = new Map(Array.from({ length: size }, (_, i) => [`n${i + 1}`, place()]));
    this.#stuck = !this.#isWatched && size >= this.#expect + 3 && prng.chance(0.4) ? 'n2' : null;
    this.#electsOften = prng.chance(0.3);
  }

  *play(): Scenario<SeedResult> {
    const world = this.#world;
    const names = [...this.#places.keys()];
    for (const name of names) {
      world.spawn(name, (ports) => this.#boot(ports), { down: true });
      world.after(
        name === 'n1' ? 0 : 2000 * this.#prng.float(),
        () => world.isUp(name) || world.restart(name),
      );
    }
    this.#tick();
    if (this.#isWatched) return yield* passForever();
    const weights = { crashAtDisk: 0, crashTwice: 0, network: 0, link: 0, slow: 0 };
    world.schedule(
      nemesis(world.prng, {
        nodes: names,
        durationMs: times.faultsMs,
        everyMs: 700,
        lastsMaxMs: 2000,
        weights,
      }),
    );
    for (const atMs of [3000, 6000]) world.after(atMs, () => this.#loseVoter());
    yield* pass(times.faultsMs);
    const isOver = (): boolean =>
      this.#open() === null && world.nowMs - Math.max(this.#changedMs, times.faultsMs) > 20 * times.secondMs;
    for (let waitedMs = 0; !isOver(); waitedMs += 100) {
      if (waitedMs === times.calmMs)
        world.fail(autopilotInvariants.converges, this.#open() ?? 'the voters keep changing');
      yield* pass(100);
    }
    return { steps: world.steps, coverage: pickCounts(world, mustHappen) };
  }

  #boot({ name, clock, tracer }: NodePorts): Process {
    const later = (work: () => void): void => void clock.setTimer(1 + 30 * this.#prng.float(), work);
    const engine = new AutopilotEngine({
      nodeId: name,
      clock,
      tracer,
      expect: this.#expect,
      replaceAfterMs: this.#mutant.replaceAfterMs ?? times.replaceAfterMs,
      secondMs: times.secondMs,
      ...(this.#mutant.planted === undefined ? {} : { planted: this.#mutant.planted }),
      view: () => this.#viewOf(name),
      followerView: () => this.#followerViewOf(name),
      isEligible: (id, done) => later(() => done({ ok: true, value: this.#reaches(name, id) })),
      change: (change, done) => this.#change(name, change, (outcome) => later(() => done(outcome))),
      onBug: (error) => this.#world.fail('no core throws', `${name}: ${String(error)}`),
    });
    engine.observe();
    this.#onElection.set(name, () => void clock.setTimer(0, () => engine.observe()));
    return { stop: () => engine.stop() };
  }

  #reaches(from: string, to: string): boolean {
    const world = this.#world;
    const runs = (name: string): boolean =>
      world.isUp(name) && !world.isPaused(name) && !this.#lost.has(name);
    return runs(from) && runs(to) && (from === to || (world.reaches(from, to) && world.reaches(to, from)));
  }

  #hasQuorum(name: string): boolean {
    return 2 * [...this.#voters].filter((voter) => this.#reaches(name, voter)).length > this.#voters.size;
  }

  /** Elects a leader when needed, and promotes learners. A leader without a quorum stays until another one is elected. */
  #tick(): void {
    this.#world.after(times.tickMs, () => this.#tick());
    const isDeposed =
      this.#electsOften &&
      this.#world.nowMs - this.#electedMs > times.replaceAfterMs / 2 &&
      [...this.#lost].some((id) => this.#voters.has(id));
    if (this.#leader === null || isDeposed || !this.#hasQuorum(this.#leader)) {
      const next = this.#prng.pick([...this.#voters].filter((voter) => this.#hasQuorum(voter)));
      if (next === undefined || !(isDeposed || this.#prng.chance(0.3))) return;
      [this.#leader, this.#term] = [next, this.#term + 1];
      this.#world.counters.add('elections');
      this.#electedMs = this.#world.nowMs;
      for (const voter of this.#voters) if (this.#reaches(next, voter)) this.#onElection.get(voter)?.();
      return;
    }
    for (const id of this.#staged)
      if (
        id !== this.#stuck &&
        this.#reaches(this.#leader, id) &&
        this.#prng.chance(0.1) &&
        this.#staged.delete(id)
      )
        this.#voters.add(id);
  }

  #viewOf(name: string): LeaderView | null {
    if (this.#leader !== name || this.#lost.has(name)) return null;
    const servers = Array.from(this.#places, ([id, place]) => {
      const isUp = this.#reaches(name, id);
      if (isUp) this.#seenUpMs.set(id, this.#world.nowMs);
      const role = this.#voters.has(id) ? 'voter' : this.#staged.has(id) ? 'staged' : 'spare';
      return { id, role, isUp, incarnation: this.#incarnationOf(id), isManaged: true, ...place } as const;
    });
    return { term: this.#term, isCommitted: true, servers };
  }

  /** Gossip spreads what any leader has seen: a node that was up has a new incarnation. */
  #incarnationOf(id: string): number {
    return this.#mutant.forgetsDowntime === true ? this.#term : (this.#seenUpMs.get(id) ?? 0);
  }

  #followerViewOf(name: string): ReturnType<AutopilotPorts['followerView']> {
    if (this.#leader === null || !this.#voters.has(name) || !this.#reaches(name, this.#leader)) return null;
    return [...this.#voters, ...this.#staged].map((id) => ({
      id,
      isUp: this.#reaches(name, id),
      incarnation: this.#incarnationOf(id),
    }));
  }

  #change(name: string, { action, nodeId, reason }: Change, done: Done<void>): void {
    const world = this.#world;
    const fail = (invariant: string): void =>
      world.fail(invariant, `${name} wants to ${action} ${nodeId} (${reason})`);
    // A removal is decided in the same instant as the observation. A promotion first waits for the spare's response.
    if (action === 'remove' && !this.#hasQuorum(name)) fail(autopilotInvariants.quorum);
    if (this.#leader !== name || !this.#hasQuorum(name)) return done({ ok: false, error: refused });
    // Clocks drift by some percent.
    const downMs = world.nowMs - (this.#seenUpMs.get(nodeId) ?? 0);
    if (reason === 'failed' && downMs < 0.9 * times.replaceAfterMs) fail(autopilotInvariants.patience);
    if (action === 'promote' && this.#staged.size > 0) fail(autopilotInvariants.oneChange);
    if (action === 'remove' && this.#voters.has(nodeId) && this.#voters.size <= this.#expect)
      fail(autopilotInvariants.noShrinking);
    if (action === 'promote') this.#staged.add(nodeId);
    else for (const members of [this.#voters, this.#staged]) members.delete(nodeId);
    world.counters.add(reason);
    this.#changedMs = world.nowMs;
    // The leader may not learn that the change was committed.
    done(this.#prng.chance(0.9) ? { ok: true, value: undefined } : { ok: false, error: refused });
  }

  /** Only while the loss leaves a majority and a spare: otherwise nothing could repair it. */
  #loseVoter(): void {
    const isWhole =
      this.#voters.size >= this.#expect &&
      [...this.#voters, ...this.#staged].every((id) => !this.#lost.has(id));
    if (!isWhole) return;
    this.#lost.add(this.#prng.pick([...this.#voters]) as string);
    this.#world.counters.add('nodesLost');
  }

  #open(): string | null {
    const voters = [...this.#voters];
    if (
      voters.length !== this.#expect ||
      [...this.#staged].some((id) => id !== this.#stuck) ||
      voters.some((id) => this.#lost.has(id))
    )
      return `the voters are ${voters.join(', ')}`;
    const live = [...this.#places.keys()].filter((id) => !this.#lost.has(id) && id !== this.#stuck);
    const datacenters = (ids: readonly string[]): number =>
      new Set(ids.map((id) => this.#places.get(id)?.datacenter)).size;
    return datacenters(voters) < Math.min(this.#expect, datacenters(live))
      ? `${voters.join(', ')} are not spread`
      : null;
  }
}

/** The world with a planted bug, or without one. */
export const autopilotWorldWith = (mutant: AutopilotMutant): WorldKind =>
  playedKind({
    name: 'autopilot',
    mustHappen,
    begin: (seed, options) => new Run(seed, options, mutant).play(),
  });

export const autopilotWorld: WorldKind = autopilotWorldWith({ name: 'sound' });
