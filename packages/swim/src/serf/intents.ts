/** Intents to join and to leave: a row for each member on record, and a buffer for intents of members that are not known yet. */
import { type ActionOf, type Address, MachineTable, type Sink, Stepper } from '@cluster/core';
import type { CheckpointOf, MachineStep } from '@cluster/core/support';
import { Rows } from '../core/rows.ts';
import type { MemberEventType } from '../member.ts';
import type { SerfEffect } from './effects.ts';
import { intentMachine } from './intent.machine.ts';
import type { JoinIntent, LeaveIntent } from './messages.ts';

type Out = Sink<SerfEffect>;
export type Intent = JoinIntent | LeaveIntent;

/** A row as plain data. */
interface Row {
  readonly name: string;
  readonly address: Address;
  readonly lTime: number;
}

const stepper = new Stepper(intentMachine);

export class Intents {
  readonly #earlyMax: number;
  readonly #addresses: Address[] = [];
  readonly #lTimes: number[] = [];
  readonly #rows: Rows;
  readonly #states: MachineTable<typeof intentMachine, SerfEffect>;
  /** Intents of members that membership has not reported yet, because gossip does not keep the order. */
  #early = new Map<string, Intent>();
  #accepted = false;

  constructor(earlyMax: number, salt: number) {
    this.#earlyMax = earlyMax;
    this.#rows = new Rows(salt, [this.#addresses, this.#lTimes]);
    this.#states = new MachineTable(
      'intent',
      stepper,
      (name, action, _nowMs, out) => this.#perform(name, action, out),
      this.#rows.codes,
    );
  }

  /** Whether the intent is as old as the known one. Most received intents are, because every member forwards them. */
  isOld({ node, lTime }: Intent): boolean {
    const row = this.#rows.find(node);
    return row !== -1 && lTime <= (this.#lTimes[row] as number);
  }

  /** @returns whether the intent is new and has to be forwarded. */
  handle(intent: Intent, nowMs: number, out: Out): boolean {
    const row = this.#rows.find(intent.node);
    if (row === -1) return this.#storeEarly(intent);
    const { lTime } = intent;
    const known = this.#lTimes[row] as number;
    // No state of the machine acts on an old intent, so the machine is skipped.
    if (lTime <= known) return false;
    this.#accepted = false;
    const type = intent.type === 'join' ? 'JOIN_INTENT' : 'LEAVE_INTENT';
    this.#states.send(intent.node, { type, lTime, known }, nowMs, out);
    if (this.#accepted) this.#lTimes[row] = lTime;
    return this.#accepted;
  }

  handleMemberEvent(notice: MemberEventType, name: string, address: Address, nowMs: number, out: Out): void {
    if (notice === 'Reaped') {
      this.#states.remove(name, out);
      return this.#rows.remove(name);
    }
    const row = this.#rows.find(name);
    if (row === -1) this.#add(name, address, nowMs, out);
    else this.#addresses[row] = address;
    if (notice === 'Joined') this.#states.send(name, { type: 'ARRIVED' }, nowMs, out);
    if (notice === 'Dead') this.#states.send(name, { type: 'FAILED' }, nowMs, out);
    if (notice === 'Left') this.#states.send(name, { type: 'DEPARTED' }, nowMs, out);
  }

  /** For the trace. */
  view(changed: readonly MachineStep[] | null, view: Record<string, unknown>): Record<string, unknown> {
    return this.#states.view(changed, view);
  }

  stateOf(name: string): string | undefined {
    return this.#states.state(name);
  }

  /** Members that are alive and not leaving, this one included. */
  alive(): { readonly name: string; readonly address: Address }[] {
    return this.#list().filter(({ name }) => this.#states.state(name) === 'alive');
  }

  lTimes(): readonly (readonly [string, number])[] {
    return this.#rows.names.map((name, row) => [name, this.#lTimes[row] as number] as const);
  }

  lTimeOf(name: string): number {
    return this.#lTimes[this.#rows.find(name)] ?? 0;
  }

  /**
   * Members that have announced their leave, whether they are gone already or not. For the receiver of a push/pull, all other members in it
   * have announced that they joined.
   */
  left(): readonly string[] {
    const hasAnnouncedLeave = (name: string): boolean =>
      ['leaving', 'left'].includes(this.#states.state(name) ?? '');
    return this.#rows.names.filter(hasAnnouncedLeave);
  }

  checkpoint() {
    return {
      rows: this.#list(),
      states: this.#states.checkpoint(),
      early: [...this.#early],
    };
  }

  restore({ rows, states, early }: CheckpointOf<Intents>): void {
    this.#rows.clear();
    for (const { name, address, lTime } of rows) this.#addRow(name, address, lTime);
    this.#states.restore(states);
    this.#early = new Map(early);
  }

  #list(): Row[] {
    return this.#rows.names.map((name, row) => ({
      name,
      address: this.#addresses[row] as Address,
      lTime: this.#lTimes[row] as number,
    }));
  }

  #addRow(name: string, address: Address, lTime: number): void {
    this.#rows.add(name);
    this.#addresses.push(address);
    this.#lTimes.push(lTime);
  }

  #add(name: string, address: Address, nowMs: number, out: Out): void {
    this.#addRow(name, address, 0);
    this.#states.add(name, nowMs, out);
    const early = this.#early.get(name);
    if (this.#early.delete(name) && early !== undefined) this.handle(early, nowMs, out);
  }

  #storeEarly(intent: Intent): boolean {
    const known = this.#early.get(intent.node);
    if (known !== undefined && known.lTime >= intent.lTime) return false;
    this.#early.delete(intent.node);
    this.#early.set(intent.node, intent);
    // Beyond the bound, the oldest intent is dropped. If it still matters, push/pull brings it again.
    const [oldest] = this.#early.keys();
    if (this.#early.size > this.#earlyMax && oldest !== undefined) this.#early.delete(oldest);
    return true;
  }

  #perform(member: string, action: ActionOf<typeof intentMachine>, out: Out): void {
    switch (action.type) {
      case 'acceptIntent':
        this.#accepted = true;
        return;
      case 'declareLeft':
        return out.emit({ type: 'declareLeft', member });
    }
  }
}
