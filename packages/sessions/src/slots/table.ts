/**
 * The owner of each slot, as far as this node knows. The table learns from the watched records, and sooner from this node's own commits.
 */
import type { RecordsView } from '@cluster/leases';
import { formatRecord, type Held, nodeOfLease } from '@cluster/leases/support';
import { slotOf } from './slot-of.ts';
import { slotCount, type SlotRecord, slotRecord } from './slot-record.ts';

export type SlotListener = (
  slot: number,
  now: Held<SlotRecord>,
  before: Held<SlotRecord> | undefined,
) => void;

export class SlotTable {
  /** How many slots there are. */
  readonly size: number;
  readonly #slots: (Held<SlotRecord> | undefined)[] = [];
  /** The node of each slot's owner, and its epoch. Every call needs them, and the records are seldom in the CPU cache. */
  readonly #owners: string[] = [];
  readonly #epochs: number[] = [];
  readonly #listeners: SlotListener[] = [];
  /** The ID of the control store that the records are from. */
  #storeId: string | undefined;
  #restarts: number | undefined;

  /** @param size number of slots. Only small simulated clusters have another number than 1,024. */
  constructor(size = slotCount) {
    this.size = size;
  }

  slotOf(sessionId: string): number {
    return slotOf(sessionId, this.size);
  }

  /** Nodes that own slots. */
  owners(): ReadonlySet<string> {
    return new Set(Object.values(this.#owners));
  }

  /** Undefined: the slot has never had an owner. */
  get(slot: number): Held<SlotRecord> | undefined {
    return this.#slots[slot];
  }

  /** 0: the slot has never had an owner. */
  epochOf(slot: number): number {
    return this.#epochs[slot] ?? 0;
  }

  ownerOf(slot: number): string | null {
    return this.#owners[slot] ?? null;
  }

  /** Stores a record if it is newer than the known one. Records may arrive late, and in several ways. */
  learn(slot: number, now: Held<SlotRecord>): void {
    const before = this.#slots[slot];
    if (now.revision <= (before?.revision ?? 0)) return;
    this.#slots[slot] = now;
    const owner = nodeOfLease(now.value.owner);
    // All slots of a node share one string, for the same reason.
    this.#owners[slot] = this.#owners.find((known) => known === owner) ?? owner;
    this.#epochs[slot] = now.value.epoch;
    for (const listener of this.#listeners) listener(slot, now, before);
  }

  /** Stores the changed records of slots among `keys`. */
  learnFrom(
    records: Pick<RecordsView, 'get'> & { readonly restarts?: number | undefined },
    keys: ReadonlySet<string>,
  ): void {
    // Revisions restart in a control store that replaces another, or was rolled back. The view then reports all its records as changed.
    const storeId = records.get(formatRecord)?.value.id;
    if (this.#storeId !== undefined && (storeId !== this.#storeId || records.restarts !== this.#restarts))
      this.#slots.length = this.#owners.length = this.#epochs.length = 0;
    this.#storeId = storeId;
    this.#restarts = records.restarts;
    for (const key of keys) {
      const name = slotRecord.nameOf(key);
      const held = name === null ? undefined : records.get(slotRecord, name);
      if (held !== undefined) this.learn(Number(name), held);
    }
  }

  /** Adds a listener. Listeners are called in the order in which they were added. */
  onChange(listener: SlotListener): void {
    this.#listeners.push(listener);
  }
}
