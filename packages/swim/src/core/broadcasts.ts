/**
 * The gossip broadcast queue. The order is: fewest transmissions, then largest, then newest, so that fresh updates go first and
 * packets are filled. A claim about a member replaces the older claim about it. When the queue is full, it drops the message that
 * was sent most often.
 *
 * Deviation: user events go oldest first instead of largest first. They expire when newer ones overtake them, so none may starve.
 */
import type { CheckpointOf } from '@cluster/core/support';

export interface Broadcast<M> {
  /** Usually the member that the message is about. A newer broadcast of the same name replaces this one. */
  readonly name: string;
  readonly message: M;
  readonly bytes: number;
  /** Grows with each broadcast: the higher, the newer. */
  readonly id: number;
  transmits: number;
}

export class Broadcasts<M> {
  // One list for each number of transmissions, in order.
  readonly #tiers: Broadcast<M>[][] = [];
  readonly #byName = new Map<string, Broadcast<M>>();
  readonly #comesBefore: Order;
  #nextId = 0;

  /** @param order among messages with the same number of transmissions. */
  constructor(order: 'largest' | 'oldest' = 'largest') {
    this.#comesBefore = order === 'largest' ? largestFirst : oldestFirst;
  }

  get size(): number {
    return this.#byName.size;
  }

  has(name: string): boolean {
    return this.#byName.has(name);
  }

  /** How often a broadcast has been sent; undefined once it has left the queue. */
  transmitsOf(name: string): number | undefined {
    return this.#byName.get(name)?.transmits;
  }

  /** @returns whether another broadcast was dropped to make room. */
  add(name: string, message: M, bytes: number, max: number): boolean {
    this.#remove(this.#byName.get(name));
    const isFull = this.size >= max;
    if (isFull) this.#remove(this.#tiers.findLast((tier) => tier.length > 0)?.at(-1));
    this.#insert({ name, message, bytes, id: this.#nextId++, transmits: 0 });
    return isFull;
  }

  /**
   * Takes the messages that fit and counts a transmission for each. A message that was sent `limit` times leaves the queue.
   * @param overheadBytes bytes that each message costs in addition to its own.
   */
  take(roomBytes: number, overheadBytes: number, limit: number, countMax: number): readonly M[] {
    const messages: M[] = [];
    const runs: Broadcast<M>[][] = [];
    let room = roomBytes;
    for (const tier of this.#tiers) {
      let at = 0;
      while (messages.length < countMax) {
        if (this.#comesBefore === largestFirst) at = firstThatFits(tier, room - overheadBytes, at);
        // Takes neighbours that fit in one splice: usually they fill the packet.
        let end = at;
        for (let item = tier[end]; item !== undefined && messages.length < countMax; item = tier[++end]) {
          if (item.bytes + overheadBytes > room) break;
          messages.push(item.message);
          room -= item.bytes + overheadBytes;
        }
        if (end === at) break;
        runs.push(tier.splice(at, end - at));
      }
    }
    // Messages move to the next tier only now, or the loop would take them a second time.
    for (const run of runs) this.#countTransmission(run, limit);
    return messages;
  }

  /** Moves messages of one tier to the next. */
  #countTransmission(run: readonly Broadcast<M>[], limit: number): void {
    for (const item of run) {
      item.transmits++;
      if (item.transmits >= limit) this.#byName.delete(item.name);
    }
    const [first] = run;
    if (first === undefined || first.transmits >= limit) return;
    const tier = this.#tier(first.transmits);
    for (let from = 0, to = 0; from < run.length; from = to) {
      // Inserts neighbours in one splice: usually that is the whole run.
      const at = indexOf(tier, run[from] as Broadcast<M>, this.#comesBefore);
      const next = tier[at];
      for (to = from + 1; to < run.length; to++)
        if (next !== undefined && !this.#comesBefore(run[to] as Broadcast<M>, next)) break;
      tier.splice(at, 0, ...run.slice(from, to));
    }
  }

  checkpoint() {
    return { items: this.#tiers.flatMap((tier) => tier.map((item) => ({ ...item }))), nextId: this.#nextId };
  }

  restore({ items, nextId }: CheckpointOf<Broadcasts<M>>): void {
    this.#tiers.length = 0;
    this.#byName.clear();
    for (const item of items) this.#insert({ ...item });
    this.#nextId = nextId;
  }

  #insert(item: Broadcast<M>): void {
    const tier = this.#tier(item.transmits);
    tier.splice(indexOf(tier, item, this.#comesBefore), 0, item);
    this.#byName.set(item.name, item);
  }

  #tier(transmits: number): Broadcast<M>[] {
    while (this.#tiers.length <= transmits) this.#tiers.push([]);
    return this.#tiers[transmits] as Broadcast<M>[];
  }

  #remove(item: Broadcast<M> | undefined): void {
    if (item === undefined) return;
    const tier = this.#tiers[item.transmits] as Broadcast<M>[];
    tier.splice(indexOf(tier, item, this.#comesBefore), 1);
    this.#byName.delete(item.name);
  }
}

type Order = (a: Broadcast<unknown>, b: Broadcast<unknown>) => boolean;

const largestFirst: Order = (a, b) => (a.bytes === b.bytes ? a.id > b.id : a.bytes > b.bytes);
const oldestFirst: Order = (a, b) => a.id < b.id;

/** The index of an item in a sorted tier, or the index at which to insert it. */
function indexOf<M>(tier: readonly Broadcast<M>[], item: Broadcast<M>, comesBefore: Order): number {
  let [low, high] = [0, tier.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (comesBefore(tier[middle] as Broadcast<M>, item)) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** The index of the largest item that takes at most `bytes`, at or after `from`. */
function firstThatFits<M>(tier: readonly Broadcast<M>[], bytes: number, from: number): number {
  let [low, high] = [from, tier.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((tier[middle] as Broadcast<M>).bytes > bytes) low = middle + 1;
    else high = middle;
  }
  return low;
}
