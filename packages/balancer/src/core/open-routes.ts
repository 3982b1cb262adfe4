/**
 * The open routes, which have no outcome yet, oldest first. All expire after the same time, so the order of opening is the order of expiry
 * and one timer serves them all. They are kept in columns and linked by number, so that a route costs no object here.
 */

/**
 * A route is identified by its slot and by how often that slot has been used, so that a late report cannot hit the next
 * route in the same slot. A route handle has the two as small integers, which need no heap allocation; traces have them as one
 * number, the id.
 */
const slotSpan = 0x10_0000;
/** After this many uses the count wraps around: no report comes that late. */
const usesMax = 0x3fff_ffff;
const none = -1;

export const slotIn = (id: number): number => id % slotSpan;
export const usesIn = (id: number): number => Math.floor(id / slotSpan);
export const routeId = (slot: number, uses: number): number => uses * slotSpan + slot;

type Columns = Readonly<ReturnType<typeof makeColumns>>;

const makeColumns = (size: number) => ({
  endpoint: new Int32Array(size).fill(none),
  openedAtMs: new Float64Array(size),
  uses: new Int32Array(size),
  /** The next older and younger route; for a free slot, `younger` is the next free one. */
  older: new Int32Array(size),
  younger: new Int32Array(size),
  /** The number of its statement (0 = none), the policy that chose the endpoint, and the expected latency. */
  statement: new Int32Array(size),
  side: new Int32Array(size),
  expectedMs: new Float64Array(size),
  /** The use of this slot that was last marked as a stream. */
  streamedUse: new Int32Array(size),
  /** The endpoint from whose test the route was diverted (see `ErrorAttribution`); -1 for none. */
  divertedFrom: new Int32Array(size),
});

export class OpenRoutes {
  #columns = makeColumns(64);
  #size = 0;
  /** Number of slots that were ever used. */
  #used = 0;
  #free = none;
  #oldest = none;
  #youngest = none;

  get size(): number {
    return this.#size;
  }

  /** @returns its slot. */
  open(endpoint: number, nowMs: number, statement: number, side: number, expectedMs: number): number {
    const slot = this.#takeSlot();
    const { uses } = this.#columns;
    this.#columns.statement[slot] = statement;
    this.#columns.side[slot] = side;
    this.#columns.expectedMs[slot] = expectedMs;
    this.#columns.endpoint[slot] = endpoint;
    this.#columns.divertedFrom[slot] = none;
    this.#append(slot, nowMs);
    this.#size++;
    const before = uses[slot] as number;
    uses[slot] = before === usesMax ? 1 : before + 1;
    return slot;
  }

  /** How often this slot has been used. */
  usesOf(slot: number): number {
    return this.#columns.uses[slot] as number;
  }

  /** The endpoint of an open route; -1 if it is closed or never existed. */
  endpointOf(slot: number, uses: number): number {
    if (this.#columns.uses[slot] !== uses) return none;
    return this.#columns.endpoint[slot] as number;
  }

  /** Of an open route. */
  openedAtMs(slot: number): number {
    return this.#columns.openedAtMs[slot] as number;
  }

  /** What an open route was opened with. */
  statementOf(slot: number): number {
    return this.#columns.statement[slot] as number;
  }

  sideOf(slot: number): number {
    return this.#columns.side[slot] as number;
  }

  expectedMsOf(slot: number): number {
    return this.#columns.expectedMs[slot] as number;
  }

  markAsStream(slot: number): void {
    this.#columns.streamedUse[slot] = this.usesOf(slot);
  }

  isStream(slot: number): boolean {
    return this.#columns.streamedUse[slot] === this.usesOf(slot);
  }

  markAsDiverted(slot: number, from: number): void {
    this.#columns.divertedFrom[slot] = from;
  }

  divertedFrom(slot: number): number {
    return this.#columns.divertedFrom[slot] as number;
  }

  /** Makes an open route the youngest, as if it were opened now. */
  renew(slot: number, nowMs: number): void {
    this.#unlink(slot);
    this.#append(slot, nowMs);
  }

  /** Removes an open route. */
  close(slot: number): void {
    const { endpoint, younger } = this.#columns;
    this.#unlink(slot);
    endpoint[slot] = none;
    younger[slot] = this.#free;
    this.#free = slot;
    this.#size--;
  }

  /** The slot of the oldest route; -1 = none is open. */
  oldest(): number {
    return this.#oldest;
  }

  /** Closes the routes to an endpoint that was removed: their outcomes must not count for a new endpoint of the same name. */
  forget(endpoint: number): void {
    for (let slot = this.#oldest; slot !== none;) {
      const next = this.#columns.younger[slot] as number;
      if (this.#columns.endpoint[slot] === endpoint) this.close(slot);
      slot = next;
    }
  }

  checkpoint(): OpenRoutesCheckpoint {
    const columns = Object.entries(this.#columns).map(([name, column]) => [
      name,
      Array.from(column.subarray(0, this.#used)),
    ]);
    const ends = [this.#free, this.#oldest, this.#youngest];
    return { size: this.#size, ends, ...Object.fromEntries(columns) } as OpenRoutesCheckpoint;
  }

  restore({ size, ends, ...columns }: OpenRoutesCheckpoint): void {
    this.#used = columns.uses.length;
    this.#columns = makeColumns(Math.max(64, 2 ** Math.ceil(Math.log2(this.#used + 1))));
    this.#fill(columns);
    this.#size = size;
    [this.#free, this.#oldest, this.#youngest] = ends;
  }

  #append(slot: number, nowMs: number): void {
    const { openedAtMs, older, younger } = this.#columns;
    openedAtMs[slot] = nowMs;
    older[slot] = this.#youngest;
    younger[slot] = none;
    if (this.#youngest === none) this.#oldest = slot;
    else younger[this.#youngest] = slot;
    this.#youngest = slot;
  }

  #unlink(slot: number): void {
    const { older, younger } = this.#columns;
    const [before, after] = [older[slot] as number, younger[slot] as number];
    if (before === none) this.#oldest = after;
    else younger[before] = after;
    if (after === none) this.#youngest = before;
    else older[after] = before;
  }

  #takeSlot(): number {
    if (this.#free !== none) {
      const slot = this.#free;
      this.#free = this.#columns.younger[slot] as number;
      return slot;
    }
    if (this.#used === this.#columns.uses.length) this.#grow();
    return this.#used++;
  }

  #grow(): void {
    const before = this.#columns;
    this.#columns = makeColumns(this.#used * 2);
    this.#fill(before);
  }

  #fill(from: Record<keyof Columns, ArrayLike<number>>): void {
    for (const [name, column] of Object.entries(from)) this.#columns[name as keyof Columns].set(column);
  }
}

export interface OpenRoutesCheckpoint extends Readonly<Record<keyof Columns, readonly number[]>> {
  readonly size: number;
  /** First free slot, oldest, youngest. */
  readonly ends: readonly [free: number, oldest: number, youngest: number];
}
