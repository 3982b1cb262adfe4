/** A pool of ours: members in groups of twenty to a process, and each victim in one of its own. */
import type { Remote } from '@cluster/programs';
import { type Usage, usageOf } from '../process/usage.ts';
import type { MemberOrder } from './node-protocol.ts';
import { gossipKey, gossipPort, type PoolSite, type Seat, tags, TestPool } from './pool.ts';
import type { Side } from './private-network.ts';
import type { Sighting } from './sightings.ts';

export const membersOfProcess = 20;

export class OurPool extends TestPool {
  readonly name = 'ours';
  readonly #program: string;
  readonly #groups: Remote[] = [];
  readonly #victims = new Map<string, Remote>();

  constructor(site: PoolSite, program: string) {
    super(site);
    this.#program = program;
  }

  async start(): Promise<void> {
    const { seats } = this.site;
    for (const side of ['near', 'far'] as const)
      for (const members of chunks(seats.filter((seat) => seat.side === side && !seat.isVictim)))
        this.#groups.push(await this.#process(side, members));
    for (const seat of seats) if (seat.isVictim) await this.startAlone(seat);
  }

  override async look(): Promise<void> {
    for (const remote of [...this.#groups, ...this.#victims.values()])
      for (const sighting of await remote.call<Sighting[]>('sightings')) this.sightings.add(sighting);
  }

  async kill(name: string): Promise<void> {
    const victim = this.#victims.get(name);
    this.#victims.delete(name);
    await victim?.kill();
  }

  usage(): Promise<Usage> {
    const pids = this.#groups.map(({ pid }) => pid);
    return usageOf(pids, this.site.seats.length - this.#victims.size);
  }

  override async usageAlone(): Promise<Usage | null> {
    const pids = [...this.#victims.values()].map(({ pid }) => pid);
    return pids.length === 0 ? null : await usageOf(pids);
  }

  async startAlone(seat: Seat): Promise<void> {
    this.#victims.set(seat.name, await this.#process(seat.side, [seat]));
  }

  async #process(side: Side, members: readonly Seat[]): Promise<Remote> {
    const name = `ours ${members.map((seat) => seat.name).join(' ')}`;
    const remote = this.site.place.start(name, this.#program, { core: 0, prefix: this.prefixOf(side) });
    const orders = members.map((seat): MemberOrder => ({
      config: memberConfig(seat),
      seeds: this.seedsOf(seat),
    }));
    await remote.call('start', orders);
    return remote;
  }
}

export const memberConfig = ({ name, host }: Seat): MemberOrder['config'] => ({
  preset: 'lan',
  name,
  bind: { host, port: gossipPort },
  gossipKeys: [gossipKey],
  tags,
});

export const chunks = (members: readonly Seat[]): Seat[][] =>
  Array.from({ length: Math.ceil(members.length / membersOfProcess) }, (_, i) =>
    members.slice(i * membersOfProcess, (i + 1) * membersOfProcess),
  );
