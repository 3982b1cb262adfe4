/**
 * Smooth weighted round-robin, as NGINX has it: every candidate earns its weight, the richest is chosen and pays what all
 * earned. Over a round each gets exactly its share, and turns are spread: weights 5, 1, 1 give a a b a c a a, not aaaaabc.
 */
import type { Strategy } from '../strategy.ts';

export const weightedRoundRobin: Strategy = {
  rate({ columns: { credit, weight } }, { list, count }, _view, costs) {
    for (let i = 0; i < count; i++) {
      const place = list[i] as number;
      costs[i] = -(credit[place] as number) - (weight[place] as number);
    }
  },
  chosen({ columns: { credit, weight } }, chosen, { list, count }) {
    let earned = 0;
    for (let i = 0; i < count; i++) {
      const place = list[i] as number;
      credit[place] = (credit[place] as number) + (weight[place] as number);
      earned += weight[place] as number;
    }
    credit[chosen] = (credit[chosen] as number) - earned;
  },
};
