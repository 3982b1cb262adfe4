/**
 * Applies the rule of `log-rule.ts` at one node, for as long as it runs: tells the others what log it has, gives up an empty one, and begins
 * one where nobody has any.
 *
 * Nothing that was written is ever given up. The first write into an empty log is taken only at a moment when no other node is known that
 * might have a log as well, and from then on the log is kept.
 */
import type { Clock, Done, TimerHandle } from '@cluster/core';
import type { LogClaim } from './log-claim.ts';
import { foreignMembersTo, holdersOf, judge, type Peer, type Verdict } from './log-rule.ts';

/** A member whose claim is null has yet to say what log it has. */
export type KnownPeer = Omit<Peer, 'claim'> & { readonly claim: LogClaim | null };

/** What a node gives to the choice of its log. */
export interface LogChoicePorts {
  readonly nodeId: string;
  readonly clock: Clock;
  /** The other members, as far as this node knows now. */
  readonly peers: () => readonly KnownPeer[];
  /** What log this node has now. */
  readonly claim: () => LogClaim;
  readonly announce: (claim: LogClaim) => void;
  /** Gives up the empty log of this node (`waiting`), or begins one (`alone`). */
  readonly restart: (as: 'waiting' | 'alone', done: Done<void>) => void;
  /** This node was not told to look for others. */
  readonly mayBeginAlone: () => boolean;
  /** How long the members must stay the same before a log is begun: others may be about to appear. Default 5 s. */
  readonly settleMs?: number;
  /** For tests of the checkers: a rule with a planted bug. */
  readonly judge?: typeof judge;
}

const settleMsDefault = 5000;
/** Looks at the members this often per `settleMs`, besides each change that it is told of. */
const looksPerSettling = 5;

/** Keeps the log of one node in accordance with the rule. */
export class LogChoice {
  readonly #ports: LogChoicePorts;
  readonly #settleMs: number;
  readonly #listeners = new Set<() => void>();
  #verdict: Verdict | null = null;
  #isRestarting = false;
  /** This node keeps a log that has its name. That changes only with news of the members or of the log, so it seldom looks. */
  #isSettled = false;
  /** Since when this node would begin a log, and the members at that time. */
  #beginning: { readonly sinceMs: number; readonly members: string; lookedMs: number } | null = null;
  #announced = '';
  #timer: TimerHandle | null = null;
  #isStopped = false;

  constructor(ports: LogChoicePorts) {
    this.#ports = ports;
    this.#settleMs = ports.settleMs ?? settleMsDefault;
  }

  start(): void {
    this.look();
    this.#lookLater();
  }

  #lookLater(): void {
    this.#timer?.cancel();
    if (this.#isStopped) return;
    const delayMs = this.#isSettled ? 2 * this.#settleMs : this.#settleMs / looksPerSettling;
    this.#timer = this.#ports.clock.setTimer(delayMs, () => this.start());
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  /** Null while some member has yet to say what log it has, and while this node changes its own. */
  get verdict(): Verdict | null {
    return this.#verdict;
  }

  /** Whether it is known which log this node uses: its own, or one of others. Until then, calls wait. */
  get isDecided(): boolean {
    if (this.#verdict === null) return false;
    return this.#verdict.type === 'keep' || this.#ports.claim().type === 'none' || this.holders.length > 0;
  }

  /** Members with which this node cannot share a cluster, because something was written into both logs. */
  get foreignMembers(): readonly string[] {
    return foreignMembersTo(this.#ports.claim(), this.#known());
  }

  /**
   * Whether each log of these members and of this node has a name, which it gets from its first leader, and again after a restart. Before that,
   * nobody can tell whether two logs are the same.
   */
  hasNamesOf(isMeant: (nodeId: string) => boolean): boolean {
    const claims = this.#known().flatMap(({ id, state, claim }) =>
      state === 'alive' && isMeant(id) ? [claim] : [],
    );
    return (
      claims.length === 0 ||
      [this.#ports.claim(), ...claims].every((claim) => claim.type !== 'kept' || claim.log !== null)
    );
  }

  /** The voters of the log of the others, for a node that holds none. */
  get holders(): readonly string[] {
    return holdersOf(this.#known());
  }

  /** Whether no other node is known that might have a log as well. Ask at the moment of the first write: the answer may change at any time. */
  mayWrite(): boolean {
    this.look();
    return this.#verdict?.type === 'keep' && this.#verdict.rivals.length === 0;
  }

  /** Calls the listener after each look. @returns a function that removes it. */
  onLook(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Call it when the members or the log of this node have changed. */
  look(): void {
    if (this.#isStopped || this.#isRestarting) return;
    const claim = this.#ports.claim();
    this.#announce(claim);
    this.#verdict = this.#judge();
    const wasSettled = this.#isSettled;
    this.#isSettled = this.#verdict?.type === 'keep' && claim.type === 'kept' && claim.log !== null;
    if (wasSettled && !this.#isSettled && this.#timer !== null) this.#lookLater();
    if (this.#verdict?.type === 'giveUp') this.#restart('waiting');
    else if (this.#verdict?.type === 'begin' && this.#hasSettled()) this.#restart('alone');
    for (const listener of this.#listeners) listener();
  }

  #judge(): Verdict | null {
    const { nodeId, claim, peers, mayBeginAlone } = this.#ports;
    const own = claim();
    const isUnsure = peers().some((peer) => peer.state === 'alive' && peer.claim === null);
    if (isUnsure && (own.type === 'empty' || own.type === 'waiting')) return null;
    const situation = { nodeId, claim: own, peers: this.#known(), mayBeginAlone: mayBeginAlone() };
    return (this.#ports.judge ?? judge)(situation);
  }

  #known(): readonly Peer[] {
    return this.#ports
      .peers()
      .flatMap((peer) => (peer.claim === null ? [] : [{ ...peer, claim: peer.claim }]));
  }

  #announce(claim: LogClaim): void {
    const text = JSON.stringify(claim);
    if (text === this.#announced) return;
    this.#announced = text;
    this.#ports.announce(claim);
  }

  /** Time in which this process did not run does not count: it has heard nobody then. */
  #hasSettled(): boolean {
    const nowMs = this.#ports.clock.nowMs();
    const members = JSON.stringify(this.#ports.peers());
    const wasAway = nowMs - (this.#beginning?.lookedMs ?? 0) > (2 * this.#settleMs) / looksPerSettling;
    if (wasAway || this.#beginning?.members !== members)
      this.#beginning = { sinceMs: nowMs, members, lookedMs: nowMs };
    this.#beginning.lookedMs = nowMs;
    return nowMs - this.#beginning.sinceMs >= this.#settleMs;
  }

  #restart(as: 'waiting' | 'alone'): void {
    this.#isRestarting = true;
    this.#verdict = null;
    this.#beginning = null;
    this.#ports.restart(as, ({ ok }) => {
      this.#isRestarting = false;
      // After a failure, the next look tries again.
      if (ok) this.look();
    });
  }
}
