/**
 * Accepted connections whose handshake is not finished. Unauthenticated peers can open any number of them, and send nothing. So when
 * there are too many, the oldest one from the address that has the most is evicted: legitimate peers finish their handshakes
 * quickly.
 */
export class Handshakes<T> {
  readonly #max: number;
  readonly #byAddress = new Map<string, Set<T>>();
  #size = 0;

  constructor(max: number) {
    this.#max = max;
  }

  /** @returns the connection to evict. */
  add(address: string, one: T): T | null {
    const isFull = this.#size >= this.#max;
    const known = this.#byAddress.get(address);
    if (known === undefined) this.#byAddress.set(address, new Set([one]));
    else known.add(one);
    this.#size++;
    if (!isFull) return null;
    const [busiest, most] = [...this.#byAddress].reduce((a, b) => (b[1].size > a[1].size ? b : a));
    const [oldest] = most as ReadonlySet<T>;
    this.delete(busiest, oldest as T);
    return oldest as T;
  }

  delete(address: string, one: T): void {
    const known = this.#byAddress.get(address);
    if (known?.delete(one) !== true) return;
    if (known.size === 0) this.#byAddress.delete(address);
    this.#size--;
  }

  *all(): Generator<T> {
    for (const known of this.#byAddress.values()) yield* known;
  }
}
