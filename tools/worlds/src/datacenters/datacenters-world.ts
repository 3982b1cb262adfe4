/**
 * Three distant datacenters of two nodes each, with a client in each. One is partitioned, and then reconnected. Whole nodes, as
 * `create()` makes them, in virtual time. The demo runs it once; `sim` runs it with other partitions, too.
 */
import { simulatedManager } from '@cluster/manager/simulated';
import type { Fault, NodePorts, OwnWorld, World } from '@cluster/sim';
import { Tally } from '../manager/tally.ts';

type Manager = ReturnType<typeof simulatedManager>;

const datacenters = ['east', 'west', 'north'] as const;
type Datacenter = (typeof datacenters)[number];
/** Round-trip time between two of them. */
const roundTripsMs = [
  ['east', 'west', 30],
  ['west', 'north', 80],
  ['east', 'north', 120],
] as const;
const nodesOf = (datacenter: Datacenter): readonly string[] => [`${datacenter}1`, `${datacenter}2`];
const names = datacenters.flatMap(nodesOf);
const datacenterOf = (name: string): string => name.slice(0, -1);

const writeEveryMs = 100;
const callTimeoutMs = 3000;

/** How a datacenter is cut off: from both others, from one of them, or in one direction. */
const cuts = {
  whole: (inside, outside) => [{ type: 'partition', sides: [inside, outside] }],
  fromOne: (inside, outside) => [
    { type: 'partition', sides: [inside, outside.slice(0, 2)], isBridged: true },
  ],
  unheard: (inside, outside) => inside.flatMap((from) => outside.map((to) => ({ type: 'cut', from, to }))),
  deaf: (inside, outside) => inside.flatMap((to) => outside.map((from) => ({ type: 'cut', from, to }))),
} satisfies Record<string, (inside: readonly string[], outside: readonly string[]) => readonly Fault[]>;

export interface DatacentersPlan {
  readonly cut: keyof typeof cuts;
  /** How long all are connected before the cut, and how long it lasts. */
  readonly beforeMs: number;
  readonly cutMs: number;
  readonly readEveryMs: number;
  /** How long recovery may take after the partition. Default: 20 s. */
  readonly calmMs?: number;
  /** A planted bug: the voters of a node are only itself and its neighbour, or a node loses writes. */
  readonly bug?: 'ownMajority' | 'writesForgotten';
}

/** What the clients saw. */
export interface DatacentersSummary {
  readonly cutOff: string;
  readonly writes: number;
  /** Writes that were acknowledged and are not there. */
  readonly lost: number;
  readonly reads: number;
  /** Share of the reads that a node in the client's datacentre has answered. */
  readonly nearShare: number;
  /** From the partition until a client elsewhere could write, and from its end until the partitioned client could. */
  readonly writesAgainMs: number;
  readonly backAgainMs: number;
}

class Datacenters {
  readonly #world: World;
  readonly #nodes = new Map<string, { readonly manager: Manager; readonly tally: Tally }>();
  readonly #acknowledged: {
    readonly key: string;
    readonly from: Datacenter;
    readonly begunMs: number;
    readonly doneMs: number;
  }[] = [];
  readonly #plan: DatacentersPlan;
  /** By term. */
  readonly #leaders = new Map<number, string>();
  #written = 0;
  /** Whether each read was answered in the datacentre of its client. */
  readonly #reads: boolean[] = [];
  #underWay = 0;
  #isOpen = true;

  constructor(world: World, plan: DatacentersPlan) {
    this.#world = world;
    this.#plan = plan;
  }

  async play(): Promise<DatacentersSummary> {
    const world = this.#world;
    const { cut, beforeMs, cutMs, bug } = this.#plan;
    for (const name of names) world.spawn(name, (ports) => this.#boot(ports), { down: true });
    for (const name of names) world.restart(name);
    for (const [a, b, roundTripMs] of roundTripsMs)
      for (const one of nodesOf(a))
        for (const other of nodesOf(b)) {
          const options = { delayMinMs: roundTripMs / 2, delayMeanMs: roundTripMs / 2 + 0.5 };
          world.setLink(one, other, options);
          world.setLink(other, one, options);
        }
    await world.settle(Promise.all([...this.#nodes.values()].map(({ manager }) => manager.start())));
    // Until a replica has the log, its reads have to go elsewhere.
    await world.settle(Promise.all(names.map((name) => this.#writeAt(name))));
    for (const datacenter of datacenters) this.#ask(datacenter);
    await world.pass(beforeMs);
    // Partitioning the leader has the most effect.
    const [leader] = this.#checkLeaders();
    const cutOff = datacenterOf(
      leader !== undefined && world.prng.chance(0.5) ? leader : (world.prng.pick(names) ?? ''),
    ) as Datacenter;
    const cutAtMs = world.nowMs;
    const others = names.filter((name) => datacenterOf(name) !== cutOff);
    world.schedule([
      ...cuts[cut](nodesOf(cutOff), world.prng.chance(0.5) ? others : others.toReversed()).map((fault) => ({
        ...fault,
        atMs: 0,
      })),
      { atMs: cutMs, type: 'heal' },
    ]);
    await world.pass(cutMs);
    if (bug === 'writesForgotten') this.#nodes.get('west2')?.tally.counts.clear();
    const againAfter = (ms: number, isMeant: (from: Datacenter) => boolean): number =>
      Math.min(
        ...this.#acknowledged
          .filter(({ begunMs, from }) => begunMs >= ms && isMeant(from))
          .map(({ doneMs }) => doneMs - ms),
      );
    await this.#until('every datacenter writes again', () =>
      datacenters.filter((one) => againAfter(cutAtMs + cutMs, (from) => from === one) === Infinity),
    );
    this.#isOpen = false;
    await this.#until('every call ends', () => (this.#underWay > 0 ? [`${this.#underWay} are open`] : []));
    await this.#until('nothing acknowledged is lost', () => this.#lost());
    await this.#until('there is one leader in the end', () => {
      const leaders = this.#checkLeaders();
      return leaders.length === 1 ? [] : [`${leaders.length} nodes lead`];
    });
    world.counters.add('leaderChanges', this.#leaders.size - 1);
    return {
      cutOff,
      writes: this.#acknowledged.length,
      lost: this.#lost().length,
      reads: this.#reads.length,
      nearShare: this.#reads.filter(Boolean).length / this.#reads.length,
      writesAgainMs: againAfter(cutAtMs, (from) => from !== cutOff),
      backAgainMs: againAfter(cutAtMs + cutMs, (from) => from === cutOff),
    };
  }

  #boot(ports: NodePorts): object {
    const { name } = ports;
    const tally = new Tally(this.#world);
    const join = names
      .filter((other) => other !== name)
      .map((other) => `${this.#world.addressOf(other)}:7946`);
    const datacenter = datacenterOf(name) as Datacenter;
    const voters = this.#plan.bug === 'ownMajority' ? [...nodesOf(datacenter)] : names;
    const config = { voters, join, datacenter };
    this.#nodes.set(name, { manager: simulatedManager(ports, { database: tally, config }), tally });
    return {};
  }

  async #writeAt(name: string): Promise<void> {
    const { manager } = this.#nodes.get(name) ?? {};
    for (;;) {
      const first = await manager
        ?.query(`first at ${name} ${++this.#written}`, { timeoutMs: callTimeoutMs })
        .catch(() => null);
      if (first) return;
      await this.#world.wait(100);
    }
  }

  /** The client of a datacentre, which asks a node there. */
  #ask(from: Datacenter): void {
    const world = this.#world;
    const query = async (text: string): Promise<string> => {
      const { manager } = this.#nodes.get(world.prng.pick(nodesOf(from)) ?? '') ?? {};
      this.#underWay++;
      try {
        return (
          (await manager?.query(text, { timeoutMs: callTimeoutMs, consistency: 'read-your-writes' }))
            ?.nodeId ?? ''
        );
      } finally {
        this.#underWay--;
      }
    };
    const write = (): void => {
      const [key, begunMs] = [`w${++this.#written}`, world.nowMs];
      query(key)
        .then(() => void this.#acknowledged.push({ key, from, begunMs, doneMs: world.nowMs }))
        // Whether it was written is not known.
        .catch(() => undefined);
      this.#checkLeaders();
      if (this.#isOpen) world.after(world.prng.exponential(writeEveryMs), write);
    };
    const isNear = async (): Promise<boolean> => datacenterOf(await query('read first')) === from;
    const read = (): void => {
      isNear()
        .then((near) => void this.#reads.push(near))
        .catch(() => undefined);
      if (this.#isOpen) world.after(world.prng.exponential(this.#plan.readEveryMs), read);
    };
    write();
    read();
  }

  /** @returns the nodes that consider themselves the leader. */
  #checkLeaders(): readonly string[] {
    return [...this.#nodes].flatMap(([name, { manager }]) => {
      const { role, term } = manager.leadership.status();
      if (role !== 'leader') return [];
      const other = this.#leaders.get(term) ?? name;
      if (other !== name) this.#world.fail('a term has one leader', `${other} and ${name} lead term ${term}`);
      this.#leaders.set(term, name);
      return [name];
    });
  }

  #lost(): readonly string[] {
    return this.#acknowledged.flatMap(({ key }) =>
      [...this.#nodes.values()].every(({ tally }) => tally.counts.has(key)) ? [] : [key],
    );
  }

  /** Waits until no violation of the rule is left. */
  async #until(rule: string, left: () => readonly string[]): Promise<void> {
    for (let waitedMs = 0; left().length > 0; waitedMs += 50) {
      if (waitedMs >= (this.#plan.calmMs ?? 20_000)) this.#world.fail(rule, left().join(', '));
      await this.#world.pass(50);
    }
  }
}

export const playDatacenters = (world: World, plan: DatacentersPlan): Promise<DatacentersSummary> =>
  new Datacenters(world, plan).play();

export default {
  run: async (world) => {
    const { prng } = world;
    const { writes, reads } = await playDatacenters(world, {
      cut: prng.pick(['whole', 'whole', 'fromOne', 'unheard', 'deaf'] as const) ?? 'whole',
      beforeMs: 200 * prng.float(),
      // Most partitions last for about one election. A few last until the remote members are declared dead.
      cutMs: (prng.chance(0.01) ? 20_000 : 1000) * prng.float(),
      readEveryMs: 500,
    });
    world.counters.add('writes', writes);
    world.counters.add('reads', reads);
  },
  mustHappen: ['writes', 'reads', 'leaderChanges', 'partitions', 'cuts'],
} satisfies OwnWorld;
