/** The port every strategy implements, and how the lowest cost is found. */
import type { BalancerConfig } from '../config.ts';
import type { EndpointTable } from './endpoint-table.ts';

/** The context of a choice by a strategy. */
export interface PickView {
  readonly config: BalancerConfig;
  readonly nowMs: number;
  /** Routers that share the endpoints, this one included. */
  readonly routers: number;
  /** This router's requests in flight, at all endpoints. Default 0. */
  readonly inFlight?: number;
  /** A uniform integer in [0, bound), from the seeded generator. */
  below(bound: number): number;
  /** Counts choices. */
  nextTurn(): number;
}

/** A list of endpoints, by their slots in the table: the first `count` items of `list`. Reused from pick to pick. */
export class SlotList {
  list = new Int32Array(16);
  count = 0;

  clear(): void {
    this.count = 0;
  }

  add(slot: number): void {
    if (this.count === this.list.length) {
      const larger = new Int32Array(this.count * 2);
      larger.set(this.list);
      this.list = larger;
    }
    this.list[this.count++] = slot;
  }

  /** A view, valid until the list changes. */
  slots(): Int32Array {
    return this.list.subarray(0, this.count);
  }

  /** Keeps only the endpoints that match, if there are any. */
  prefer(matches: (slot: number) => boolean): void {
    let kept = 0;
    for (let i = 0; i < this.count; i++) {
      const slot = this.list[i] as number;
      if (matches(slot)) this.list[kept++] = slot;
    }
    if (kept > 0) this.count = kept;
  }
}

export interface Strategy {
  /** Writes to `costs` what each of the candidates costs, in their order. The lowest is chosen; it is never Infinity for all. */
  rate(table: EndpointTable, candidates: SlotList, view: PickView, costs: Float64Array): void;
  /** Called with the chosen endpoint. */
  chosen?(table: EndpointTable, slot: number, candidates: SlotList, view: PickView): void;
}

let costs = new Float64Array(16);

/** What each of the candidates costs, in their order; valid until the next call. */
export function rate(
  strategy: Strategy,
  table: EndpointTable,
  candidates: SlotList,
  view: PickView,
): Float64Array {
  if (candidates.count > costs.length) costs = new Float64Array(candidates.list.length);
  strategy.rate(table, candidates, view, costs);
  return costs;
}

/** Chooses one of the candidates, of which there is at least one; among equals each is as likely. */
export function choose(
  strategy: Strategy,
  table: EndpointTable,
  candidates: SlotList,
  view: PickView,
): number {
  const chosen = candidates.list[
    lowest(rate(strategy, table, candidates, view), candidates.count, view)
  ] as number;
  strategy.chosen?.(table, chosen, candidates, view);
  return chosen;
}

export function lowest(costs: Float64Array, count: number, view: Pick<PickView, 'below'>): number {
  let best = 0;
  let bestCost = costs[0] as number;
  let ties = 1;
  for (let i = 1; i < count; i++) {
    const cost = costs[i] as number;
    if (cost > bestCost) continue;
    if (cost < bestCost) {
      best = i;
      bestCost = cost;
      ties = 1;
    } else if (view.below(++ties) === 0) best = i;
  }
  return best;
}
