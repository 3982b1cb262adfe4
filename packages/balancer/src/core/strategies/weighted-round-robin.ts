/**
 * Smooth weighted round-robin, as in NGINX: every candidate earns its share of one request, and the one with the most credit is chosen and
 * pays for the request. Over a round each gets exactly its share, interleaved: weights 5, 1, 1 give a a b a c a a, not aaaaabc.
 *
 * Deviation: credit is counted in requests, not in units of weight. Otherwise credit earned beside a heavy endpoint would be paid out as a
 * burst of hundreds of requests once that endpoint is removed, ejected or reweighted.
 */
import type { SlotList, Strategy } from '../strategy.ts';

function totalOf(weight: Float64Array, { list, count }: SlotList): number {
  let total = 0;
  for (let i = 0; i < count; i++) total += weight[list[i] as number] as number;
  return total;
}

export const weightedRoundRobin: Strategy = {
  rate({ columns: { credit, weight } }, candidates, _view, costs) {
    const total = totalOf(weight, candidates);
    for (let i = 0; i < candidates.count; i++) {
      const slot = candidates.list[i] as number;
      costs[i] = -(credit[slot] as number) - (weight[slot] as number) / total;
    }
  },
  chosen({ columns: { credit, weight } }, chosen, candidates) {
    const total = totalOf(weight, candidates);
    for (let i = 0; i < candidates.count; i++) {
      const slot = candidates.list[i] as number;
      credit[slot] = (credit[slot] as number) + (weight[slot] as number) / total;
    }
    credit[chosen] = (credit[chosen] as number) - 1;
  },
};
