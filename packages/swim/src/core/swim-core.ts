/**
 * Membership without I/O: passes each input to the part that handles it.
 *
 * `Membership` holds the other members, `Agent` this member, `Prober` detects failures, `Gossip` spreads claims, and `Schedule` runs
 * the other periodic work. The state machines in these parts decide; see `*.machine.ts`.
 */
import {
  type Address,
  packPlain,
  Prng,
  type ProtocolCore,
  type Sink,
  type TimerInput,
  unpackPlain,
} from '@cluster/core';
import { emptyView, type MachineStep, OwnValues, type TraceView } from '@cluster/core/support';
import { Agent } from './agent.ts';
import { type Check, Checks } from './checks.ts';
import { claimOf } from './claims.ts';
import { Distances } from './distances.ts';
import type { MemberRecord, SwimEffect, SwimInput } from './effects.ts';
import { type Exchange, Exchanges } from './exchanges.ts';
import { Gossip, type QueueName } from './gossip.ts';
import { memberMachine } from './member.machine.ts';
import { Membership, recordOf } from './membership.ts';
import {
  bytesEqual,
  type Claim,
  type Message,
  plainVsn,
  type PeerRecord,
  type PeerState,
  type PushPull,
  sameAddress,
  serfVsn,
} from './messages.ts';
import type { SavedPeer } from '../member.ts';
import type { CoreOptions, CoreContext } from './core-context.ts';
import { Prober } from './prober.ts';
import { DeathNotifier } from './death-notifier.ts';
import { Redial, redialSeqNo } from './redial.ts';
import { Rejoin } from './rejoin.ts';
import { Schedule } from './schedule.ts';
import { versionMismatch, versionsAgree } from './versions.ts';

type Out = Sink<SwimEffect>;

/** Minimum size of a member in a checkpoint. */
const memberBytes = 200;
/** Minimum size of a queued claim in a checkpoint. */
const claimBytes = 100;

const discardEffects: Out = { observer: null, emit: () => undefined };

/** The pure core of the membership: probes, suspicion and gossip. */
export class SwimCore implements ProtocolCore<SwimInput, SwimEffect> {
  readonly #context: CoreContext;
  readonly #members: Membership;
  readonly #gossip: Gossip;
  readonly #prober: Prober;
  readonly #exchanges: Exchanges;
  readonly #schedule: Schedule;
  readonly #checks: Checks;
  readonly #rejoin: Rejoin;
  readonly #redial: Redial;
  readonly #deathNotifier: DeathNotifier;
  readonly #agent: Agent;
  readonly #shown = new OwnValues();

  constructor(options: CoreOptions) {
    const { name, bind } = options.config;
    const vsn = options.hasSerf ? serfVsn : plainVsn;
    this.#context = {
      options,
      prng: Prng.fromSeed(options.seed, name),
      self: { name, address: options.config.advertise ?? bind, meta: options.meta, vsn },
      distances: new Distances(options.config),
    };
    this.#gossip = new Gossip(this.#context, () => this.#members.size);
    this.#members = new Membership(this.#context, {
      spread: (claim, out) => this.#gossip.spread(claim, out),
      onChange: (member) => this.#redial.memberChanged(member),
      pingOldAddress: (place, nowMs, out) => this.#checks.beginOldAddress(place, nowMs, out),
    });
    this.#prober = new Prober(this.#context, this.#members, this.#gossip);
    this.#exchanges = new Exchanges(this.#context.self, () => this.records());
    this.#schedule = new Schedule(this.#context, this.#members, this.#gossip, this.#exchanges);
    this.#checks = new Checks(this.#context, this.#prober, (check, isThere, nowMs, out) =>
      this.#handleCheckResult(check, isThere, nowMs, out),
    );
    this.#deathNotifier = new DeathNotifier(this.#context, this.#members, this.#gossip);
    this.#rejoin = new Rejoin(this.#context, this.#members, this.#exchanges);
    this.#redial = new Redial(this.#context, this.#members, this.#prober, this.#exchanges);
    this.#agent = new Agent(this.#context, {
      checks: this.#checks,
      members: this.#members,
      gossip: this.#gossip,
      prober: this.#prober,
      exchanges: this.#exchanges,
      schedule: this.#schedule,
    });
    // The initial states of the machines have no entry actions and no timers, so no effect is lost here.
    this.#agent.init(0, discardEffects);
    this.#prober.init(0, discardEffects);
    this.#rejoin.init(0, discardEffects);
  }

  /** `stopped`, `running.settled`, `running.joining`, `leaving` or `left`. */
  get agentState(): string {
    return this.#agent.state;
  }

  get health(): number {
    return this.#prober.health;
  }

  get queued(): number {
    return this.#gossip.queued;
  }

  /** Number of waiting broadcasts, by queue. */
  get queues(): Readonly<Record<QueueName, number>> {
    return this.#gossip.depths;
  }

  /** How often the broadcast of a user event has been sent; undefined once it has left the queue. */
  eventTransmits(name: string): number | undefined {
    return this.#gossip.eventTransmits(name);
  }

  /** Other members by state. */
  get counts(): Readonly<Record<PeerState, number>> {
    return this.#members.counts;
  }

  /** Claims waiting to be gossiped. */
  broadcasts(): readonly Message[] {
    return this.#gossip.list().map(({ message }) => message);
  }

  /** Members known earlier that are not in the member table now. */
  get missing(): readonly SavedPeer[] {
    return this.#members.forgotten.savedPeers();
  }

  /** Whether a join, or the rejoin after a restart, is in progress. */
  get isJoining(): boolean {
    return this.#rejoin.isSearching || this.agentState === 'running.joining';
  }

  self(nowMs: number): MemberRecord {
    return this.#agent.record(nowMs);
  }

  /** All members on record, this one first. */
  members(nowMs: number): readonly MemberRecord[] {
    return [this.self(nowMs), ...Array.from(this.#members.rows(), recordOf)];
  }

  member(name: string, nowMs: number): MemberRecord | undefined {
    const row = this.#members.find(name);
    if (row !== undefined) return recordOf(row);
    const self = this.self(nowMs);
    return self.name === name ? self : undefined;
  }

  /** All members on record as a push/pull carries them, this one first. */
  records(): readonly PeerRecord[] {
    return [this.#agent.peerRecord(), ...this.#members.records()];
  }

  /**
   * The state that a trace shows at every step, with each member on record as `member NAME: alive 3`. A step can change only members whose
   * machine took a step.
   */
  view(changed: readonly MachineStep[] | null): TraceView {
    const own = { agent: this.agentState, incarnation: this.#agent.incarnation, health: this.health };
    let view = this.#shown.addTo(null, own, changed === null);
    const show = (name: string): void => {
      const row = this.#members.find(name);
      (view ??= emptyView())[`member ${name}`] = row === undefined ? null : `${row.state} ${row.incarnation}`;
    };
    if (changed === null) for (const { name } of this.#members.rows()) show(name);
    else for (const { machine, instance } of changed) if (machine === memberMachine.id) show(instance);
    return view ?? {};
  }

  handle(input: SwimInput | TimerInput, nowMs: number, out: Out): void {
    this.#handleInput(input, nowMs, out);
    this.#schedule.resumeGossip(nowMs, out);
    this.#agent.checkLeaving(nowMs, out);
    this.#redial.update(nowMs, out);
    if (!this.#agent.isRunning) return;
    this.#rejoin.checkAlone(nowMs, out);
    this.#schedule.checkGrowth(out);
  }

  get checkpointBytes(): number {
    const { alive, suspect, dead, left } = this.#members.counts;
    return memberBytes * (alive + suspect + dead + left) + claimBytes * this.#gossip.depths.claim;
  }

  private saved() {
    return {
      prng: this.#context.prng.state,
      agent: this.#agent.checkpoint(),
      members: this.#members.checkpoint(),
      prober: this.#prober.checkpoint(),
      gossip: this.#gossip.checkpoint(),
      exchanges: this.#exchanges.checkpoint(),
      checks: this.#checks.checkpoint(),
      rejoin: this.#rejoin.checkpoint(),
      redial: this.#redial.checkpoint(),
      recall: this.#deathNotifier.checkpoint(),
      schedule: this.#schedule.checkpoint(),
    };
  }

  checkpoint(): Uint8Array {
    return packPlain(this.saved());
  }

  restore(bytes: Uint8Array): void {
    const checkpoint = unpackPlain(bytes) as ReturnType<SwimCore['saved']>;
    this.#context.prng.restore(checkpoint.prng);
    this.#agent.restore(checkpoint.agent);
    this.#members.restore(checkpoint.members);
    this.#prober.restore(checkpoint.prober);
    this.#gossip.restore(checkpoint.gossip);
    this.#exchanges.restore(checkpoint.exchanges);
    this.#checks.restore(checkpoint.checks);
    this.#rejoin.restore(checkpoint.rejoin);
    this.#redial.restore(checkpoint.redial);
    this.#deathNotifier.restore(checkpoint.recall);
    this.#schedule.restore(checkpoint.schedule);
  }

  #handleInput(input: SwimInput | TimerInput, nowMs: number, out: Out): void {
    switch (input.type) {
      case 'TIMER':
        return this.#fire(input.timer, nowMs, out);
      case 'START':
        return this.#agent.start(input, nowMs, out);
      case 'PACKET':
        for (const reason of input.rejected) out.emit({ type: 'countRejected', channel: 'packets', reason });
        if (!this.#agent.isActive) return;
        for (const message of input.messages) this.#handleMessage(message, input, nowMs, out);
        return this.#deathNotifier.notifyOne(nowMs, out);
      case 'JOIN':
        return this.#agent.join(input, nowMs, out);
      case 'JOIN_ABORTED':
        return this.#agent.abortJoin(input.join, nowMs, out);
      case 'EXCHANGE_ASKED':
        return this.#handleExchangeRequest(input, nowMs, out);
      case 'EXCHANGE_ANSWERED':
        return this.#handleExchangeResponse(input, nowMs, out);
      case 'EXCHANGE_FAILED': {
        const { code, reason } = input;
        const exchange = this.#exchanges.finish(input.exchange);
        if (exchange !== undefined && code === versionMismatch) {
          if (bytesEqual(exchange.vsn, this.#context.self.vsn)) this.#adoptVersions([serfVsn], []);
          if (this.#retryWithNewVersions(exchange, out)) return;
        }
        if (exchange?.purpose === 'join')
          this.#agent.seedSettled({ seed: exchange.to, code, reason }, nowMs, out);
        return;
      }
      case 'STREAM_PING': {
        const { stream, ping } = input;
        if (this.#agent.isActive && this.#prober.isForUs(ping))
          return out.emit({ type: 'answerStreamPing', stream, seqNo: ping.seqNo });
        return out.emit({ type: 'refuseStream', stream, reason: 'name' });
      }
      case 'STREAM_PING_ANSWERED':
        return this.#prober.hasTcpAck(input.seqNo, nowMs, out);
      case 'STREAM_REJECTED':
        return out.emit({ type: 'countRejected', channel: 'streams', reason: input.reason });
      case 'INTRODUCED':
        if (this.#agent.isActive) this.#introduce(input.members, nowMs, out);
        return;
      case 'VOUCHED':
        return this.#members.vouch(input.name, input.address, nowMs, out);
      case 'FORGOTTEN':
        if (input.redial !== true) this.#redial.remove(input.name, nowMs, out);
        return this.#members.forgetNow(input.name, nowMs, out);
      case 'DOUBTED':
        return this.#prober.probeNext(input.name);
      case 'MEMBERS_RESTORED':
        this.#rejoin.staysOut = input.hasLeft === true;
        if (this.#agent.isActive) this.#rejoin.remember(input.peers, nowMs, out);
        return;
      case 'SEEDS_RESOLVED':
        return this.#rejoin.seedsResolved(input.seeds, out);
      case 'SEEDS_GIVEN':
        this.#rejoin.staysOut = false;
        if (this.#agent.isRunning) this.#redial.addAddresses(input.seeds);
        return;
      case 'SEED_NAMES_RESOLVED':
        if (this.#agent.isRunning) this.#redial.resolved(input.seeds, out);
        return;
      case 'TAGS_SET':
        return this.#agent.setTags(input.meta, nowMs, out);
      case 'INCARNATION_STORED':
        return this.#agent.incarnationStored(input.reserved, nowMs, out);
      case 'USER_BROADCAST':
        if (!this.#agent.isActive) return;
        this.#gossip.spreadUser(input.rank, input.name, input.payload, out);
        if (input.isUrgent === true) this.#schedule.gossipNow(nowMs, out);
        return;
      case 'ACK_PAYLOAD_SET':
        this.#prober.ackPayload = input.payload;
        return;
      case 'USER_SEND':
        if (this.#agent.isActive)
          this.#gossip.send(input.to, [{ type: 'user', payload: input.payload }], false, out);
        return;
      case 'SYNC_REQUESTED':
        if (this.#agent.isActive) this.#schedule.pushPullNow(out);
        return;
      case 'DECLARED_LEFT':
        return this.#members.declareLeft(input.name, nowMs, out);
      case 'LEAVE':
        this.#redial.stop(out);
        this.#rejoin.cancel(nowMs, out);
        return this.#agent.leave(nowMs, out);
      case 'STOP':
        this.#redial.stop(out);
        this.#rejoin.cancel(nowMs, out);
        return this.#agent.stop(nowMs, out);
    }
  }

  #fire(timer: string, nowMs: number, out: Out): void {
    // Exactly one part owns the timer; no part does when the timer was cancelled while it fired.
    if (this.#agent.isActive && this.#schedule.fire(timer, nowMs, out)) return;
    if (this.#members.fire(timer, nowMs, out) || this.#agent.fire(timer, nowMs, out)) return;
    if (this.#checks.fire(timer, nowMs, out) || this.#rejoin.fire(timer, nowMs, out)) return;
    if (this.#redial.fire(timer, nowMs, out)) return;
    this.#prober.fire(timer, nowMs, out);
  }

  #handleMessage(
    message: Message,
    packet: Extract<SwimInput, { type: 'PACKET' }>,
    nowMs: number,
    out: Out,
  ): void {
    const { from } = packet;
    switch (message.type) {
      case 'ping':
        if (message.node === this.#context.self.name && this.#agent.isRunning)
          this.#rejoin.pinged(message, nowMs, out);
        // An ack would carry our gossip, and so bring back a member that must stay out.
        if (message.seqNo === redialSeqNo) return this.#redial.notified(message, nowMs);
        return this.#prober.answer(message, from, out);
      case 'indirectPing': {
        const reason = this.#prober.relay(message, from, out);
        if (reason !== undefined) out.emit({ type: 'countRejected', channel: 'packets', reason });
        return;
      }
      case 'ack':
        if (message.seqNo === redialSeqNo) return this.#redial.acked(from, out);
        if (this.#checks.ackReceived(message.seqNo, nowMs, out)) return;
        return this.#prober.ackReceived(message.seqNo, message.payload, nowMs, out);
      case 'nack':
        return this.#prober.nackReceived(message.seqNo, nowMs, out);
      case 'user':
        return out.emit({ type: 'deliverUserMessage', payload: message.payload, from });
      case 'alive':
      case 'suspect':
      case 'dead':
        this.#handleClaim(message, 'packets', nowMs, out);
        return this.#sendRefutation(message, from, out);
    }
  }

  /**
   * Sends our refutation directly to the member that considers us dead, or that still suspects us after we have stopped gossiping it.
   *
   * Deviation: memberlist only gossips a refutation, and ignores an accusation that it has refuted before. A member that has missed
   * the gossip then considers us dead until a push/pull, although it acks our pings.
   */
  #sendRefutation({ type, node, incarnation }: Claim, from: Address, out: Out): void {
    if (type === 'alive' || node !== this.#context.self.name || !this.#agent.isRunning) return;
    if (type === 'suspect' && this.#gossip.has(node)) return;
    const own = this.#agent.peerRecord();
    if (own.incarnation > incarnation) this.#gossip.send(from, [claimOf(own)], false, out);
  }

  #handleClaim(claim: Claim, channel: 'packets' | 'streams', nowMs: number, out: Out, isNews = true): void {
    const reason =
      claim.node === this.#context.self.name
        ? this.#agent.handleClaim(claim, nowMs, out)
        : this.#members.handleClaim(claim, nowMs, out, isNews);
    if (reason !== undefined) out.emit({ type: 'countRejected', channel, reason });
  }

  #introduce(members: readonly PeerRecord[], nowMs: number, out: Out): void {
    for (const record of members) {
      const claim = claimOf(record);
      if (claim.type !== 'alive' || claim.node === this.#context.self.name) continue;
      const reason = this.#members.introduce(claim, nowMs, out);
      if (reason !== undefined) out.emit({ type: 'countRejected', channel: 'streams', reason });
    }
    // Periods grow with the pool, so the timers start again, each at a random moment.
    this.#schedule.start(out);
  }

  #handleExchangeRequest(
    input: Extract<SwimInput, { type: 'EXCHANGE_ASKED' }>,
    nowMs: number,
    out: Out,
  ): void {
    const { stream, content } = input;
    if (!this.#agent.isActive) return out.emit({ type: 'refuseStream', stream, reason: 'type' });
    if (!this.#versionsAgree(content)) return out.emit({ type: 'refuseStream', stream, reason: 'versions' });
    const newcomer = this.#newcomer(content);
    if (newcomer === null) return this.#admit(stream, content, nowMs, out);
    // Checks may outnumber open streams: a check continues after its stream has been closed.
    if (this.#checks.isFull('newcomer')) return out.emit({ type: 'refuseStream', stream, reason: 'streams' });
    this.#checks.begin(newcomer.address, newcomer.name, { kind: 'newcomer', stream, content }, nowMs, out);
  }

  /** The joining member, if its address has to be checked before it is admitted: it joins alone, and is not known at that address. */
  #newcomer({ join, members }: PushPull): PeerRecord | null {
    const [one, ...others] = members.filter(({ state }) => state === 'alive');
    if (!this.#context.options.config.verifyJoiners || !join || one === undefined || others.length > 0)
      return null;
    if (one.name === this.#context.self.name) return null;
    const known = this.#members.find(one.name);
    const isKnown = known !== undefined && this.#members.isIn(one.name, 'alive', 'suspect');
    return isKnown && sameAddress(known.address, one.address) ? null : one;
  }

  #handleCheckResult({ reason, address }: Check, isThere: boolean, nowMs: number, out: Out): void {
    if (!this.#agent.isActive) return;
    switch (reason.kind) {
      case 'newcomer':
        if (isThere) return this.#admit(reason.stream, reason.content, nowMs, out);
        return out.emit({ type: 'refuseStream', stream: reason.stream, reason: 'unreachable' });
      case 'rival':
        return isThere ? out.emit({ type: 'rivalAnswered', address }) : undefined;
      case 'oldAddress':
        return this.#members.oldPlaceChecked(reason.place, isThere, nowMs, out);
    }
  }

  #admit(stream: number, content: PushPull, nowMs: number, out: Out): void {
    // Deviation: memberlist responds first. Merging first puts our refutation of the peer's wrong record of us into the response, so
    // that one exchange heals a partition instead of two.
    this.#merge(content, false, nowMs, out);
    out.emit({ type: 'answerExchange', stream, join: content.join, members: this.records() });
  }

  #handleExchangeResponse(
    input: Extract<SwimInput, { type: 'EXCHANGE_ANSWERED' }>,
    nowMs: number,
    out: Out,
  ): void {
    const exchange = this.#exchanges.finish(input.exchange);
    if (exchange === undefined) return;
    const { purpose } = exchange;
    const agree = this.#versionsAgree(input.content);
    if (this.#retryWithNewVersions(exchange, out)) return;
    if (agree) {
      if (exchange.wasAlone) this.#spreadUnknown(input.content.members, out);
      this.#merge(input.content, purpose === 'join' || purpose === 'rejoin', nowMs, out);
    } else out.emit({ type: 'countRejected', channel: 'streams', reason: 'versions' });
    if (purpose === 'rejoin' && agree) this.#rejoin.found(nowMs, out);
    if (agree && (purpose === 'join' || purpose === 'rejoin')) this.#schedule.syncEarly(out);
    if (purpose !== 'join') return;
    const seed = exchange.to;
    if (agree) this.#redial.joined(seed, input.content.members, nowMs, out);
    const failure = {
      seed,
      code: versionMismatch,
      reason: 'its protocol versions are incompatible',
    };
    this.#agent.seedSettled(agree ? null : failure, nowMs, out);
  }

  /**
   * Deviation: in memberlist, a joining member gossips all members of the pool. Here it does so only if it knew other members
   * before. A member that was alone has nothing new for the pool, and when a hundred start together, half of their gossip would be
   * of this kind.
   *
   * @param isOurs whether this member joins the peer's pool by the exchange.
   */
  #merge({ members, userState, join }: PushPull, isOurs: boolean, nowMs: number, out: Out): void {
    const wasAlone = this.#members.size === 1;
    for (const record of members) {
      this.#handleClaim(claimOf(record), 'streams', nowMs, out, !(isOurs && wasAlone));
      const { address, name, state } = record;
      const { self } = this.#context;
      // The agent reports a record that is alive, once for each address.
      if (name === self.name && state !== 'alive' && !sameAddress(address, self.address))
        out.emit({ type: 'knownElsewhere', address });
    }
    if (userState.length > 0)
      out.emit({
        type: 'deliverUserState',
        state: userState,
        join,
        isOurs: isOurs || this.#rejoin.isSearching,
      });
  }

  /** Gossips the members that a peer was not sent and does not know: its pool and that of an earlier seed may not have merged yet. */
  #spreadUnknown(known: readonly PeerRecord[], out: Out): void {
    const names = new Set(known.map(({ name }) => name));
    for (const record of this.#members.records())
      if (record.state === 'alive' && !names.has(record.name) && !this.#gossip.has(record.name))
        this.#gossip.spread(claimOf(record), out);
  }

  #versionsAgree({ members }: PushPull): boolean {
    const others = [...this.#members.rows(), ...members].filter(({ state }) => state === 'alive');
    return (
      versionsAgree([this.#agent.peerRecord(), ...others]) || this.#adoptVersions([plainVsn, serfVsn], others)
    );
  }

  /** Retries an exchange once if this member has changed its announced versions since: the peer refused the old ones. */
  #retryWithNewVersions({ to, purpose, vsn, isRepeated }: Exchange, out: Out): boolean {
    if (isRepeated || bytesEqual(vsn, this.#context.self.vsn)) return false;
    this.#exchanges.start(to, purpose, out, true);
    return true;
  }

  /**
   * Adopts versions that agree with the pool. A member without a delegate has no delegate protocol of its own. While it is alone, it adopts
   * the versions of the pool that it meets, plain memberlist's or Serf's.
   */
  #adoptVersions(candidates: readonly Uint8Array[], others: readonly PeerRecord[]): boolean {
    const { options, self } = this.#context;
    if (options.hasSerf || this.#members.size > 1) return false;
    const vsn = candidates.find(
      (one) => !bytesEqual(one, self.vsn) && versionsAgree([{ vsn: one }, ...others]),
    );
    if (vsn === undefined) return false;
    self.vsn = vsn;
    return true;
  }
}
