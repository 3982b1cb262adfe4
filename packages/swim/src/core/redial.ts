/**
 * Redials the seeds while they are not members: see `seed.machine.ts`.
 *
 * A redial is an ordinary ping for the seed's name, with a reserved sequence number. Every implementation ignores a ping for another name,
 * so a reused address merges nothing, and the same ping can tell the other members who is dialing. The seed responds by rejoining
 * (`Rejoin.pinged`). memberlist sends an ack instead, and this member then starts the push/pull.
 */
import { type ActionOf, type Address, formatAddress, MachineTable, type Sink, Stepper } from '@cluster/core';
import type { CheckpointOf } from '@cluster/core/support';
import type { CoreContext } from './core-context.ts';
import type { SwimEffect } from './effects.ts';
import type { Exchanges } from './exchanges.ts';
import type { Membership } from './membership.ts';
import { type PeerRecord, type Ping, sameAddress } from './messages.ts';
import type { Prober } from './prober.ts';
import { seedMachine } from './seed.machine.ts';

type Out = Sink<SwimEffect>;
type Located = Pick<PeerRecord, 'name' | 'address' | 'state'>;

interface Seed {
  address: Address;
  /** The other member that dials this seed, and when it said so. */
  dialer: { readonly name: string; readonly atMs: number } | null;
}

/** The sequence number that marks a ping as a redial. */
export const redialSeqNo = 0xffff_fffe;
/** A seed is back within one `rejoinPeriodMs` even if some pings are lost. */
export const dialsPerPeriod = 5;
/** In dial periods, for each doubling of the rank: the last of a thousand members waits 2.5 periods. */
const waitPerDoubling = 0.25;
const seedTimer = 'redial/';
const stepper = new Stepper(seedMachine);

const isUp = ({ state }: Located): boolean => state === 'alive' || state === 'suspect';

export class Redial {
  readonly #context: CoreContext;
  readonly #members: Membership;
  readonly #prober: Prober;
  readonly #exchanges: Exchanges;
  readonly #states: MachineTable<typeof seedMachine, SwimEffect>;
  /** By name; at most `seedsMax`. */
  #seeds = new Map<string, Seed>();
  /** The last `seedsMax` addresses that were given to `join`, newest first. */
  #given: readonly Address[] = [];
  /** The members that the current input has changed. */
  readonly #changed = new Set<string>();

  constructor(context: CoreContext, members: Membership, prober: Prober, exchanges: Exchanges) {
    this.#context = context;
    this.#members = members;
    this.#prober = prober;
    this.#exchanges = exchanges;
    this.#states = new MachineTable('seed', stepper, (name, action, _nowMs, out) =>
      this.#perform(name, action, out),
    );
  }

  /** Members at these addresses are seeds, also if they appear later. */
  addAddresses(addresses: readonly Address[]): void {
    const added = addresses.filter((address) => !this.#isGiven(address));
    if (this.#periodMs === 0 || added.length === 0) return;
    this.#given = [...added, ...this.#given].slice(0, this.#context.options.config.seedsMax);
    for (const { name } of this.#members.rows()) this.#changed.add(name);
  }

  /** Learns the names of seeds from the response to a join, which also lists those that are down. */
  joined(seed: Address, records: readonly PeerRecord[], nowMs: number, out: Out): void {
    if (this.#periodMs === 0) return;
    const found = records.filter(({ address }) => this.#isGiven(address));
    // A seed may advertise another address than it was dialed at. Its own record comes first.
    if (!found.some(({ address }) => sameAddress(address, seed))) found.push(...records.slice(0, 1));
    for (const record of found) this.#learn(record, nowMs, out);
  }

  /** The host names of the seeds have been resolved again. An absent seed may have moved to any address that no member has. */
  resolved(addresses: readonly Address[], out: Out): void {
    this.addAddresses(addresses);
    const taken = new Set(this.#liveMembers().map(({ address }) => formatAddress(address)));
    const vacant = addresses.filter((address) => !taken.has(formatAddress(address)));
    for (const [name, seed] of this.#seeds)
      if (this.#states.state(name) === 'absent.dialing')
        for (const to of vacant)
          if (!sameAddress(to, seed.address)) this.#prober.ping(to, name, redialSeqNo, out);
  }

  memberChanged(name: string): void {
    if (this.#given.length > 0) this.#changed.add(name);
  }

  /** Follows the changes of the member table. Called after each input. */
  update(nowMs: number, out: Out): void {
    if (this.#changed.size === 0) return;
    for (const name of this.#changed) {
      const row = this.#members.find(name);
      if (row !== undefined && this.#isGiven(row.address)) this.#learn(row, nowMs, out);
      const seed = this.#seeds.get(name);
      if (seed === undefined) continue;
      seed.address = row?.address ?? seed.address;
      // A notification may overtake the gossip of the departure. An older one refers to an earlier absence.
      const isStale = nowMs - (seed.dialer?.atMs ?? nowMs) > this.#periodMs;
      if (isStale && this.#states.state(name) === 'member') seed.dialer = null;
      this.#states.send(name, { type: this.#isLive(name) ? 'SEED_PRESENT' : 'SEED_ABSENT' }, nowMs, out);
    }
    this.#changed.clear();
  }

  remove(name: string, nowMs: number, out: Out): void {
    if (this.#seeds.has(name)) this.#states.send(name, { type: 'SEED_REMOVED' }, nowMs, out);
  }

  /** Another member says that it dials a seed. */
  notified({ node, source }: Ping, nowMs: number): void {
    const seed = this.#seeds.get(node);
    if (seed === undefined || source === null) return;
    if (seed.dialer === null || source.node <= seed.dialer.name || !this.#isLive(seed.dialer.name))
      seed.dialer = { name: source.node, atMs: nowMs };
  }

  acked(from: Address, out: Out): void {
    const isAbsent = ([name, { address }]: [string, Seed]): boolean =>
      sameAddress(address, from) && this.#states.state(name)?.startsWith('absent') === true;
    if ([...this.#seeds].some(isAbsent) && !this.#exchanges.isOpenWith(from))
      this.#exchanges.start(from, 'sync', out);
  }

  fire(timer: string, nowMs: number, out: Out): boolean {
    if (!timer.startsWith(seedTimer)) return false;
    const name = timer.slice(seedTimer.length);
    const seed = this.#seeds.get(name);
    if (seed === undefined) return true;
    if (seed.dialer !== null && !this.#isLive(seed.dialer.name)) seed.dialer = null;
    const dialer =
      seed.dialer === null ? 'none' : seed.dialer.name < this.#context.self.name ? 'before' : 'after';
    this.#states.send(name, { type: 'DIAL_DUE', dialer }, nowMs, out);
    return true;
  }

  stop(out: Out): void {
    this.#given = [];
    for (const name of this.#seeds.keys()) this.#drop(name, out);
  }

  checkpoint() {
    return {
      seeds: Array.from(this.#seeds, ([name, seed]) => ({ name, ...seed })),
      states: this.#states.checkpoint(),
      given: this.#given,
    };
  }

  restore({ seeds, states, given }: CheckpointOf<Redial>): void {
    this.#seeds = new Map(seeds.map(({ name, ...seed }) => [name, seed]));
    this.#states.restore(states);
    this.#given = given;
  }

  /** An address has one seed: the member that was last alive there. */
  #learn(member: Located, nowMs: number, out: Out): void {
    const { name, address } = member;
    if (this.#seeds.has(name) || name === this.#context.self.name) return;
    const [former] = [...this.#seeds].find(([, seed]) => sameAddress(seed.address, address)) ?? [];
    if (former !== undefined && !isUp(member)) return;
    if (former !== undefined) this.#drop(former, out);
    const names = [...this.#seeds.keys()];
    if (names.length >= this.#context.options.config.seedsMax)
      this.#drop(names.find((one) => !this.#isLive(one)) ?? (names[0] as string), out);
    this.#seeds.set(name, { address, dialer: null });
    this.#states.add(name, nowMs, out);
    this.#changed.add(name);
  }

  #drop(name: string, out: Out): void {
    this.#seeds.delete(name);
    this.#states.remove(name, out);
    out.emit({ type: 'cancelTimer', timer: `${seedTimer}${name}` });
  }

  #perform(name: string, action: ActionOf<typeof seedMachine>, out: Out): void {
    const { prng, self } = this.#context;
    const seed = this.#seeds.get(name) as Seed;
    const timer = `${seedTimer}${name}`;
    const delayMs = this.#periodMs / dialsPerPeriod;
    switch (action.type) {
      case 'scheduleByRank': {
        const rank = this.#liveMembers().filter((member) => member.name < self.name).length;
        return out.emit({
          type: 'setTimer',
          timer,
          delayMs: delayMs * waitPerDoubling * Math.log2(rank + 1),
        });
      }
      case 'schedulePeriod':
        return out.emit({ type: 'setTimer', timer, delayMs });
      case 'cancelDialing':
        seed.dialer = null;
        return out.emit({ type: 'cancelTimer', timer });
      case 'notifyMembers':
        for (const { address } of this.#liveMembers()) this.#prober.ping(address, name, redialSeqNo, out);
        return;
      case 'dial':
        this.#prober.ping(seed.address, name, redialSeqNo, out);
        return out.emit({ type: 'resolveSeedNames' });
      case 'dialRarely':
        if (prng.chance(1 / this.#members.size)) this.#prober.ping(seed.address, name, redialSeqNo, out);
    }
  }

  get #periodMs(): number {
    return this.#context.options.config.rejoinPeriodMs;
  }

  #isGiven(address: Address): boolean {
    return this.#given.some((given) => sameAddress(given, address));
  }

  #isLive(name: string): boolean {
    return this.#members.isIn(name, 'alive', 'suspect');
  }

  #liveMembers(): readonly Located[] {
    return this.#members.records().filter(isUp);
  }
}
