/**
 * Finds nodes that get too many queries, and the keys that cause it.
 *
 * A node is hot when it gets more queries than the threshold, by this router's count or by the node's own report over all routers.
 * It must also get twice as many as the median node: when all nodes are equally busy, there is nowhere to move load to.
 *
 * A key is hot when it causes a large share of a hot node's queries. It stays hot while it is queried that often, even when its
 * queries have been spread and no node is hot any more: otherwise they would return to one node immediately.
 */
import { HeavyHitters, busiest, type HotKey } from './heavy-hitters.ts';
import { type Demand, ReportedDemand } from './demand.ts';
import { QueryWindow } from './query-window.ts';

/** A hot node or key stays hot until it falls below this share of the limit. */
const clearShare = 0.8;
/** A key is hot above this share of the threshold for nodes. */
const keyShare = 0.5;
/** A report is forgotten after this time. Nodes report every second. */
const reportMemoryMs = 5000;
const keysNamed = 5;

/** A mitigation for a hot key: spreading reads over spare replicas, coalescing identical reads, or rate limiting. */
export type HotKeyRelief = 'spread' | 'coalescing' | 'refusal';

/** A node became a hot spot, or stopped being one. */
export type HotspotEvent =
  | {
      readonly type: 'HotspotDetected';
      readonly nodeId: string;
      readonly queriesPerSecond: number;
      /** The most requested keys: of this node if it reported them, otherwise of all nodes. */
      readonly keys: readonly HotKey[];
    }
  | { readonly type: 'HotspotCleared'; readonly nodeId: string };

export interface HotspotOptions {
  readonly queriesPerSecond: number;
  readonly medianMultiplier: number;
}

/** The mitigations for a key while it is hot. */
export interface HotKeyState {
  /** Number of queries for the key in this second. */
  granted: number;
  readonly reliefs: Set<HotKeyRelief>;
}

interface Node {
  readonly window: QueryWindow;
  isHot: boolean;
}

const none: readonly HotspotEvent[] = [];

export class Hotspots {
  readonly #options: HotspotOptions;
  readonly #nodes = new Map<string, Node>();
  readonly #keys = new HeavyHitters();
  readonly #reported = new ReportedDemand();
  /** The most requested keys, in queries per second. */
  #keyRates: ReadonlyMap<string, number> = new Map();
  readonly #hotKeys = new Map<string, HotKeyState>();
  #second = -1;
  #firstSecond = -1;

  constructor(options: HotspotOptions) {
    this.#options = options;
  }

  /** @returns a `HotspotCleared` for each removed node that was hot. */
  setNodes(nodeIds: readonly string[]): readonly HotspotEvent[] {
    const listed = new Set(nodeIds);
    const events: HotspotEvent[] = [];
    for (const [nodeId, { isHot }] of this.#nodes) {
      if (listed.has(nodeId)) continue;
      this.#nodes.delete(nodeId);
      this.#reported.forget(nodeId);
      if (isHot) events.push({ type: 'HotspotCleared', nodeId });
    }
    for (const nodeId of nodeIds)
      if (!this.#nodes.has(nodeId)) this.#nodes.set(nodeId, { window: new QueryWindow(), isHot: false });
    return events;
  }

  /** Call it before anything is counted. At the beginning of each second it returns what has changed. */
  advance(nowMs: number): readonly HotspotEvent[] {
    const second = Math.floor(nowMs / 1000);
    if (second === this.#second) return none;
    if (this.#firstSecond === -1) this.#firstSecond = second;
    const passed = second - this.#second;
    for (const { window } of this.#nodes.values()) window.begin(second, passed);
    this.#second = second;
    this.#reported.forgetBefore(nowMs - reportMemoryMs);
    this.#keys.endSecond(passed);
    this.#rateKeys();
    const events = this.#classifyNodes();
    this.#classifyKeys();
    return events;
  }

  countNode(nodeId: string): void {
    this.#nodes.get(nodeId)?.window.count(this.#second);
  }

  /** A query for the key, whether or not it gets to a node. */
  countKey(key: string): void {
    this.#keys.count(key);
  }

  /** @returns false for a node that is not listed, and for a malformed report. */
  reported(nodeId: string, demand: Demand, nowMs: number): boolean {
    return this.#nodes.has(nodeId) && this.#reported.set(nodeId, demand, nowMs);
  }

  /** The most requested keys, hottest first. */
  keys(count: number): readonly HotKey[] {
    const keys = Array.from(this.#keyRates, ([key, queriesPerSecond]) => ({ key, queriesPerSecond }));
    return busiest(keys, count);
  }

  /** Undefined while it is not hot. */
  hotKey(key: string): HotKeyState | undefined {
    return this.#hotKeys.size === 0 ? undefined : this.#hotKeys.get(key);
  }

  /** Combines the reports of the nodes with this router's count, which is higher only when it has just begun to request a key. */
  #rateKeys(): void {
    const rates = new Map(this.#keys.rates);
    for (const [key, rate] of this.#reported.keyRates()) rates.set(key, Math.max(rate, rates.get(key) ?? 0));
    this.#keyRates = rates;
  }

  #classifyNodes(): readonly HotspotEvent[] {
    const { queriesPerSecond, medianMultiplier } = this.#options;
    const rates = this.#ratesOfNodes();
    const sorted = [...rates.values()].sort((a, b) => a - b);
    const median = sorted[Math.floor((sorted.length - 1) / 2)] ?? 0;
    const bound = Math.max(queriesPerSecond, rates.size > 1 ? medianMultiplier * median : 0);
    const events: HotspotEvent[] = [];
    for (const [nodeId, node] of this.#nodes) {
      const rate = rates.get(nodeId) ?? 0;
      const isHot = rate >= (node.isHot ? clearShare * bound : bound);
      if (isHot === node.isHot) continue;
      node.isHot = isHot;
      const keys = this.#reported.get(nodeId)?.keys ?? this.keys(keysNamed);
      if (isHot) events.push({ type: 'HotspotDetected', nodeId, queriesPerSecond: rate, keys });
      else events.push({ type: 'HotspotCleared', nodeId });
    }
    return events;
  }

  /**
   * Queries a second of the nodes that can be compared. Once every node to which this router sends queries has reported, these are all
   * nodes that report; the others serve none. Until then, these are all nodes, by the queries of this router.
   */
  #ratesOfNodes(): ReadonlyMap<string, number> {
    const sent = new Map<string, number>();
    const total = new Map<string, number>();
    const seconds = this.#second - this.#firstSecond;
    // In the first second it is unknown to which nodes this router sends queries.
    let haveAllReported = seconds > 0;
    for (const [nodeId, { window }] of this.#nodes) {
      const rate = window.rate(this.#second, seconds);
      const reported = this.#reported.get(nodeId)?.queriesPerSecond;
      sent.set(nodeId, rate);
      if (reported !== undefined) total.set(nodeId, Math.max(reported, rate));
      else if (rate > 0) haveAllReported = false;
    }
    return haveAllReported && total.size > 0 ? total : sent;
  }

  #classifyKeys(): void {
    const bound = keyShare * this.#options.queriesPerSecond;
    for (const [key, state] of this.#hotKeys) {
      state.granted = 0;
      if ((this.#keyRates.get(key) ?? 0) < clearShare * bound) this.#hotKeys.delete(key);
    }
    if (!Array.from(this.#nodes.values()).some(({ isHot }) => isHot)) return;
    for (const [key, rate] of this.#keyRates)
      if (rate >= bound && !this.#hotKeys.has(key))
        this.#hotKeys.set(key, { granted: 0, reliefs: new Set() });
  }
}
