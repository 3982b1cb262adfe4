/**
 * Limits how many results that may be large are computed concurrently. They are in memory, here and at the replica that serves them, before
 * the budget knows their size.
 *
 * A query holds its slot only while it runs, and never while it waits for memory or for its client. A query whose results have been small
 * needs none.
 */
import { Fifo } from '@cluster/core/support';

/** Many runs of one query leave slots for the others. */
const slotsMax = { ofClient: 12, ofQuery: 4 };
/** A long query must not block others. Such queries run in a small pool of processes, so their results arrive one by one. */
const slotMs = 5000;
const knownMax = 4096;
const keyLength = 512;
const smallBytesMax = 128 * 1024;
/** The remembered size falls by this factor with each smaller result, since the size may depend on the parameters. */
const decay = 0.9;

/** Queries that differ only in their literals are alike. */
const keyOf = (sql: string): string =>
  // A copy: a slice would keep the whole statement in memory.
  Buffer.from(sql.slice(0, keyLength).replace(/'[^']*'|\d+/g, '?')).toString();

export class QuerySlots {
  /** The size of recent results, by query. */
  readonly #known = new Map<string, number>();
  readonly #slots = new Map<string, { taken: number; readonly waiting: Fifo<() => void> }>();

  /** Resolves when the query may run. @returns a function to call with the bytes of its result, or with 0 if it has failed. */
  async enter(client: string, sql: string): Promise<(bytes: number) => void> {
    const key = keyOf(sql);
    const isSmall = (): boolean => (this.#known.get(key) ?? Infinity) < smallBytesMax;
    const releases: (() => void)[] = [];
    const release = (): void => releases.splice(0).forEach((one) => one());
    if (!isSmall()) releases.push(await this.#takeSlot(`${client} ${key}`, slotsMax.ofQuery));
    if (!isSmall()) releases.push(await this.#takeSlot(client, slotsMax.ofClient));
    // Another run may have ended meanwhile.
    if (isSmall()) release();
    return (bytes) => {
      if (this.#known.size >= knownMax && !this.#known.has(key)) this.#known.clear();
      if (bytes > 0) this.#known.set(key, Math.max(bytes, Math.floor(decay * (this.#known.get(key) ?? 0))));
      release();
    };
  }

  /** @returns a function that releases it, and may be called again. */
  async #takeSlot(name: string, max: number): Promise<() => void> {
    const slots = this.#slots.get(name) ?? { taken: 0, waiting: new Fifo<() => void>() };
    this.#slots.set(name, slots);
    if (slots.taken < max) slots.taken++;
    else await new Promise<void>((resolve) => slots.waiting.push(resolve));
    let isHeld = true;
    const release = (): void => {
      if (!isHeld) return;
      isHeld = false;
      clearTimeout(timer);
      if (slots.waiting.size > 0) slots.waiting.shift()?.();
      else if (--slots.taken === 0) this.#slots.delete(name);
    };
    const timer = setTimeout(release, slotMs).unref();
    return release;
  }
}
