/**
 * Chooses each endpoint in turn: always the candidate that was not chosen for the longest time. Unlike a cursor, this neither skips nor
 * favours an endpoint when the candidates change between two picks (by a restriction, an exclusion or an ejection).
 */
import type { Strategy } from '../strategy.ts';

export const roundRobin: Strategy = {
  rate({ columns: { turn } }, { list, count }, _view, costs) {
    for (let i = 0; i < count; i++) costs[i] = turn[list[i] as number] as number;
  },
  chosen({ columns }, slot, _candidates, view) {
    columns.turn[slot] = view.nextTurn();
  },
};
