interface Link<T> {
  readonly item: T;
  previous: Link<T> | null;
  next: Link<T> | null;
}

/** The items of one caller. A linked list, because taking the first element of a large `Set` repeatedly is quadratic in V8. */
interface Lane<T> {
  readonly links: Map<T, Link<T>>;
  first: Link<T>;
  last: Link<T>;
}

/** A queue that is FIFO for each caller and round-robin between callers, so one caller's backlog does not starve the others. */
export class FairQueue<T> {
  /** The caller to be served next comes first. */
  readonly #lanes = new Map<string, Lane<T>>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  /** Appends an item, unless this caller has it queued already. */
  push(caller: string, item: T): void {
    const lane = this.#lanes.get(caller);
    if (lane?.links.has(item) === true) return;
    const link: Link<T> = { item, previous: lane?.last ?? null, next: null };
    if (lane === undefined)
      this.#lanes.set(caller, { links: new Map([[item, link]]), first: link, last: link });
    else {
      lane.links.set(item, link);
      lane.last.next = link;
      lane.last = link;
    }
    this.#size++;
  }

  /** Takes the next item. @param isAllowed whether this caller may be served now; skipped callers keep their position. */
  shift(isAllowed: (caller: string) => boolean = () => true): T | undefined {
    for (const [caller, lane] of this.#lanes) {
      if (!isAllowed(caller)) continue;
      const { item } = lane.first;
      this.remove(caller, item);
      if (this.#lanes.delete(caller)) this.#lanes.set(caller, lane);
      return item;
    }
    return undefined;
  }

  /** Removes an item. Returns false if it is not queued. */
  remove(caller: string, item: T): boolean {
    const lane = this.#lanes.get(caller);
    const link = lane?.links.get(item);
    if (lane === undefined || link === undefined) return false;
    const { previous, next } = link;
    lane.links.delete(item);
    if (previous !== null) previous.next = next;
    else if (next !== null) lane.first = next;
    if (next !== null) next.previous = previous;
    else if (previous !== null) lane.last = previous;
    if (lane.links.size === 0) this.#lanes.delete(caller);
    this.#size--;
    return true;
  }

  /** The first item of each caller. */
  *heads(): Generator<T> {
    for (const { first } of this.#lanes.values()) yield first.item;
  }
}
