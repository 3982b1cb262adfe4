/**
 * Makes a restored log continue at a far higher index.
 *
 * Client session IDs, read positions and change feed positions are log indexes, and their holders outlive a restore. If the
 * restored log used those indexes again, a write could be deduplicated against another client's. After the jump, every
 * earlier position is below the start of the log. etcd does the same with `--bump-revision`.
 *
 * Each voter is restored on its own, so the voters choose the target afterwards, in two phases:
 *
 * 1. While a log ends with jump entries, a leader appends nothing but the target: the first one in its log, or a new one.
 *    Raft commits one of them.
 * 2. A replica that knows the committed target compacts its state with that index and the last restored term. This drops the
 *    jump entries, and leaves the same log on all replicas.
 *
 * Dropping them lowers the last term, which the election restriction relies on (thesis 3.6.1). Two rules replace it. A node that
 * has jumped votes for none that has not, so no other target can be committed. A node that has not jumped votes for any that has,
 * since its jump entries hold no state.
 *
 * Rejected: a fixed jump repeats when a backup is restored twice, and translating indexes at the API would show a state machine
 * other numbers than its callers.
 */
import { type InstanceCheckpoint, MachineInstance, Prng, type Sink } from '@cluster/core';
import type { Applying } from './applying.ts';
import type { indexJumpMachine } from './index-jump.machine.ts';
import type { RaftEffect } from './inputs-and-effects.ts';
import { drawTarget, encodeJump, jumpEntriesOf, jumpMin } from './jump-entries.ts';
import type { RaftMessage } from './messages.ts';
import type { Shared } from './state.ts';
import type { LogBase } from './types.ts';

type Out = Sink<RaftEffect>;

export interface IndexJumpCheckpoint {
  readonly machine: InstanceCheckpoint;
  readonly target: number;
  readonly clock: JumpClock;
}

/** What a leader draws the target from. */
interface JumpClock {
  readonly seed: number;
  /** The wall clock minus the core's clock. */
  readonly wallOffsetMs: number;
}

export class IndexJump {
  readonly #shared: Shared;
  readonly #applying: Applying;
  readonly #onJumped: (nowMs: number, out: Out) => void;
  /** Null while no jump is in progress. */
  #machine: MachineInstance<typeof indexJumpMachine, RaftEffect> | null = null;
  #target = 0;
  #clock: JumpClock = { seed: 0, wallOffsetMs: 0 };

  constructor(shared: Shared, applying: Applying, onJumped: (nowMs: number, out: Out) => void) {
    this.#shared = shared;
    this.#applying = applying;
    this.#onJumped = onJumped;
  }

  /** @param wallMs 0 without a wall clock. */
  start(seed: number, wallMs: number, nowMs: number): void {
    if (this.#shared.awaitsJump) this.#clock = { seed, wallOffsetMs: wallMs - nowMs };
  }

  /** Where the log will begin once the restored state is compacted; null unless that is due. */
  get base(): LogBase | null {
    if (this.#machine?.in('compacting') !== true) return null;
    return { index: this.#target, term: jumpEntriesOf(this.#shared.log).restored.term };
  }

  /** Whether the state machine has applied everything that was restored. */
  get isApplied(): boolean {
    return this.#applying.appliedIndex >= jumpEntriesOf(this.#shared.log).restored.index;
  }

  /** The contents of a new leader's first entry; null if it has no target to propose. */
  proposal(nowMs: number): Uint8Array | null {
    const { awaitsJump, config, log, term } = this.#shared;
    if (!awaitsJump || !config.takesSnapshots) return null;
    const { seed, wallOffsetMs } = this.#clock;
    const prng = Prng.fromSeed(seed, `jump ${config.nodeId} ${term}`);
    const { proposal } = jumpEntriesOf(log);
    return encodeJump(proposal?.target ?? drawTarget(log.lastIndex, nowMs + wallOffsetMs, prng));
  }

  /**
   * Looks at a message of the current term for proof that its sender has jumped. A voter that was started late then needs no
   * snapshot. No entry after the jump has the last restored term, so only the target can precede an append with that term.
   */
  notice(message: RaftMessage, nowMs: number, out: Out): void {
    if (this.#machine === null) return;
    const { restored, proposal } = jumpEntriesOf(this.#shared.log);
    if (message.type === 'appendAccepted' && message.match === proposal?.target)
      this.#learn(message.match, true, nowMs, out);
    const isJumped =
      message.type === 'append' &&
      message.prevTerm === restored.term &&
      message.prevIndex >= restored.index + jumpMin;
    if (isJumped) this.#learn(message.prevIndex, true, nowMs, out);
  }

  /** Called after every input, before the snapshots advance. */
  advance(nowMs: number, out: Out): void {
    const { awaitsJump, commitIndex, log } = this.#shared;
    if (!awaitsJump) return this.#end('SUPERSEDED', nowMs, out);
    if (this.#machine === null) (this.#machine = this.#newMachine()).start(undefined, nowMs, out);
    const { proposal } = jumpEntriesOf(log);
    if (proposal !== null) this.#learn(proposal.target, proposal.index <= commitIndex, nowMs, out);
  }

  /** The state is durable with the target as its index. */
  compacted(nowMs: number, out: Out): void {
    this.#end('COMPACTED', nowMs, out);
  }

  #learn(target: number, isCommitted: boolean, nowMs: number, out: Out): void {
    const { config, identity, isLeader } = this.#shared;
    if (this.#machine?.in('undecided') !== true) return;
    this.#target = target;
    const knowsVoters = config.takesSnapshots && (identity.origin !== 0 || isLeader);
    this.#machine.send({ type: 'TARGET_KNOWN', isCommitted, knowsVoters }, nowMs, out);
  }

  #end(type: 'COMPACTED' | 'SUPERSEDED', nowMs: number, out: Out): void {
    const machine = this.#machine;
    this.#machine = null;
    machine?.send({ type }, nowMs, out);
  }

  #newMachine(): MachineInstance<typeof indexJumpMachine, RaftEffect> {
    const shared = this.#shared;
    return new MachineInstance('indexJump', shared.steppers.indexJump, ({ type }, nowMs, out) => {
      const { restored } = jumpEntriesOf(shared.log);
      if (type === 'compactToTarget') return shared.commitTo(restored.index);
      const { configuration } = shared.membership;
      shared.rebase({ index: this.#target, term: restored.term }, { configuration }, out);
      shared.commitTo(this.#target);
      this.#applying.load(this.#target, this.#applying.sessionRecords());
      this.#onJumped(nowMs, out);
    });
  }

  /** @returns undefined while no jump is requested. */
  checkpoint(): IndexJumpCheckpoint | undefined {
    if (this.#machine === null) return undefined;
    return { machine: this.#machine.checkpoint(), target: this.#target, clock: this.#clock };
  }

  restore(from: IndexJumpCheckpoint | undefined): void {
    this.#machine = null;
    if (from === undefined) return;
    (this.#machine = this.#newMachine()).restore(from.machine);
    this.#target = from.target;
    this.#clock = from.clock;
  }
}
