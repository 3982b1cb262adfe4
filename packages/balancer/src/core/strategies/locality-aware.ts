/**
 * The nearest location with free capacity: the same rack, then the same datacenter, then the others. Only the endpoint with the shortest
 * queue of a location is checked. When even that one is full, the location is full, and the query goes to the next (Envoy's zone-aware
 * routing with reported load). When all locations are full, distance no longer matters, and the shortest queue of all is taken.
 *
 * A location whose endpoints all fail most of their requests shares its traffic with the next one that has room. Panic mode does not cover
 * this: it needs an endpoint that is marked as failing, and a high error rate at every other, but distant endpoints get too few requests
 * for their rates to be current. The location keeps a share, which shows when it has recovered.
 *
 * Rejected: skipping each full endpoint by itself. Near capacity, the few endpoints whose report has just fallen below the limit get all
 * queries, however long their queues are: simulated at 90 % load with unequal nodes, the p99 is seconds, where it is tens of ms with this
 * strategy.
 */
import type { EndpointTable } from '../endpoint-table.ts';
import { mostlyFails } from '../failover.ts';
import { faded } from '../observations.ts';
import type { PickView, Strategy } from '../strategy.ts';

function hasRoom({ columns }: EndpointTable, slot: number, { config, nowMs }: PickView): boolean {
  const { inFlight, weight, utilization, utilizationAtMs } = columns;
  if ((inFlight[slot] as number) >= config.spillInFlight * (weight[slot] as number)) return false;
  const [value, atMs] = [utilization[slot] as number, utilizationAtMs[slot] as number];
  return faded(value, atMs, 0, config.loadDecayMs, nowMs) < config.spillUtilization;
}

export const localityAware: Strategy = {
  rate(table, { list, count }, view, costs) {
    const { inFlight, queue, queueAtMs, weight, tier } = table.columns;
    const { config, nowMs, routers } = view;
    const shortest = [Infinity, Infinity, Infinity];
    const nearestRoom = [false, false, false];
    const works = [false, false, false];
    for (let i = 0; i < count; i++) {
      const slot = list[i] as number;
      const [value, atMs] = [queue[slot] as number, queueAtMs[slot] as number];
      const waiting = faded(value, atMs, 0, config.loadDecayMs, nowMs);
      const cost = (1 + (inFlight[slot] as number) * routers + waiting) / (weight[slot] as number);
      costs[i] = cost;
      const at = tier[slot] as number;
      works[at] ||= !mostlyFails(table, slot, view);
      if (cost > (shortest[at] as number)) continue;
      const ties = cost === shortest[at] && nearestRoom[at] === true;
      nearestRoom[at] = ties || hasRoom(table, slot, view);
      shortest[at] = cost;
    }
    const nearest = nearestRoom.indexOf(true);
    if (nearest === -1) return;
    let farthest = nearest;
    while (farthest < works.length && !(nearestRoom[farthest] && works[farthest])) farthest++;
    for (let i = 0; i < count; i++) {
      const at = tier[list[i] as number] as number;
      if (at > farthest || !nearestRoom[at]) costs[i] = Infinity;
    }
  },
};
