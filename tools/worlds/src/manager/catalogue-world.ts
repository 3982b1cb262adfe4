/**
 * Simulates `manager.catalogue` on three or five voters and a gateway, whose operator keeps restarting them with other `shards`, wipes them
 * and restores the cluster. The main log is a model: entries commit slowly or are lost with their leader, and every node lags.
 */
import { ClusterError, type Prng } from '@cluster/core';
import { decodeJson, encodeJson, plainEqual } from '@cluster/core/support';
import {
  CatalogueEngine,
  type CatalogueEngineOptions,
  catalogueIn,
  type CatalogueRecord,
  catalogueSchema,
  countedShards,
  shardSettingsSchema,
} from '@cluster/manager/internal';
import { nemesis, type NodePorts, type Process, World } from '@cluster/sim';
import { pass, passForever, type Scenario } from '../scenario.ts';
import { pickCounts, playedKind, type SeedOptions, type SeedResult, type WorldKind } from '../world-kind.ts';
import { simulatedCalls } from './calls.ts';

type Setting = CatalogueEngineOptions['declared'];
type Annotations = ReadonlyMap<string, number>;

/** A planted bug. */
export interface CatalogueMutant {
  readonly name: string;
  readonly change?: (options: CatalogueEngineOptions) => Partial<CatalogueEngineOptions>;
}

export const catalogueInvariants = {
  oneCount: 'all nodes adopt the same count, also after a restore or a leader of 0.7',
  kept: 'a shard that one voter always lists is never retired',
  converges: 'after the faults, the main log records what the voters list, and no node polls any more',
} as const;

const times = { faultsMs: 30_000, calmMs: 40_000, stepMs: 250, callMs: 1000 };
const mustHappen = [
  'counts',
  'retirements',
  'lostEntries',
  'olderLeaders',
  'restores',
  'fetches',
  'crashes',
  'partitions',
];
const accepted = { expected: 'catalogue message', bytesMax: 65_536 };
const gateway = 'gateway';
/** `n1` always lists it. */
const keptGroup = 3;
const noLeader = new ClusterError({
  code: 'SIM_CALL',
  fault: 'environment',
  message: 'The barrier failed.',
  advice: 'None.',
  retry: 'safe',
});

const listOf = (groups: readonly number[]): Setting => ({
  count: null,
  shards: groups.map((group) => ({ group, name: `tenant${group}` })),
});
const countOf = (count: number): Setting => ({ count, shards: countedShards(count) });

class Run {
  readonly #world: World;
  readonly #prng: Prng;
  readonly #mutant: CatalogueMutant;
  readonly #isWatched: boolean;
  readonly #isCounted: boolean;
  readonly #voters: readonly string[];
  readonly #settings = new Map<string, Setting>();
  readonly #stored = new Map<string, CatalogueRecord>();
  readonly #running = new Map<string, { readonly engine: CatalogueEngine; readonly notify: () => void }>();
  #committed: Annotations = new Map();
  #pending: Annotations[] = [];
  #leader = 'n1';
  #wasRestored = false;
  #count: number | null = null;

  constructor(seed: number, { trace, started, nodes, watched }: SeedOptions, mutant: CatalogueMutant) {
    this.#world = new World({ seed, trace, ...(watched === undefined ? {} : { network: watched }) });
    started(this.#world);
    const prng = (this.#prng = this.#world.prng.fork('catalogue'));
    this.#mutant = mutant;
    this.#isWatched = watched !== undefined;
    this.#isCounted = prng.chance(0.5);
    this.#voters = Array.from({ length: nodes ?? (prng.chance(0.7) ? 3 : 5) }, (_, i) => `n${i + 1}`);
  }

  *play(): Scenario<SeedResult> {
    const world = this.#world;
    const nodes = [...this.#voters, gateway];
    for (const name of nodes) {
      this.#settings.set(name, this.#anySetting(name));
      world.spawn(name, (ports) => this.#boot(ports));
    }
    if (this.#isWatched) {
      yield* this.#calm();
      return yield* passForever();
    }
    const weights = { crashAtDisk: 0, crashTwice: 0 };
    world.schedule(
      nemesis(world.prng, { nodes, durationMs: times.faultsMs, everyMs: 6000, lastsMaxMs: 5000, weights }),
    );
    for (; world.nowMs < times.faultsMs; yield* pass(times.stepMs)) this.#disturb();
    yield* this.#calm();
    const agreed = this.#isCounted ? countOf(this.#count ?? 2) : listOf([keptGroup]);
    yield* this.#converge(nodes, agreed);
    // The leader's own settings give it no reason to poll.
    if (!this.#isCounted && this.#voters.length > 2)
      yield* this.#converge(
        nodes.filter((name) => name !== this.#leader),
        listOf([keptGroup, 9]),
      );
    return { steps: world.steps, coverage: pickCounts(world, mustHappen) };
  }

  *#calm(): Scenario {
    for (let ms = 0; ms < times.calmMs; ms += times.stepMs) {
      this.#commit();
      yield* pass(times.stepMs);
    }
  }

  *#converge(nodes: readonly string[], setting: Setting): Scenario {
    for (const name of nodes) this.#restart(name, setting);
    yield* this.#calm();
    const recorded = catalogueIn(this.#committed);
    const polling = [...this.#running].flatMap(([name, { engine }]) => (engine.isSettled ? [] : name));
    if (!plainEqual(recorded?.shards, setting.shards) || polling.length > 0)
      this.#world.fail(catalogueInvariants.converges, JSON.stringify({ recorded, polling }));
  }

  #anySetting(name: string): Setting {
    const prng = this.#prng;
    if (this.#isCounted) return countOf(prng.between(1, 3));
    return listOf(
      [keptGroup, 4, 5].filter((group) => (name === 'n1' && group === keptGroup) || prng.chance(0.4)),
    );
  }

  #restart(name: string, setting: Setting): void {
    this.#settings.set(name, setting);
    if (this.#world.isUp(name)) this.#world.crash(name);
    this.#world.restart(name);
  }

  #disturb(): void {
    const [world, prng] = [this.#world, this.#prng];
    const name = prng.pick(this.#voters.filter((id) => world.isUp(id)));
    if (name === undefined) return;
    if (this.#pending.length > 0 && name !== this.#leader && prng.chance(0.5)) {
      // The leader is lost with its disk while an entry is in flight, and the voters return with other settings.
      if (this.#committed.size > 0 || !this.#wasRestored) this.#stored.delete(this.#leader);
      const setting = this.#anySetting('n1');
      this.#leader = '';
      for (const id of this.#voters) if (id !== name && world.isUp(id)) this.#restart(id, setting);
      this.#restart(name, setting);
      return this.#elect(name);
    }
    if (prng.chance(0.15)) this.#commit();
    if (prng.chance(0.25)) {
      // A restored cluster whose voters are wiped before its first commit has lost its data too.
      if (prng.chance(0.2) && this.#committed.size > 0) this.#stored.delete(name);
      this.#restart(name, this.#anySetting(name));
    }
    if (!world.isUp(this.#leader) || prng.chance(0.05)) this.#elect(name);
    const backup = catalogueIn(this.#committed);
    if (backup !== null && prng.chance(0.01)) {
      world.counters.add('restores');
      this.#wasRestored = true;
      [this.#committed, this.#pending] = [new Map(), []];
      for (const id of this.#voters) this.#stored.set(id, backup);
      for (const id of this.#voters) if (world.isUp(id)) this.#restart(id, this.#anySetting(id));
    }
  }

  #elect(name: string): void {
    const { counters } = this.#world;
    if (this.#pending.splice(this.#prng.below(2)).length > 0) counters.add('lostEntries');
    if (this.#prng.chance(0.2)) {
      counters.add('olderLeaders');
      this.#pending.push(
        new Map(
          [...(this.#pending.at(-1) ?? this.#committed)].filter(([key]) => /^group\/\d+(\/log)?$/.test(key)),
        ),
      );
    }
    this.#leader = name;
    for (const { notify } of this.#running.values()) notify();
  }

  #commit(): void {
    const entry = this.#pending.shift();
    if (entry === undefined) return;
    this.#committed = entry;
    for (const { notify } of this.#running.values()) notify();
  }

  #check(name: string, { count, retired }: CatalogueRecord): void {
    const world = this.#world;
    if (count !== null) world.counters.add('counts');
    if (retired.length > 0) world.counters.add('retirements');
    if (count !== (this.#count ??= count))
      world.fail(catalogueInvariants.oneCount, `${name} has ${count} after ${this.#count}`);
    if (retired.some(({ group }) => group === keptGroup)) world.fail(catalogueInvariants.kept, name);
  }

  #boot(ports: NodePorts): Process {
    const { name, clock, tracer } = ports;
    const [world, prng, voters] = [this.#world, this.#prng, this.#voters];
    const declared = this.#settings.get(name) as Setting;
    const [surveys, fetches] = [simulatedCalls(ports, 'surveys'), simulatedCalls(ports, 'fetches')];
    let seen = this.#committed;
    const catchUp = (): void => {
      seen = this.#committed;
      engine.refresh();
    };
    const report = () => ({ ...declared, started: [], log: 'main', stored: options.stored() });
    const sound: CatalogueEngineOptions = {
      nodeId: name,
      clock,
      tracer,
      declared,
      // Also the shard that `n1` keeps: the request alone must not retire it.
      retiring: [keptGroup, 4, 5],
      log: {
        view: () => {
          if (name === gateway) return null;
          const isLeader = name === this.#leader;
          const annotations = isLeader ? (this.#pending.at(-1) ?? this.#committed) : seen;
          const isCommitted = !isLeader || this.#pending.length === 0;
          return {
            log: 'main',
            term: 1,
            hasLeader: true,
            voters,
            initialVoters: voters,
            learners: [],
            isLeader,
            isCommitted,
            annotations,
          };
        },
        barrier: (_timeoutMs, done) =>
          void clock.setTimer(prng.below(100), () => {
            if (!world.isUp(this.#leader)) return done({ ok: false, error: noLeader });
            if (seen !== this.#committed) catchUp();
            done({ ok: true, value: null });
          }),
        annotate: (annotations) => this.#pending.push(annotations) > 0,
      },
      stored: () => this.#stored.get(name) ?? null,
      ask: (to, isOutdated, done) =>
        to === name
          ? done(report())
          : surveys.ask(to, Uint8Array.of(Number(isOutdated)), times.callMs, (outcome) =>
              done(outcome.ok ? decodeJson(shardSettingsSchema, outcome.value, accepted) : null),
            ),
      fetch: (done) =>
        fetches.ask(prng.pick(voters) as string, new Uint8Array(0), times.callMs, (outcome) =>
          done(outcome.ok ? decodeJson(catalogueSchema.nullable(), outcome.value, accepted) : null),
        ),
      adopt: (record, isMember) => {
        this.#check(name, record);
        if (!isMember) world.counters.add('fetches');
        else if (record.shards.length + record.retired.length > 0) this.#stored.set(name, record);
      },
      onBug: (error) => world.fail('no core throws', `${name}: ${String(error)}`),
    };
    const options: CatalogueEngineOptions = { ...sound, ...this.#mutant.change?.(sound) };
    const engine = new CatalogueEngine(options);
    surveys.serve((_from, bytes, done) => {
      if (bytes[0] === 1 && name === this.#leader) engine.request();
      done({ ok: true, value: encodeJson(report()) });
    });
    fetches.serve((_from, _bytes, done) => done({ ok: true, value: encodeJson(sound.stored()) }));
    this.#running.set(name, { engine, notify: () => void clock.setTimer(prng.below(400), catchUp) });
    engine.refresh();
    return {
      stop: () => {
        this.#running.delete(name);
        engine.stop();
      },
    };
  }
}

/** The world with a planted bug, or without one. */
export const catalogueWorldWith = (mutant: CatalogueMutant): WorldKind =>
  playedKind({
    name: 'catalogue',
    mustHappen,
    begin: (seed, options) => new Run(seed, options, mutant).play(),
  });

export const catalogueWorld: WorldKind = catalogueWorldWith({ name: 'sound' });
