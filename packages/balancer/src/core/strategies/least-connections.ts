/** The fewest own requests in flight by unit of weight. Counts only what this router sent: fresh, and blind to other routers. */
import type { Strategy } from '../strategy.ts';

export const leastConnections: Strategy = {
  rate({ columns: { inFlight, weight } }, { list, count }, _view, costs) {
    for (let i = 0; i < count; i++) {
      const slot = list[i] as number;
      costs[i] = ((inFlight[slot] as number) + 1) / (weight[slot] as number);
    }
  },
};
