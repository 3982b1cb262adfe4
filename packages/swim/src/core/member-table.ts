/** The table of the other members, one row for each. Rare fields (suspicion, rival) are stored only for the members that have them. */
import type { Address } from '@cluster/core';
import type { Alive, PeerRecord, PeerState } from './messages.ts';
import { Rows } from './rows.ts';
import type { Suspicion } from './suspicion.ts';

/** A row as plain data. */
export interface MemberData extends PeerRecord {
  readonly stateChangedMs: number;
  readonly lastSeenMs: number;
  readonly suspicion: Suspicion | null;
  readonly rival: Alive | null;
  readonly vouchedAddress: Address | null;
}

class Columns {
  readonly addresses: Address[] = [];
  readonly metas: Uint8Array[] = [];
  readonly vsns: Uint8Array[] = [];
  readonly incarnations: number[] = [];
  readonly states: PeerState[] = [];
  readonly changedMs: number[] = [];
  readonly seenMs: number[] = [];
  readonly suspicions = new Map<string, Suspicion>();
  readonly rivals = new Map<string, Alive>();
  readonly vouchedAddresses = new Map<string, Address>();
}

export class MemberTable {
  readonly #columns = new Columns();
  readonly #rows: Rows;

  constructor(salt: number) {
    const { addresses, metas, vsns, incarnations, states, changedMs, seenMs } = this.#columns;
    this.#rows = new Rows(salt, [addresses, metas, vsns, incarnations, states, changedMs, seenMs]);
  }

  get size(): number {
    return this.#rows.size;
  }

  /** The state codes of the members' machines. */
  get codes(): Rows['codes'] {
    return this.#rows.codes;
  }

  /** Valid until a row is removed. */
  find(name: string): MemberRow | undefined {
    const at = this.#rows.find(name);
    return at === -1 ? undefined : new MemberRow(this.#columns, at, name);
  }

  add(row: MemberData): MemberRow {
    const { name } = row;
    const columns = this.#columns;
    columns.addresses.push(row.address);
    columns.metas.push(row.meta);
    columns.vsns.push(row.vsn);
    columns.incarnations.push(row.incarnation);
    columns.states.push(row.state);
    columns.changedMs.push(row.stateChangedMs);
    columns.seenMs.push(row.lastSeenMs);
    if (row.suspicion !== null) columns.suspicions.set(name, row.suspicion);
    if (row.rival !== null) columns.rivals.set(name, row.rival);
    if (row.vouchedAddress !== null) columns.vouchedAddresses.set(name, row.vouchedAddress);
    return new MemberRow(columns, this.#rows.add(name), name);
  }

  remove(name: string): void {
    this.#columns.suspicions.delete(name);
    this.#columns.rivals.delete(name);
    this.#columns.vouchedAddresses.delete(name);
    this.#rows.remove(name);
  }

  clear(): void {
    this.#columns.suspicions.clear();
    this.#columns.rivals.clear();
    this.#columns.vouchedAddresses.clear();
    this.#rows.clear();
  }

  /** All rows in the order of their arrival. No row may be removed during the iteration. */
  *rows(): IterableIterator<MemberRow> {
    for (const [at, name] of this.#rows.names.entries()) yield new MemberRow(this.#columns, at, name);
  }
}

/** A view of one member's row in the columns. It is valid until any row is removed. */
export class MemberRow implements MemberData {
  readonly name: string;
  readonly #columns: Columns;
  readonly #at: number;

  constructor(columns: Columns, at: number, name: string) {
    this.#columns = columns;
    this.#at = at;
    this.name = name;
  }

  get address(): Address {
    return this.#columns.addresses[this.#at] as Address;
  }

  get meta(): Uint8Array {
    return this.#columns.metas[this.#at] as Uint8Array;
  }

  get vsn(): Uint8Array {
    return this.#columns.vsns[this.#at] as Uint8Array;
  }

  get incarnation(): number {
    return this.#columns.incarnations[this.#at] as number;
  }

  set incarnation(incarnation: number) {
    this.#columns.incarnations[this.#at] = incarnation;
  }

  /** A copy of the machine's state, so that members can be counted without querying the machine. */
  get state(): PeerState {
    return this.#columns.states[this.#at] as PeerState;
  }

  get stateChangedMs(): number {
    return this.#columns.changedMs[this.#at] as number;
  }

  get lastSeenMs(): number {
    return this.#columns.seenMs[this.#at] as number;
  }

  set lastSeenMs(nowMs: number) {
    this.#columns.seenMs[this.#at] = nowMs;
  }

  get suspicion(): Suspicion | null {
    return this.#columns.suspicions.get(this.name) ?? null;
  }

  set suspicion(suspicion: Suspicion | null) {
    if (suspicion === null) this.#columns.suspicions.delete(this.name);
    else this.#columns.suspicions.set(this.name, suspicion);
  }

  /** The last claim of this name from another address. Each such address is reported once. */
  get rival(): Alive | null {
    return this.#columns.rivals.get(this.name) ?? null;
  }

  set rival(rival: Alive | null) {
    if (rival === null) this.#columns.rivals.delete(this.name);
    else this.#columns.rivals.set(this.name, rival);
  }

  /** The proven address of the member, until its own claim from there arrives. */
  get vouchedAddress(): Address | null {
    return this.#columns.vouchedAddresses.get(this.name) ?? null;
  }

  set vouchedAddress(address: Address | null) {
    if (address === null) this.#columns.vouchedAddresses.delete(this.name);
    else this.#columns.vouchedAddresses.set(this.name, address);
  }

  /** Adopts the member's own description. */
  describe(address: Address, meta: Uint8Array, vsn: Uint8Array): void {
    this.#columns.addresses[this.#at] = address;
    this.#columns.metas[this.#at] = meta;
    this.#columns.vsns[this.#at] = vsn;
  }

  enter(state: PeerState, nowMs: number): void {
    this.#columns.states[this.#at] = state;
    this.#columns.changedMs[this.#at] = nowMs;
  }

  /** A copy that stays valid when rows are removed. */
  data(): MemberData {
    const { name, address, meta, vsn, incarnation, state, stateChangedMs, lastSeenMs } = this;
    const { suspicion, rival, vouchedAddress } = this;
    const own = { name, address, meta, vsn, incarnation, state, stateChangedMs, lastSeenMs };
    return { ...own, suspicion, rival, vouchedAddress };
  }
}
