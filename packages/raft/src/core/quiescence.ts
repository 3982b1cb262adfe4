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
 */
import type { RaftOut } from './inputs-and-effects.ts';
import type { Shared } from './state.ts';

export interface QuiescenceCheckpoint {
  readonly round: number;
  readonly workMs: number;
  readonly askedMs: number;
  readonly pauseMs: number;
  readonly answered: readonly string[] | null;
  readonly isResting: boolean;
}

/** Number of heartbeats without work before the leader asks for rest, and number that a rest leaves out. */
const quietHeartbeats = 20;
/** If a member does not answer, the leader waits longer before it asks again, up to this many times as long. */
const pausesMax = 64;

/** The longest time for which a node expects no heartbeat. */
export const restMsMax = (heartbeatMs: number): number => heartbeatMs * (quietHeartbeats + 1);

/** The leader's side. */
export class Quiescence {
  readonly #shared: Shared;
  #workMs = 0;
  #askedMs = 0;
  #pauseMs = 0;
  #round = 0;
  // The members that have answered the last request; null if there is no request under way.
  #answered: Set<string> | null = null;
  #isResting = false;

  constructor(shared: Shared) {
    this.#shared = shared;
  }

  get isResting(): boolean {
    return this.#isResting;
  }

  get #restMs(): number {
    return this.#shared.config.heartbeatMs * quietHeartbeats;
  }

  /** This node has become the leader. */
  begin(nowMs: number): void {
    this.#pauseMs = this.#restMs;
    this.#askedMs = nowMs;
    this.work(nowMs);
  }

  /** Something has happened that the followers may have to hear of. @returns whether this ends a rest. */
  work(nowMs: number): boolean {
    const wasResting = this.#isResting;
    this.#workMs = nowMs;
    this.end();
    return wasResting;
  }

  end(): void {
    this.#answered = null;
    this.#isResting = false;
  }

  /** A member has agreed to the request of this round. */
  answered(from: string, round: number): void {
    if (round === this.#round) this.#answered?.add(from);
  }

  /** A rest was under way, and all members have agreed to the next one. */
  get isRenewed(): boolean {
    const answered = this.#answered;
    return this.#isResting && answered !== null && this.#shared.peers.every((id) => answered.has(id));
  }

  /**
   * Called when a heartbeat is due, or the rest is renewed.
   *
   * @returns how long the group rests without it, in ms; null if it does not rest.
   */
  goOn(out: RaftOut): number | null {
    const answered = this.#answered;
    this.#answered = null;
    if (answered === null) {
      if (!this.#isResting) return null;
      this.#ask(out);
      return this.#shared.config.heartbeatMs;
    }
    this.#isResting = this.#shared.peers.every((id) => answered.has(id));
    this.#pauseMs = this.#isResting ? this.#restMs : Math.min(this.#pauseMs * 2, this.#restMs * pausesMax);
    return this.#isResting ? this.#restMs : null;
  }

  /** Called after a heartbeat. @param isSettled whether all followers have everything. */
  askIfQuiet(nowMs: number, isSettled: boolean, out: RaftOut): void {
    const { mayRest, holdsProposals, identity } = this.#shared;
    const isQuiet = isSettled && !holdsProposals && (identity.log !== 0 || !identity.isOn);
    const dueMs = Math.max(this.#workMs + this.#restMs, this.#askedMs + this.#pauseMs);
    if (!mayRest || !isQuiet || nowMs < dueMs) return;
    this.#askedMs = nowMs;
    this.#ask(out);
  }

  #ask(out: RaftOut): void {
    const { peers, term, commitIndex: commit, config } = this.#shared;
    this.#answered = new Set();
    const round = ++this.#round;
    const forMs = restMsMax(config.heartbeatMs);
    for (const peer of peers) this.#shared.send(out, peer, { type: 'rest', term, round, commit, forMs });
  }

  checkpoint(): QuiescenceCheckpoint {
    return {
      round: this.#round,
      workMs: this.#workMs,
      askedMs: this.#askedMs,
      pauseMs: this.#pauseMs,
      answered: this.#answered && [...this.#answered],
      isResting: this.#isResting,
    };
  }

  restore({ round, workMs, askedMs, pauseMs, answered, isResting }: QuiescenceCheckpoint): void {
    this.#round = round;
    this.#workMs = workMs;
    this.#askedMs = askedMs;
    this.#pauseMs = pauseMs;
    this.#answered = answered && new Set(answered);
    this.#isResting = isResting;
  }
}
