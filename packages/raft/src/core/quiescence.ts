/**
 * Quiescence: the leader of an idle group sends about one heartbeat a second, so that idle nodes rarely wake up.
 *
 * After an idle period the leader sends `rest` to all members. It suspends its heartbeats only when all have
 * acknowledged. An older release never acknowledges, nor does a node that must stay active, so both get heartbeats as
 * before. Any activity ends quiescence.
 *
 * A quiescent leader is silent, so its failure is harder to detect. A group therefore quiesces only if its channel
 * reports broken connections, and a follower that needs the leader wakes all members. Otherwise a silent leader failure
 * is detected after the quiescent period plus an election timeout.
 *
 * The machine `raft.quiescence` decides. This class counts acknowledgements and performs its actions.
 */
import { type ActionOf, MachineInstance, type Sink } from '@cluster/core';
import type { RaftEffect } from './inputs-and-effects.ts';
import type { Rest } from './messages.ts';
import type { QuiescenceEvent, quiescenceMachine } from './quiescence.machine.ts';
import type { Replication } from './replication.ts';
import type { Shared } from './state.ts';

type Out = Sink<RaftEffect>;

/** The leader's side, with the keys of stored traces. The machine's state follows from the last two. */
export interface QuiescenceCheckpoint {
  readonly round: number;
  readonly workMs: number;
  readonly askedMs: number;
  readonly pauseMs: number;
  readonly answered: readonly string[] | null;
  readonly isResting: boolean;
}

/** The timers of other parts that quiescence moves. */
export interface QuiescenceTimers {
  readonly armHeartbeat: (delayMs: number, out: Out) => void;
  /** Lets the election timeout start `forMs` from now. */
  readonly deferElection: (forMs: number, nowMs: number, out: Out) => void;
  /** Lets a deferred election timeout start now. */
  readonly resumeElection: (nowMs: number, out: Out) => void;
}

/** The length of a quiescent period, and of the idle time before the first, in heartbeat intervals. */
const periodHeartbeats = 20;

/** The longest time for which a follower expects no heartbeat. */
export const quiescentMsMax = (heartbeatMs: number): number => heartbeatMs * (periodHeartbeats + 1);

export class Quiescence {
  readonly #shared: Shared;
  readonly #replication: Replication;
  readonly #timers: QuiescenceTimers;
  readonly #machine: MachineInstance<typeof quiescenceMachine, RaftEffect>;
  readonly #periodMs: number;
  // The members that have acknowledged the request of this round.
  #acknowledged = new Set<string>();
  #round = 0;
  #activityMs = 0;
  #requestedMs = 0;

  constructor(shared: Shared, replication: Replication, timers: QuiescenceTimers) {
    this.#shared = shared;
    this.#replication = replication;
    this.#timers = timers;
    this.#periodMs = shared.config.heartbeatMs * periodHeartbeats;
    this.#machine = new MachineInstance('quiescence', shared.steppers.quiescence, (action, nowMs, out) =>
      this.#perform(action, nowMs, out),
    );
  }

  /** Whether this node leads and has suspended its heartbeats. */
  get suspendsHeartbeats(): boolean {
    return this.#in('quiescent') || this.#in('renewing');
  }

  /** Whether this node follows and expects no heartbeats. */
  get isFollowing(): boolean {
    return this.#in('following');
  }

  start(nowMs: number, out: Out): void {
    this.#machine.start({ periodMs: this.#periodMs }, nowMs, out);
  }

  elected(nowMs: number, out: Out): void {
    this.#requestedMs = this.#activityMs = nowMs;
    this.#machine.send({ type: 'ELECTED' }, nowMs, out);
  }

  /** The leader has handled something that its followers may have to hear of. */
  activity(nowMs: number, out: Out): void {
    this.#activityMs = nowMs;
    this.interrupt('ACTIVITY', nowMs, out);
  }

  /** Reports a reason to end quiescence. An active group is the common case, and costs no machine step. */
  interrupt(
    type: Extract<
      QuiescenceEvent['type'],
      'ACTIVITY' | 'STEPPED_DOWN' | 'PEER_ACTIVE' | 'LEADER_NEEDED' | 'LEADER_LOST'
    >,
    nowMs: number,
    out: Out,
  ): void {
    if (!this.#in('active')) this.#machine.send({ type }, nowMs, out);
  }

  /** The leader's heartbeat timer has fired. */
  heartbeatDue(nowMs: number, out: Out): void {
    if (this.#in('active')) return;
    const isLate = nowMs >= this.#replication.silentUntilMs + this.#shared.config.electionTimeoutMinMs;
    this.#machine.send({ type: 'HEARTBEAT_DUE', missing: this.#missing(), isLate }, nowMs, out);
  }

  /** The leader has sent its heartbeats. */
  heartbeatSent(nowMs: number, out: Out): void {
    const { mayQuiesce, holdsProposals, identity } = this.#shared;
    if (!mayQuiesce || holdsProposals || (identity.log === 0 && identity.isOn)) return;
    const dueMs = Math.max(
      this.#activityMs + this.#periodMs,
      this.#requestedMs + this.#machine.context.backoffMs,
    );
    if (nowMs < dueMs || !this.#replication.isSettled) return;
    this.#requestedMs = nowMs;
    this.#machine.send({ type: 'IDLE' }, nowMs, out);
  }

  acknowledged(from: string, round: number): void {
    if (round === this.#round) this.#acknowledged.add(from);
  }

  /** Called after an acknowledgement. The last one renews the period, so that the leader need not wake up to count them. */
  renewIfAcknowledged(nowMs: number, out: Out): void {
    if (this.#in('renewing') && this.#missing() === 0 && nowMs < this.#replication.silentUntilMs)
      this.#machine.send({ type: 'ALL_ACKNOWLEDGED' }, nowMs, out);
  }

  /** The leader asks this node to quiesce. */
  requested(leaderId: string, { round, commit, forMs }: Rest, nowMs: number, out: Out): void {
    const { config, commitIndex, mayQuiesce } = this.#shared;
    const isAcceptable =
      mayQuiesce && commitIndex >= commit && forMs <= 2 * quiescentMsMax(config.heartbeatMs);
    this.#machine.send({ type: 'REQUESTED', leaderId, round, forMs, isAcceptable }, nowMs, out);
  }

  #in(state: string): boolean {
    return this.#machine.started && this.#machine.in(state);
  }

  #missing(): number {
    return this.#shared.peers.filter((id) => !this.#acknowledged.has(id)).length;
  }

  #perform(action: ActionOf<typeof quiescenceMachine>, nowMs: number, out: Out): void {
    const shared = this.#shared;
    const replication = this.#replication;
    const { peers, term, commitIndex: commit, config } = shared;
    switch (action.type) {
      case 'sendRequest': {
        this.#acknowledged.clear();
        const request = { round: ++this.#round, commit, forMs: quiescentMsMax(config.heartbeatMs) };
        for (const peer of peers) shared.send(out, peer, { type: 'rest', term, ...request });
        return;
      }
      case 'suspendHeartbeats':
      case 'awaitRenewal': {
        const delayMs = action.type === 'awaitRenewal' ? config.heartbeatMs : this.#periodMs;
        replication.silentUntilMs = nowMs + delayMs;
        return this.#timers.armHeartbeat(delayMs, out);
      }
      case 'extendPeriod':
        replication.silentUntilMs += this.#periodMs;
        return this.#timers.armHeartbeat(replication.silentUntilMs - nowMs, out);
      case 'resumeHeartbeats':
        replication.silentUntilMs = Math.min(replication.silentUntilMs, nowMs);
        return this.#timers.armHeartbeat(config.heartbeatMs, out);
      case 'acknowledge': {
        const { leaderId, round, forMs } = action.params;
        this.#timers.deferElection(forMs, nowMs, out);
        return shared.sendWhenTermIsDurable(out, leaderId, { type: 'rested', term: shared.term, round });
      }
      case 'expectHeartbeats':
        return this.#timers.resumeElection(nowMs, out);
      case 'wakePeers':
        for (const peer of peers) shared.send(out, peer, { type: 'wake', term });
        return;
      // The machine applies these itself.
      case 'resetBackoff':
      case 'increaseBackoff':
        return;
    }
  }

  checkpoint(): QuiescenceCheckpoint {
    return {
      round: this.#round,
      workMs: this.#activityMs,
      askedMs: this.#requestedMs,
      pauseMs: this.#machine.started ? this.#machine.context.backoffMs : 0,
      answered: this.#in('requesting') || this.#in('renewing') ? [...this.#acknowledged] : null,
      isResting: this.suspendsHeartbeats,
    };
  }

  /** @param from undefined in a trace that predates quiescence. */
  restore(from: QuiescenceCheckpoint | undefined, isFollowing: boolean): void {
    const {
      round = 0,
      workMs = 0,
      askedMs = 0,
      pauseMs = 0,
      answered = null,
      isResting = false,
    } = from ?? {};
    this.#round = round;
    this.#activityMs = workMs;
    this.#requestedMs = askedMs;
    this.#acknowledged = new Set(answered);
    const [settled, inFlight] = isResting ? ['quiescent', 'renewing'] : ['active', 'requesting'];
    const value = isFollowing ? 'following' : answered === null ? settled : inFlight;
    this.#machine.restore({ value, context: { periodMs: this.#periodMs, backoffMs: pauseMs }, timers: [] });
  }
}
