/**
 * Simulates metadata: members write, delete, crash and are cut off. Every map must reach all members, and no member may
 * go back to an older version.
 */
import type { Logger } from '@cluster/core';
import { nemesis, type NodePorts, type Process, World } from '@cluster/sim';
import { SwimEngine } from '@cluster/swim/internal';
import { diskIncarnations, parseSwimConfig } from '@cluster/swim/support';
import { pass, type Scenario, until } from '../scenario.ts';
import { pickCounts, playedKind, type SeedOptions, type SeedResult, type WorldKind } from '../world-kind.ts';
import { MetadataChecker, textOf } from './checker.ts';

const sizes = [3, 4, 4, 5, 6];
// Maps are checked only after every so many steps, because checking after each step would take most of the time.
const checkEvery = 7;
const port = 7946;
const timings = {
  probePeriodMs: 200,
  pingTimeoutMs: 80,
  suspectTimeoutMs: 1000,
  gossipPeriodMs: 50,
  pushPullPeriodMs: 3000,
  reconnectPeriodMs: 1500,
  gossipToTheDeadMs: 3000,
  nameReclaimMs: 3000,
  streamTimeoutMs: 1500,
  reapAfterMs: 5000,
  metadata: { periodMs: 600, tombstoneMs: 500, ownerBytesMax: 8192, chunkBytesMax: 12_288 },
};
const faultsMs = 9000;
const rejoinMs = 500;
// Members have to reconnect first, and then exchange their metadata.
const agreeMs = 25_000;
const keys = ['a', 'b', 'c', 'd', 'e', 'f'];
// Such a value does not fit a packet; three of them fill a map.
const largeBytes = 2600;

const counted = [
  'writes',
  'deletes',
  'collected',
  'refusedWrites',
  'largeValues',
  'wholeMaps',
  'newLives',
  'emptyLives',
  'reaped',
  'crashes',
  'restarts',
  'lost',
  'droppedByPartition',
  'duplicated',
  'reordered',
  'partitions',
  'cuts',
  'pauses',
];

/** The ports that a planted bug changes. Without any, the world has no bug. */
export interface MetadataMutant {
  readonly name: string;
  readonly datagrams?: (datagrams: NodePorts['datagrams']) => NodePorts['datagrams'];
}

class MetadataRun {
  readonly #world: World;
  readonly #mutant: MetadataMutant;
  readonly #names: readonly string[];
  readonly #keepsIncarnation: boolean;
  readonly #checker: MetadataChecker;
  readonly #engines = new Map<string, SwimEngine>();
  #turn = 0;

  constructor(seed: number, { trace, started }: SeedOptions, mutant: MetadataMutant) {
    this.#world = new World({ seed, trace });
    started(this.#world);
    this.#mutant = mutant;
    const { prng } = this.#world;
    this.#names = Array.from({ length: prng.pick(sizes) ?? 4 }, (_, i) => `n${i + 1}`);
    this.#keepsIncarnation = prng.chance(0.6);
    this.#checker = new MetadataChecker(this.#world, this.#keepsIncarnation);
  }

  *play(): Scenario<SeedResult> {
    const world = this.#world;
    world.onStep(() => this.#check());
    for (const name of this.#names) world.spawn(name, (ports) => this.#boot(ports));
    world.schedule(
      nemesis(world.prng, {
        nodes: this.#names,
        durationMs: faultsMs,
        everyMs: 500,
        lastsMaxMs: 6500,
        weights: { crashAtDisk: 0, crashTwice: 0, partition: 6, isolate: 4, crash: 6 },
      }),
    );
    this.#operate();
    yield* pass(faultsMs);
    yield* this.#settle();
    return { steps: world.steps, coverage: pickCounts(world, counted) };
  }

  /** Members write, some of them only in some of their runs. */
  #operate(): void {
    const world = this.#world;
    const { prng } = world;
    world.after(prng.exponential(60), () => {
      if (world.nowMs < faultsMs) this.#operate();
      const name = prng.pick(this.#names) ?? '';
      const metadata = this.#engines.get(name)?.metadata;
      if (!world.isUp(name) || metadata === undefined || metadata === null) return;
      const { version, entries } = metadata.map(name);
      const key = prng.pick(keys) ?? '';
      const note = (value: string | null): void =>
        this.#checker.wrote(version.boot, version.counter + 1, key, value);
      // Recorded before the write, because the member itself shows it immediately.
      if (prng.chance(0.4)) {
        if ((entries.get(key)?.value ?? null) === null) return;
        note(null);
        metadata.delete(key);
        return world.counters.add('deletes');
      }
      const isLarge = prng.chance(0.4);
      const value = world.nowMs.toFixed(3).padEnd(isLarge ? largeBytes : 1, '.');
      note(value);
      try {
        metadata.set(key, new TextEncoder().encode(value));
        world.counters.add('writes');
        if (isLarge) world.counters.add('largeValues');
      } catch {
        this.#checker.refused(version.boot);
        world.counters.add('refusedWrites');
      }
    });
  }

  /** After all faults have ended, every member must get the newest version of every map. */
  *#settle(): Scenario {
    const world = this.#world;
    if (yield* until(() => this.#agree(), agreeMs)) return;
    const views = this.#names.map((observer) => {
      const shown = this.#names.map((owner) => this.#shown(observer, owner));
      return `${observer}: ${shown.join(', ')}`;
    });
    world.fail('every member comes to hold the newest of every map', views.join('; '));
    yield* pass(0);
  }

  #agree(): boolean {
    return this.#names.every((owner) =>
      this.#names.every((observer) => this.#shown(observer, owner) === this.#shown(owner, owner)),
    );
  }

  #shown(observer: string, owner: string): string {
    const map = this.#engines.get(observer)?.metadata?.map(owner);
    if (map === undefined) return 'nothing';
    const { epoch, boot, counter } = map.version;
    // Members need not know of a run that has written nothing.
    return counter === 0 ? '' : `${owner} ${epoch}/${boot}/${counter} ${textOf(map)}`;
  }

  #boot(ports: NodePorts): Process {
    const { name, host } = ports;
    const world = this.#world;
    const engine = new SwimEngine(parseSwimConfig({ name, bind: { host, port }, ...timings }), {
      ...ports,
      datagrams: this.#mutant.datagrams?.(ports.datagrams) ?? ports.datagrams,
      incarnations: this.#keepsIncarnation ? diskIncarnations(ports.disk, 'swim') : undefined,
      logger: this.#logger(name),
    });
    engine.onEvent(({ type, member }) => {
      if (type !== 'Reaped') return;
      world.counters.add('reaped');
      this.#checker.reaped(name, member.name);
    });
    engine.start((outcome) => {
      if (!outcome.ok) return world.fail('a member starts', `${name}: ${outcome.error.line}`);
      this.#engines.set(name, engine);
      this.#watch(name, engine);
      this.#join(ports, engine);
    });
    return { stop: () => engine.stop() };
  }

  #watch(name: string, { metadata }: SwimEngine): void {
    if (metadata === null) return this.#world.fail('metadata is on', name);
    this.#checker.started(name, metadata.map(name).version.boot);
    metadata.onChange(({ member }) => this.#checker.shows(name, member, metadata.map(member)));
  }

  /** Checks maps regularly, because some changes cause no event: collected tombstones, and runs that have written nothing yet. */
  #check(): void {
    const world = this.#world;
    if (world.steps % checkEvery !== 0) return;
    const name = this.#names[this.#turn++ % this.#names.length] ?? '';
    const metadata = this.#engines.get(name)?.metadata;
    if (!world.isUp(name) || metadata === undefined || metadata === null) return;
    const owners = metadata.owners();
    const owner = owners[this.#turn % Math.max(1, owners.length)] ?? '';
    const map = metadata.map(owner);
    this.#checker.shows(name, owner, map);
    if (map.collectedTo > 0) world.counters.add('collected');
    if (map.version.counter === 1 && map.entries.size === 0) world.counters.add('emptyLives');
  }

  /** Joins through all others until one attempt has reached more than half of them. */
  #join(ports: NodePorts, engine: SwimEngine): void {
    const seeds = this.#names
      .filter((name) => name !== ports.name)
      .map((name) => ({ host: this.#world.addressOf(name), port }));
    engine.join(seeds, (outcome) => {
      if (outcome.ok && outcome.value > this.#names.length / 2) return;
      ports.clock.setTimer(rejoinMs, () => this.#join(ports, engine));
    });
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

/** The world with a planted bug, or without one. */
export const metadataWorldWith = (mutant: MetadataMutant): WorldKind =>
  playedKind({
    name: 'metadata',
    mustHappen: counted,
    begin: (seed, options) => new MetadataRun(seed, options, mutant).play(),
  });

export const metadataWorld: WorldKind = metadataWorldWith({ name: 'sound' });
