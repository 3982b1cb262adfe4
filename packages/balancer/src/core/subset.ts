/**
 * Selects the endpoints that a router uses when there are more than it needs. That saves connections, and a pick costs the same with a
 * thousand endpoints. The choice is also better, because fewer routers share an endpoint without knowing of each other.
 */
import type { EndpointTable } from './endpoint-table.ts';
import type { SlotList } from './strategy.ts';

/** Near endpoints take at most this share, so that some distant ones are in use when the near ones are full. */
const nearShareMax = 0.75;

/** Reduces the list to `size` endpoints: near ones first, and at the same distance by their random rank. */
export function takeSubset({ columns: { tier, rank } }: EndpointTable, slots: SlotList, size: number): void {
  const all = slots.list.subarray(0, slots.count);
  const orderOf = (slot: number): number => (tier[slot] as number) + (rank[slot] as number);
  all.sort((a, b) => orderOf(a) - orderOf(b));
  const nearest = tier[all[0] as number];
  const firstFar = all.findIndex((slot) => tier[slot] !== nearest);
  const nearMax = Math.ceil(size * nearShareMax);
  if (firstFar > nearMax) {
    const far = Math.min(all.length - firstFar, size - nearMax);
    all.copyWithin(size - far, firstFar, firstFar + far);
  }
  slots.count = size;
}
