/** Searches for other members while this one is alone: for those known before a restart, and for those that died. */
import { type ActionOf, type Address, MachineInstance, type Sink, Stepper } from '@cluster/core';
import type { CheckpointOf } from '@cluster/core/support';
import type { SavedPeer } from '../member.ts';
import type { SwimEffect } from './effects.ts';
import type { Exchanges } from './exchanges.ts';
import type { Membership } from './membership.ts';
import { type Ping, sameAddress } from './messages.ts';
import type { CoreContext } from './core-context.ts';
import { dialsPerPeriod, redialSeqNo } from './redial.ts';
import { rejoinMachine } from './rejoin.machine.ts';

type Out = Sink<SwimEffect>;

// Enough to find a member that is up, and few enough to cause no storm of connections when a whole pool restarts.
const attemptsPerPeriod = 4;
/** In a larger pool, a probe from an unknown member usually means that the gossip of its join is still on the way. */
const probedPoolMax = 8;
const stepper = new Stepper(rejoinMachine);

export class Rejoin {
  readonly #context: CoreContext;
  readonly #members: Membership;
  readonly #exchanges: Exchanges;
  readonly #machine: MachineInstance<typeof rejoinMachine, SwimEffect>;
  /** Addresses to try: first members that were alive, then failed ones, each in random order. */
  #addresses: readonly Address[] = [];
  #next = 0;
  #invitedMs = -Infinity;
  /** This member left before its restart, and has neither been given seeds nor been joined since. */
  staysOut = false;

  constructor(context: CoreContext, members: Membership, exchanges: Exchanges) {
    this.#context = context;
    this.#members = members;
    this.#exchanges = exchanges;
    this.#machine = new MachineInstance('rejoin', stepper, (action, nowMs, out) =>
      this.#perform(action, nowMs, out),
    );
  }

  init(nowMs: number, out: Out): void {
    this.#machine.start(undefined, nowMs, out);
  }

  /** Starts or ends the search as the member table says. Called after each input. */
  checkAlone(nowMs: number, out: Out): void {
    const { counts, forgotten, size } = this.#members;
    if (size > 1) {
      this.staysOut = false;
      if (this.#machine.in('isolated')) this.#machine.send({ type: 'FOUND' }, nowMs, out);
      return;
    }
    const periodMs = this.#context.options.config.rejoinPeriodMs;
    // Members that have left are not searched for.
    if (periodMs === 0 || counts.dead + forgotten.size === 0 || !this.#machine.in('settled')) return;
    this.#next = 0;
    this.#machine.send({ type: 'ISOLATED', periodMs }, nowMs, out);
  }

  /** Tries the seeds of the last join at their current addresses. */
  seedsResolved(seeds: readonly Address[], out: Out): void {
    if (!this.#machine.in('isolated')) return;
    const hasLeft = (seed: Address): boolean =>
      [...this.#members.rows()].some(({ address, state }) => state === 'left' && sameAddress(address, seed));
    for (const seed of seeds) if (!hasLeft(seed)) this.#exchanges.start(seed, 'search', out);
  }

  /**
   * Rejoins through the sender of a ping for our name, if that is a redial. A probe from an unknown member counts too: this member has
   * then restarted before the pool noticed its crash.
   */
  pinged({ seqNo, source }: Ping, nowMs: number, out: Out): void {
    const { size } = this.#members;
    const periodMs = this.#context.options.config.rejoinPeriodMs;
    const isRedial = seqNo === redialSeqNo;
    if (source === null || periodMs === 0 || this.staysOut || (!isRedial && size > probedPoolMax)) return;
    const isKnown = source.node === this.#context.self.name || this.#members.find(source.node) !== undefined;
    if ((isKnown && !isRedial) || nowMs - this.#invitedMs < periodMs / dialsPerPeriod) return;
    if (this.#exchanges.isOpenWith(source.address)) return;
    this.#invitedMs = nowMs;
    this.#exchanges.start(source.address, isKnown ? 'search' : 'rejoin', out);
  }

  get isSearching(): boolean {
    return this.#machine.in('searching');
  }

  remember(peers: readonly SavedPeer[], nowMs: number, out: Out): void {
    const periodMs = this.#context.options.config.rejoinPeriodMs;
    if (peers.length === 0 || periodMs === 0) return;
    const shuffled = this.#context.prng.shuffle([...peers]);
    const ordered = [...shuffled.filter(({ alive }) => alive), ...shuffled.filter(({ alive }) => !alive)];
    this.#addresses = ordered.map(({ address }) => address);
    this.#next = 0;
    this.#members.forgotten.startSearch(peers.filter(({ name }) => this.#members.find(name) === undefined));
    this.#machine.send({ type: 'MEMBERS_RESTORED', periodMs }, nowMs, out);
  }

  /** One of the remembered members has responded. */
  found(nowMs: number, out: Out): void {
    if (this.isSearching) out.emit({ type: 'rejoined' });
    this.#machine.send({ type: 'FOUND' }, nowMs, out);
  }

  cancel(nowMs: number, out: Out): void {
    this.#machine.send({ type: 'CANCELLED' }, nowMs, out);
  }

  fire(timer: string, nowMs: number, out: Out): boolean {
    return this.#machine.fire(timer, nowMs, out);
  }

  checkpoint() {
    return {
      machine: this.#machine.checkpoint(),
      addresses: this.#addresses,
      next: this.#next,
      invitedMs: this.#invitedMs,
      staysOut: this.staysOut,
    };
  }

  restore({ machine, addresses, next, invitedMs, staysOut }: CheckpointOf<Rejoin>): void {
    this.#machine.restore(machine);
    this.#addresses = addresses;
    this.#next = next;
    this.#invitedMs = invitedMs;
    this.staysOut = staysOut;
  }

  #perform(action: ActionOf<typeof rejoinMachine>, nowMs: number, out: Out): void {
    if (action.type === 'keepMissing')
      return this.#members.forgotten.endSearch(this.#context.options.config.tombstonesMax);
    if (action.type === 'contactLost') {
      out.emit({ type: 'resolveSeeds' });
      return this.#contact(this.#lostAddresses(), 'search', out);
    }
    if (action.type !== 'contactKnownMembers') return;
    if (this.#members.size > 1) return this.#machine.send({ type: 'FOUND' }, nowMs, out);
    this.#contact(this.#addresses, 'rejoin', out);
  }

  /** Tries the next few addresses. */
  #contact(addresses: readonly Address[], purpose: 'rejoin' | 'search', out: Out): void {
    for (let i = 0; i < Math.min(attemptsPerPeriod, addresses.length); i++)
      this.#exchanges.start(addresses[this.#next++ % addresses.length] as Address, purpose, out);
  }

  #lostAddresses(): readonly Address[] {
    const dead = [...this.#members.rows()].filter(({ state }) => state === 'dead');
    return [...dead, ...this.#members.forgotten.savedPeers()].map(({ address }) => address);
  }
}
