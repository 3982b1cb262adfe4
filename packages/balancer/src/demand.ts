/**
 * The queries that a node gets, as the node reports them to the routers. Each of many routers sees only a part of them: a node or a
 * key can be hot although no single router sends much. The strategies do not use these reports: all routers get the same ones, and
 * would all avoid the node at the same time.
 */
import { HeavyHitters, busiest, type HotKey } from './heavy-hitters.ts';
import { QueryWindow } from './query-window.ts';

/** Number of keys in a report. */
const keysMax = 5;

/** The request rate of an endpoint, from all balancers together. */
export interface Demand {
  /** From all balancers together. */
  readonly queriesPerSecond: number;
  /** The busiest keys. */
  readonly keys: readonly HotKey[];
}

/** Counts the queries that this process has served, from all routers. */
export class DemandMeter {
  readonly #window = new QueryWindow();
  readonly #keys = new HeavyHitters();
  #second = -1;
  #firstSecond = -1;

  count(key: string | undefined, nowMs: number): void {
    this.#advance(nowMs);
    this.#window.count(this.#second);
    if (key !== undefined) this.#keys.count(key);
  }

  read(nowMs: number): Demand {
    this.#advance(nowMs);
    const keys = Array.from(this.#keys.rates, ([key, queriesPerSecond]) => ({ key, queriesPerSecond }));
    return {
      queriesPerSecond: this.#window.rate(this.#second, this.#second - this.#firstSecond),
      keys: busiest(keys, keysMax),
    };
  }

  #advance(nowMs: number): void {
    const second = Math.floor(nowMs / 1000);
    if (second === this.#second) return;
    if (this.#firstSecond === -1) this.#firstSecond = second;
    const passed = second - this.#second;
    this.#window.begin(second, passed);
    this.#keys.endSecond(passed);
    this.#second = second;
  }
}

/** The latest report of each node. */
export class ReportedDemand {
  readonly #byNode = new Map<string, Demand & { readonly atMs: number }>();

  /** @returns false for a malformed report, which is ignored. */
  set(nodeId: string, { queriesPerSecond, keys }: Demand, nowMs: number): boolean {
    const isRate = (value: unknown): boolean => typeof value === 'number' && value >= 0 && value < 1e12;
    const isKey = (one: HotKey): boolean => typeof one?.key === 'string' && isRate(one.queriesPerSecond);
    if (!isRate(queriesPerSecond) || !Array.isArray(keys) || !keys.every(isKey)) return false;
    this.#byNode.set(nodeId, { queriesPerSecond, keys: keys.slice(0, keysMax), atMs: nowMs });
    return true;
  }

  get(nodeId: string): Demand | undefined {
    return this.#byNode.get(nodeId);
  }

  /** Queries a second by key, summed over all nodes. */
  keyRates(): ReadonlyMap<string, number> {
    const rates = new Map<string, number>();
    for (const { keys } of this.#byNode.values())
      for (const { key, queriesPerSecond } of keys)
        // A node of 0.10 counts the empty key.
        if (key !== '') rates.set(key, (rates.get(key) ?? 0) + queriesPerSecond);
    return rates;
  }

  forget(nodeId: string): void {
    this.#byNode.delete(nodeId);
  }

  forgetBefore(ms: number): void {
    for (const [nodeId, { atMs }] of this.#byNode) if (atMs < ms) this.#byNode.delete(nodeId);
  }
}
