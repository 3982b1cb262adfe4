/** This member itself: its life-cycle, its incarnation, its joins, and the claims of others about it. */
import { type ActionOf, type Address, MachineInstance, type Sink, Stepper } from '@cluster/core';
import type { CheckpointOf } from '@cluster/core/support';
import { agentMachine } from './agent.machine.ts';
import type { Checks } from './checks.ts';
import type { MemberRecord, SeedFailure, SwimEffect, SwimInput } from './effects.ts';
import type { Exchanges } from './exchanges.ts';
import type { Gossip } from './gossip.ts';
import { blockEnd, incarnationBlock, incarnationMax, OwnIncarnation } from './incarnation.ts';
import type { Membership } from './membership.ts';
import {
  type Alive,
  bytesEqual,
  type Claim,
  type PeerRecord,
  type RejectReason,
  sameAddress,
} from './messages.ts';
import type { CoreContext } from './core-context.ts';
import type { Prober } from './prober.ts';
import type { Schedule } from './schedule.ts';

type Out = Sink<SwimEffect>;

interface JoinAttempt {
  readonly join: number;
  readonly seeds: readonly Address[];
  readonly reached: number;
  readonly failures: readonly SeedFailure[];
}

/** The address from which another process last claimed our name. */
interface Rival {
  readonly address: Address;
  readonly atMs: number;
}

export interface AgentParts {
  readonly checks: Checks;
  readonly members: Membership;
  readonly gossip: Gossip;
  readonly prober: Prober;
  readonly exchanges: Exchanges;
  readonly schedule: Schedule;
}

const stepper = new Stepper(agentMachine);

export class Agent {
  readonly #context: CoreContext;
  readonly #parts: AgentParts;
  readonly #machine: MachineInstance<typeof agentMachine, SwimEffect>;
  readonly #incarnation = new OwnIncarnation();
  #attempt: JoinAttempt | null = null;
  #rival: Rival | null = null;
  #isReserving = false;
  #stateChangedMs = 0;
  #caughtUpMs = -Infinity;

  constructor(context: CoreContext, parts: AgentParts) {
    this.#context = context;
    this.#parts = parts;
    this.#machine = new MachineInstance('agent', stepper, (action, nowMs, out) =>
      this.#perform(action, nowMs, out),
    );
  }

  init(nowMs: number, out: Out): void {
    this.#machine.start(undefined, nowMs, out);
  }

  /** Whether this is a member of the pool, even if it is leaving. */
  get isActive(): boolean {
    return this.#machine.in('running') || this.#machine.in('leaving');
  }

  /** Whether this is a member that is not leaving. */
  get isRunning(): boolean {
    return this.#machine.in('running');
  }

  get state(): string {
    return this.#machine.state;
  }

  get incarnation(): number {
    return this.#incarnation.current;
  }

  get #hasLeft(): boolean {
    return this.#machine.in('leaving') || this.#machine.in('left');
  }

  start(input: Extract<SwimInput, { type: 'START' }>, nowMs: number, out: Out): void {
    this.#context.self.address = input.address;
    this.#incarnation.start(input.incarnation, input.reserved);
    this.#machine.send({ type: 'START' }, nowMs, out);
  }

  join({ join, seeds }: Extract<SwimInput, { type: 'JOIN' }>, nowMs: number, out: Out): void {
    if (!this.#machine.in('running.settled'))
      return out.emit({ type: 'joinRefused', join, hasLeft: this.#hasLeft });
    this.#attempt = { join, seeds, reached: 0, failures: [] };
    this.#machine.send({ type: 'JOIN' }, nowMs, out);
  }

  abortJoin(join: number, nowMs: number, out: Out): void {
    if (this.#attempt?.join === join) this.#machine.send({ type: 'JOIN_ABORTED' }, nowMs, out);
  }

  /** @param failure null when the seed has responded. */
  seedSettled(failure: SeedFailure | null, nowMs: number, out: Out): void {
    const attempt = this.#attempt;
    if (attempt === null) return;
    const reached = attempt.reached + (failure === null ? 1 : 0);
    const failures = failure === null ? attempt.failures : [...attempt.failures, failure];
    this.#attempt = { ...attempt, reached, failures };
    const remaining = attempt.seeds.length - reached - failures.length;
    this.#machine.send({ type: 'SEED_SETTLED', remaining }, nowMs, out);
  }

  /** Handles a claim about this member. @returns why the claim was refused, if it was. */
  handleClaim(claim: Claim, nowMs: number, out: Out): RejectReason | undefined {
    const known = this.#incarnation.current;
    const { incarnation } = claim;
    // A claim at the end of the range could not be refuted, so it must stay below that.
    const ceiling = Math.min(known + this.#context.options.config.incarnationJumpMax, incarnationMax - 1);
    if (incarnation > ceiling) return 'incarnation';
    if (claim.type === 'alive') {
      const { self } = this.#context;
      const sameRecord = bytesEqual(claim.meta, self.meta) && bytesEqual(claim.vsn, self.vsn);
      const elsewhere = !sameAddress(claim.address, self.address);
      const { address } = claim;
      this.#machine.send(
        { type: 'OWN_ALIVE_HEARD', incarnation, known, sameRecord, elsewhere, address },
        nowMs,
        out,
      );
    } else {
      this.#machine.send({ type: 'ACCUSED', incarnation, known }, nowMs, out);
    }
    return undefined;
  }

  setTags(meta: Uint8Array, nowMs: number, out: Out): void {
    if (bytesEqual(meta, this.#context.self.meta)) return;
    this.#context.self.meta = meta;
    this.#machine.send({ type: 'TAGS_SET' }, nowMs, out);
  }

  incarnationStored(reserved: number, nowMs: number, out: Out): void {
    this.#isReserving = false;
    if (this.#incarnation.reserve(reserved)) this.#announce(out);
    this.#reserveAhead(out);
  }

  leave(nowMs: number, out: Out): void {
    const { alive, suspect } = this.#parts.members.counts;
    const timeoutMs = this.#context.options.config.leaveTimeoutMs;
    this.#machine.send({ type: 'LEAVE', othersAlive: alive + suspect, timeoutMs }, nowMs, out);
  }

  stop(nowMs: number, out: Out): void {
    this.#machine.send({ type: 'STOP' }, nowMs, out);
  }

  /** Completes the leave once its broadcast has been sent often enough. Called after each input. */
  checkLeaving(nowMs: number, out: Out): void {
    const isSpread = this.#machine.in('leaving') && !this.#parts.gossip.has(this.#context.self.name);
    if (isSpread) this.#machine.send({ type: 'LEAVE_GOSSIPED' }, nowMs, out);
  }

  fire(timer: string, nowMs: number, out: Out): boolean {
    return this.#machine.fire(timer, nowMs, out);
  }

  /** This member's record as a push/pull carries it. */
  peerRecord(): PeerRecord {
    const { name, address, meta, vsn } = this.#context.self;
    return {
      name,
      address,
      meta,
      vsn,
      incarnation: this.#incarnation.current,
      state: this.#hasLeft ? 'left' : 'alive',
    };
  }

  record(nowMs: number): MemberRecord {
    const { name, address, meta, incarnation, state } = this.peerRecord();
    return {
      name,
      address,
      meta,
      incarnation,
      state,
      lastSeenMs: nowMs,
      stateChangedMs: this.#stateChangedMs,
    };
  }

  checkpoint() {
    return {
      agent: this.#machine.checkpoint(),
      self: { ...this.#context.self },
      incarnation: this.#incarnation.checkpoint(),
      attempt: this.#attempt,
      rival: this.#rival,
      isReserving: this.#isReserving,
      stateChangedMs: this.#stateChangedMs,
      caughtUpMs: this.#caughtUpMs,
    };
  }

  restore(checkpoint: CheckpointOf<Agent>): void {
    this.#machine.restore(checkpoint.agent);
    const { address, meta, vsn } = checkpoint.self;
    Object.assign(this.#context.self, { address, meta, vsn });
    this.#incarnation.restore(checkpoint.incarnation);
    this.#attempt = checkpoint.attempt;
    this.#rival = checkpoint.rival;
    this.#isReserving = checkpoint.isReserving;
    this.#stateChangedMs = checkpoint.stateChangedMs;
    this.#caughtUpMs = checkpoint.caughtUpMs;
  }

  #perform(action: ActionOf<typeof agentMachine>, nowMs: number, out: Out): void {
    const { prober, schedule, exchanges } = this.#parts;
    switch (action.type) {
      case 'announceArrival':
        this.#stateChangedMs = nowMs;
        this.#parts.gossip.spread(this.#claim(), out);
        out.emit({ type: 'notify', notice: 'Joined', member: this.record(nowMs) });
        return this.#reserveAhead(out);
      case 'startSchedule':
        prober.start(nowMs, out);
        return schedule.start(out);
      case 'stopProbing':
        return prober.stop(nowMs, out);
      case 'stopSchedule':
        return schedule.stop(out);
      case 'contactSeeds':
        for (const seed of this.#attempt?.seeds ?? []) exchanges.start(seed, 'join', out);
        return;
      case 'closeJoin':
        return this.#closeJoin(out);
      case 'refute': {
        const { above, accused } = action.params;
        out.emit({ type: 'countRefutation' });
        this.#raise(above, accused, out);
        return accused ? this.#catchUp(nowMs, out) : undefined;
      }
      case 'reportConflict':
        return this.#reportConflict(action.params.address, nowMs, out);
      case 'announceTags':
        this.#raise(0, false, out);
        return out.emit({ type: 'notify', notice: 'Updated', member: this.record(nowMs) });
      case 'announceLeave': {
        const { name } = this.#context.self;
        const incarnation = this.#incarnation.current;
        this.#stateChangedMs = nowMs;
        this.#parts.gossip.spread({ type: 'dead', incarnation, node: name, from: name }, out);
        return schedule.gossipNow(nowMs, out);
      }
      case 'closeLeave':
        out.emit({ type: 'notify', notice: 'Left', member: this.record(nowMs) });
        return out.emit({ type: 'leaveFinished' });
    }
  }

  /** Reports each address once per `nameReclaimMs`. A ping then checks whether a member responds there, one address at a time. */
  #reportConflict(address: Address, nowMs: number, out: Out): void {
    const { nameReclaimMs } = this.#context.options.config;
    const known = this.#rival;
    if (known !== null && sameAddress(known.address, address) && nowMs - known.atMs < nameReclaimMs) return;
    this.#rival = { address, atMs: nowMs };
    out.emit({ type: 'notify', notice: 'Conflict', member: this.record(nowMs) });
    out.emit({ type: 'knownElsewhere', address });
    const { checks } = this.#parts;
    if (!checks.has('rival')) checks.begin(address, this.#context.self.name, { kind: 'rival' }, nowMs, out);
  }

  /**
   * Others could not reach us, so we may have missed their gossip. Without this, a member that was cut off for seconds would learn of
   * a death or a return only by the next push/pull.
   */
  #catchUp(nowMs: number, out: Out): void {
    // At most once within the longest suspicion, or within a push/pull period where suspicions have no bound.
    const { suspectTimeoutMs, pushPullPeriodMs } = this.#context.options.config;
    if (nowMs - this.#caughtUpMs < Math.min(suspectTimeoutMs, pushPullPeriodMs)) return;
    this.#caughtUpMs = nowMs;
    this.#parts.schedule.pushPullNow(out);
  }

  #closeJoin(out: Out): void {
    const attempt = this.#attempt;
    if (attempt === null) return;
    this.#attempt = null;
    const { join, reached, failures, seeds } = attempt;
    const aborted = reached + failures.length < seeds.length;
    if (aborted) this.#parts.exchanges.cancelJoins(out);
    out.emit({ type: 'joinFinished', join, reached, failures, aborted });
  }

  #raise(above: number, accused: boolean, out: Out): void {
    // Others could not reach us, so we may be slow ourselves (Lifeguard).
    if (accused) this.#parts.prober.adjustHealth(1);
    if (this.#incarnation.raise(above)) this.#announce(out);
    this.#reserveAhead(out);
  }

  #announce(out: Out): void {
    this.#parts.gossip.spread(this.#claim(), out);
  }

  /** Reserves the next block of incarnations when half of this one is used, or immediately when a refutation waits for it. */
  #reserveAhead(out: Out): void {
    const { current, reserved, wanted } = this.#incarnation.checkpoint();
    const isLow = reserved < incarnationMax && reserved - current < incarnationBlock / 2;
    if (this.#isReserving || (wanted === null && !isLow)) return;
    this.#isReserving = true;
    out.emit({ type: 'storeIncarnation', reserve: blockEnd(wanted ?? current) });
  }

  #claim(): Alive {
    const { name: node, address, meta, vsn } = this.#context.self;
    return { type: 'alive', incarnation: this.#incarnation.current, node, address, meta, vsn };
  }
}
