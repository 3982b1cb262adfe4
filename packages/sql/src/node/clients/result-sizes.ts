/**
 * Predicts the size of a query's result from its earlier runs, so that large results wait for memory before they are computed.
 *
 * A result that is dropped afterwards has cost CPU time, and memory at the replica that has served it. A query that is not known yet therefore shares
 * a few slots with the other unknown queries of its client. Known small ones never wait.
 */
import { Fifo } from '@cluster/core';

/** Many runs of one query leave slots for the others. */
const slotsMax = { ofClient: 12, ofQuery: 4 };
/** A long query must not block others. Such queries run in a small pool of processes, so their results arrive one by one. */
const slotMs = 5000;
const knownMax = 4096;
const keyLength = 512;
/** The prediction falls by this factor with each smaller result, since the size may depend on the parameters. */
const decay = 0.9;

/** Queries that differ only in their literals are alike. */
const keyOf = (sql: string): string =>
  // A copy: a slice would keep the whole statement in memory.
  Buffer.from(sql.slice(0, keyLength).replace(/'[^']*'|\d+/g, '?')).toString();

/** One run of a query. */
export interface Prediction {
  /** 0 for an unknown query. */
  readonly bytes: number;
  /** @param bytes of its result; 0 if it has failed. */
  end(bytes: number): void;
}

export class ResultSizes {
  readonly #known = new Map<string, number>();
  readonly #slots = new Map<string, { taken: number; readonly waiting: Fifo<() => void> }>();

  /** Resolves when the query may run. */
  async predict(client: string, sql: string): Promise<Prediction> {
    const key = keyOf(sql);
    const releases: (() => void)[] = [];
    const release = (): void => releases.splice(0).forEach((one) => one());
    if (!this.#known.has(key)) releases.push(await this.#takeSlot(`${client} ${key}`, slotsMax.ofQuery));
    if (!this.#known.has(key)) releases.push(await this.#takeSlot(client, slotsMax.ofClient));
    const predicted = this.#known.get(key);
    // Another run may have ended meanwhile.
    if (predicted !== undefined) release();
    return {
      bytes: predicted ?? 0,
      end: (bytes) => {
        if (this.#known.size >= knownMax && !this.#known.has(key)) this.#known.clear();
        if (bytes > 0) this.#known.set(key, Math.max(bytes, Math.floor(decay * (this.#known.get(key) ?? 0))));
        release();
      },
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
