/** The other members. Each has a row in the member table, and a state machine that decides which claims are accepted. */
import { type ActionOf, type Address, MachineTable, type Sink, Stepper } from '@cluster/core';
import type { CheckpointOf } from '@cluster/core/support';
import type { MemberEventType } from '../member.ts';
import type { MemberRecord, SwimEffect } from './effects.ts';
import { type MemberEvent, memberMachine } from './member.machine.ts';
import {
  type Alive,
  bytesEqual,
  type Claim,
  type Dead,
  type PeerRecord,
  type PeerState,
  type RejectReason,
  sameAddress,
  type Suspect,
} from './messages.ts';
import { incarnationMax } from './incarnation.ts';
import { type MemberData, type MemberRow, MemberTable } from './member-table.ts';
import { ForgottenMembers } from './forgotten-members.ts';
import type { CoreContext } from './core-context.ts';
import { RoundRobin } from './round-robin.ts';
import { versionsAgree } from './versions.ts';
import { confirm, remainingMs, type Suspicion, suspicionBounds } from './suspicion.ts';

type Out = Sink<SwimEffect>;

/** The old address of a member that has left, while `claim` says that the member is at another address. */
export interface OldAddress {
  readonly address: Address;
  /** The incarnation at which the member left. If it has changed since, the member has been back. */
  readonly incarnation: number;
  readonly claim: Alive;
}

export interface MembershipParts {
  readonly spread: (claim: Claim, out: Out) => void;
  readonly onChange: (name: string) => void;
  /** Pings the old address; the result comes by `oldPlaceChecked`. @returns whether a new check began. */
  readonly pingOldAddress: (place: OldAddress, nowMs: number, out: Out) => boolean;
}

type MemberAction = ActionOf<typeof memberMachine>;

const stepper = new Stepper(memberMachine);

export class Membership {
  readonly order = new RoundRobin();
  readonly forgotten = new ForgottenMembers();
  /** When a dead member was last found to be alive again. */
  lastReturnMs = -Infinity;
  readonly #context: CoreContext;
  readonly #parts: MembershipParts;
  readonly #rows: MemberTable;
  readonly #states: MachineTable<typeof memberMachine, SwimEffect>;
  readonly #counts: Record<PeerState, number> = { alive: 0, suspect: 0, dead: 0, left: 0 };

  constructor(context: CoreContext, parts: MembershipParts) {
    this.#context = context;
    this.#parts = parts;
    this.#rows = new MemberTable(context.options.seed);
    this.#states = new MachineTable(
      'member',
      stepper,
      (name, action, nowMs, out) => this.#perform(this.row(name), action, nowMs, out),
      this.#rows.codes,
    );
  }

  /** Number of other members by state. */
  get counts(): Readonly<Record<PeerState, number>> {
    return this.#counts;
  }

  /** Alive and suspect members, this one included: the n of the papers' formulas. */
  get size(): number {
    return this.#counts.alive + this.#counts.suspect + 1;
  }

  rows(): IterableIterator<MemberRow> {
    return this.#rows.rows();
  }

  /** The row is valid until any member is forgotten. */
  find(name: string): MemberRow | undefined {
    return this.#rows.find(name);
  }

  row(name: string): MemberRow {
    return this.#rows.find(name) as MemberRow;
  }

  isIn(name: string, ...states: readonly PeerState[]): boolean {
    const row = this.#rows.find(name);
    return row !== undefined && states.includes(row.state);
  }

  /**
   * Handles a claim about another member. @returns why the claim was refused, if it was.
   * @param isNews whether other members may not know yet that this member exists.
   */
  handleClaim(claim: Claim, nowMs: number, out: Out, isNews = true): RejectReason | undefined {
    const row = this.#rows.find(claim.node);
    const reason = this.#refusalOf(claim, row);
    if (reason !== undefined) return reason;
    if (row === undefined) {
      if (claim.type === 'alive') return this.#admit(claim, nowMs, out, isNews);
      // Ignores the death of an unknown member: recording it would only bring forgotten members back. But a forgotten member that
      // has left need not be searched for any more.
      if (claim.type === 'dead' && claim.from === claim.node) this.forgotten.remove(claim.node);
      return undefined;
    }
    if (!isStaleClaim(row, claim))
      this.#states.send(claim.node, this.#eventOf(row, claim, nowMs), nowMs, out);
    return undefined;
  }

  /** Adds a member to the table without gossip. A known member stays unchanged. @returns why the claim was refused, if it was. */
  introduce(claim: Alive, nowMs: number, out: Out): RejectReason | undefined {
    if (this.#rows.find(claim.node) !== undefined) return undefined;
    return this.#refusalOf(claim, undefined) ?? this.#admit(claim, nowMs, out, false);
  }

  /** Suspects a member whose probe failed. @param incarnation that of the member when the probe began. */
  accuse(node: string, incarnation: number, nowMs: number, out: Out): void {
    this.handleClaim({ type: 'suspect', incarnation, node, from: this.#context.self.name }, nowMs, out);
  }

  /** The upper layer knows that the member did not die, but left. */
  declareLeft(name: string, nowMs: number, out: Out): void {
    const incarnation = this.#rows.find(name)?.incarnation ?? 0;
    this.handleClaim({ type: 'dead', incarnation, node: name, from: name }, nowMs, out);
  }

  /** The application has decided that this member will not come back. Only a member that is dead, or has left, is forgotten. */
  forgetNow(name: string, nowMs: number, out: Out): void {
    this.forgotten.remove(name);
    if (!this.isIn(name, 'dead', 'left')) return;
    // A member that has left is never searched for.
    this.declareLeft(name, nowMs, out);
    this.#states.send(name, { type: 'REAP_DUE' }, nowMs, out);
  }

  /**
   * The application has proof of this address. The member's claim from there is accepted immediately, whether it has already arrived
   * or comes later.
   */
  vouch(name: string, address: Address, nowMs: number, out: Out): void {
    const row = this.#rows.find(name);
    if (row === undefined || sameAddress(row.address, address)) return;
    row.vouchedAddress = address;
    const { rival } = row;
    if (rival !== null && sameAddress(rival.address, address))
      this.#states.send(name, this.#eventOf(row, rival, nowMs), nowMs, out);
  }

  /** The check of the old address has ended. @param isThere whether a process responded under the member's name. */
  oldPlaceChecked({ incarnation, claim }: OldAddress, isThere: boolean, nowMs: number, out: Out): void {
    if (this.#rows.find(claim.node)?.incarnation !== incarnation) return;
    const type = isThere ? 'OLD_ADDRESS_ACKED' : 'OLD_ADDRESS_TIMEOUT';
    this.#states.send(claim.node, { type, claim }, nowMs, out);
  }

  markSeen(name: string, nowMs: number): void {
    const row = this.#rows.find(name);
    if (row !== undefined) row.lastSeenMs = nowMs;
  }

  /** Forgets members that died or left more than `reapAfterMs` ago. */
  reap(nowMs: number, out: Out): void {
    const dueMs = nowMs - this.#context.options.config.reapAfterMs;
    const isDue = ({ state, stateChangedMs }: MemberRow): boolean =>
      (state === 'dead' || state === 'left') && stateChangedMs <= dueMs;
    const names = [...this.#rows.rows()].filter(isDue).map(({ name }) => name);
    for (const name of names) this.#states.send(name, { type: 'REAP_DUE' }, nowMs, out);
  }

  fire(timer: string, nowMs: number, out: Out): boolean {
    return this.#states.fire(timer, nowMs, out);
  }

  records(): PeerRecord[] {
    return Array.from(this.#rows.rows(), ({ name, address, meta, incarnation, state, vsn }) => ({
      name,
      address,
      meta,
      incarnation,
      state,
      vsn,
    }));
  }

  checkpoint() {
    return {
      rows: Array.from(this.#rows.rows(), (row) => row.data()),
      states: this.#states.checkpoint(),
      order: this.order.checkpoint(),
      forgotten: this.forgotten.checkpoint(),
      lastReturnMs: this.lastReturnMs,
    };
  }

  restore({ rows, states, order, forgotten, lastReturnMs }: CheckpointOf<Membership>): void {
    this.#rows.clear();
    Object.assign(this.#counts, { alive: 0, suspect: 0, dead: 0, left: 0 });
    for (const row of rows) {
      this.#rows.add(row);
      this.#counts[row.state]++;
    }
    this.#states.restore(states);
    this.order.restore(order);
    this.forgotten.restore(forgotten);
    this.lastReturnMs = lastReturnMs;
  }

  #refusalOf(claim: Claim, row: MemberRow | undefined): RejectReason | undefined {
    const { incarnationJumpMax } = this.#context.options.config;
    const known = row?.incarnation ?? incarnationMax - 2 * incarnationJumpMax;
    if (claim.incarnation > known + incarnationJumpMax) return 'incarnation';
    // A member with versions unlike ours would cause every later push/pull to be refused.
    if (claim.type === 'alive' && !versionsAgree([this.#context.self, claim])) return 'versions';
    return undefined;
  }

  #admit(claim: Alive, nowMs: number, out: Out, isNews = true): RejectReason | undefined {
    const { config } = this.#context.options;
    if (this.#rows.size + 1 >= config.membersMax) return 'members';
    this.forgotten.remove(claim.node);
    const row = this.#rows.add({
      name: claim.node,
      address: claim.address,
      meta: this.#shared(claim.meta),
      vsn: claim.vsn,
      incarnation: claim.incarnation,
      state: 'alive',
      stateChangedMs: nowMs,
      lastSeenMs: nowMs,
      suspicion: null,
      rival: null,
      vouchedAddress: null,
    });
    this.#counts.alive++;
    this.#states.add(row.name, nowMs, out);
    this.order.insert(row.name, this.#context.prng);
    if (isNews) this.#parts.spread(claim, out);
    this.#notify('Joined', row, out);
    return undefined;
  }

  #eventOf(row: MemberRow, claim: Claim, nowMs: number): MemberEvent {
    const { config } = this.#context.options;
    const known = row.incarnation;
    switch (claim.type) {
      case 'alive': {
        const reclaimable = nowMs - row.stateChangedMs >= config.nameReclaimMs;
        const elsewhere = !sameAddress(row.address, claim.address);
        const vouched =
          elsewhere && row.vouchedAddress !== null && sameAddress(row.vouchedAddress, claim.address);
        return { type: 'ALIVE_HEARD', claim, known, elsewhere, reclaimable, vouched };
      }
      case 'dead':
        if (claim.from === claim.node) return { type: 'LEFT_HEARD', claim, known };
        if (!this.#isTooEarly(row, claim, nowMs)) return { type: 'DEAD_HEARD', claim, known };
        return this.#eventOf(row, { ...claim, type: 'suspect' }, nowMs);
      case 'suspect': {
        const fresh = this.#suspicionOf(row, claim, nowMs);
        const next = withAccuser(row, fresh);
        return {
          type: 'SUSPECT_HEARD',
          claim,
          known,
          isNewAccuser: next !== row.suspicion,
          timeoutMs: remainingMs(next, nowMs),
          freshTimeoutMs: remainingMs(fresh, nowMs),
        };
      }
    }
  }

  /**
   * Whether a death is reported before the member had time to refute, as far as this member knows. The report then only counts as an
   * accusation.
   *
   * Deviation: memberlist accepts such a report immediately. But a member whose packets get lost suspects others without their
   * knowledge, and has declared them dead by the time its packets arrive again. With packets lost for 20 s at a time, the whole pool
   * declared some healthy members dead each time (Rapid, ATC 2018, section 7).
   */
  #isTooEarly(row: MemberRow, { incarnation, node, from }: Dead, nowMs: number): boolean {
    if (this.#context.options.config.deathNeedsSuspicion === false) return false;
    const { suspicion } = row;
    if (suspicion === null || incarnation > row.incarnation) return true;
    // An accusation in the name of the accused does not come from a probe: see `claimOf`.
    const isAlone = suspicion.accusers.every((accuser) => accuser === from || accuser === node);
    // Accusers in other datacenters may all be behind one broken link, and their claims arrive together when it recovers.
    const needsTime = isAlone || suspicion.isFromAfar === true;
    return needsTime && nowMs - suspicion.startedAtMs < suspicion.bounds.minMs;
  }

  /**
   * Its timeout depends on the distance between accuser and accused, not on our location. So all members agree on a death at the
   * same time.
   */
  #suspicionOf(row: MemberRow, { from }: Suspect, nowMs: number): Suspicion {
    const { distances, options, self } = this.#context;
    const begun = { startedAtMs: nowMs, accusers: [from] };
    // An accusation in the name of the accused does not come from a probe (see `claimOf`), so it has no accuser nearby.
    const isProbed = from !== row.name;
    const accuser = isProbed && from !== self.name ? this.#rows.find(from) : self;
    if (distances.areFar(row, accuser))
      return { ...begun, bounds: suspicionBounds(distances.wan, this.size), isFromAfar: true };
    const witnesses = isProbed ? this.#countNear(row) : this.size;
    return { ...begun, bounds: suspicionBounds(options.config, this.size, witnesses) };
  }

  /** Alive and suspect members that are not far from this one, itself included. Counts only as many as a suspicion waits for. */
  #countNear(row: MemberRow): number {
    const { distances, options, self } = this.#context;
    if (distances.datacenterOf(row) === '') return this.size;
    let count = distances.areFar(row, self) ? 0 : 1;
    for (const other of this.#rows.rows()) {
      if (count >= options.config.suspicionConfirmations + 2) break;
      if ((other.state === 'alive' || other.state === 'suspect') && !distances.areFar(row, other)) count++;
    }
    return count;
  }

  #perform(row: MemberRow, action: MemberAction, nowMs: number, out: Out): void {
    switch (action.type) {
      case 'acceptAlive':
        return this.#acceptAlive(row, action.params.claim, action.params.notice, nowMs, out);
      case 'reportConflict':
        return this.#reportConflict(row, action.params.claim, out);
      case 'pingOldAddress': {
        const { claim } = action.params;
        const isKnownRival = row.rival !== null && sameAddress(row.rival.address, claim.address);
        // Gossiped before it is accepted, so that all members check the old address at the same time.
        const { address, incarnation } = row;
        const isAsked = this.#parts.pingOldAddress({ address, incarnation, claim }, nowMs, out);
        if (isAsked && !isKnownRival) this.#parts.spread(claim, out);
        return;
      }
      case 'startSuspicion': {
        const { claim } = action.params;
        const isNews = row.state !== 'suspect';
        row.suspicion = this.#suspicionOf(row, claim, nowMs);
        row.incarnation = claim.incarnation;
        this.#enter(row, 'suspect', nowMs);
        this.#parts.spread(claim, out);
        if (isNews) this.#notify('Suspect', row, out);
        return;
      }
      case 'confirmSuspicion': {
        const { claim } = action.params;
        row.suspicion = withAccuser(row, this.#suspicionOf(row, claim, nowMs));
        return this.#parts.spread(claim, out);
      }
      case 'acceptDeath':
        return this.#markGone(row, action.params.claim, 'dead', nowMs, out);
      case 'acceptLeave':
        return this.#markGone(row, action.params.claim, 'left', nowMs, out);
      case 'declareDead': {
        const { name: node, incarnation } = row;
        return this.#markGone(
          row,
          { type: 'dead', incarnation, node, from: this.#context.self.name },
          'dead',
          nowMs,
          out,
        );
      }
      case 'forget':
        // A member that left comes back by itself. A dead member may be cut off, and may have forgotten us as well.
        if (row.state === 'dead')
          this.forgotten.add(row.name, row.address, this.#context.options.config.tombstonesMax);
        return this.#forget(row.data(), out);
    }
  }

  #forget(row: MemberData, out: Out): void {
    this.#counts[row.state]--;
    this.order.remove(row.name);
    this.#states.remove(row.name, out);
    this.#rows.remove(row.name);
    this.#notify('Reaped', row, out);
  }

  /** Most members of a pool have the same tags as this one, so they share one array. */
  #shared(meta: Uint8Array): Uint8Array {
    const { self } = this.#context;
    return bytesEqual(meta, self.meta) ? self.meta : meta;
  }

  #acceptAlive(row: MemberRow, claim: Alive, notice: MemberEventType, nowMs: number, out: Out): void {
    const isSame =
      row.state === 'alive' && sameAddress(row.address, claim.address) && bytesEqual(row.meta, claim.meta);
    const meta = bytesEqual(row.meta, claim.meta) ? row.meta : this.#shared(claim.meta);
    row.describe(claim.address, meta, claim.vsn);
    row.incarnation = claim.incarnation;
    row.suspicion = null;
    row.rival = null;
    row.vouchedAddress = null;
    row.lastSeenMs = nowMs;
    if (row.state === 'dead') this.lastReturnMs = nowMs;
    this.#enter(row, 'alive', nowMs);
    this.#parts.spread(claim, out);
    if (!isSame) this.#notify(notice, row, out);
  }

  #reportConflict(row: MemberRow, claim: Alive, out: Out): void {
    const isKnown = row.rival !== null && sameAddress(row.rival.address, claim.address);
    // Stored also when the address is known: `vouch` uses the latest claim from there.
    row.rival = claim;
    if (isKnown) return;
    this.#notify('Conflict', row, out);
  }

  #markGone(row: MemberRow, claim: Dead, state: 'dead' | 'left', nowMs: number, out: Out): void {
    row.suspicion = null;
    row.incarnation = claim.incarnation;
    this.#enter(row, state, nowMs);
    this.#parts.spread(claim, out);
    this.#notify(state === 'dead' ? 'Dead' : 'Left', row, out);
  }

  #enter(row: MemberRow, state: PeerState, nowMs: number): void {
    if (row.state === state) return;
    this.#counts[row.state]--;
    this.#counts[state]++;
    row.enter(state, nowMs);
  }

  #notify(notice: MemberEventType, row: MemberData, out: Out): void {
    this.#parts.onChange(row.name);
    out.emit({ type: 'notify', notice, member: recordOf(row) });
  }
}

/**
 * The first accuser near the accused restarts the suspicion, with the shorter timeouts used within a datacenter. An accusation from a
 * push/pull (see `claimOf`) may have begun anywhere, so it must not make remote accusers count as local ones, whichever arrives first.
 */
function withAccuser({ name, suspicion: known }: MemberRow, fresh: Suspicion): Suspicion {
  if (known === null) return fresh;
  const isProbed = ({ accusers }: Suspicion): boolean => accusers.some((accuser) => accuser !== name);
  const restarts =
    known.isFromAfar === true
      ? fresh.isFromAfar !== true && isProbed(fresh)
      : fresh.isFromAfar === true && !isProbed(known);
  return restarts ? fresh : confirm(known, fresh.accusers[0] as string);
}

/** Most claims only repeat the record on file. No state of the machine acts on such a claim, so the machine is skipped. */
const isStaleClaim = (row: MemberRow, claim: Claim): boolean =>
  claim.type === 'alive' && claim.incarnation <= row.incarnation && sameAddress(row.address, claim.address);

export const recordOf = ({
  name,
  address,
  state,
  incarnation,
  meta,
  lastSeenMs,
  stateChangedMs,
}: MemberData): MemberRecord => ({ name, address, state, incarnation, meta, lastSeenMs, stateChangedMs });
