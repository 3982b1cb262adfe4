/**
 * Adaptive: weights queue depth, latency, utilisation and distance by 30/30/20/20, and picks the lowest cost. Distance is data
 * locality first, then network distance.
 *
 * The formula usually given for this is a weighted sum of gossiped metrics, smallest wins. It has two flaws. Gossip is stale:
 * between two rounds every router sends everything to the node that looked best a moment ago, and the queue that builds there is
 * seen too late; simulated at 70 % load, that costs a p99 of seconds where two random choices have 52 ms. And a sum of milliseconds,
 * counts and ratios is dominated by whichever has the largest unit, so each needs a normalisation, which a single outlier spoils.
 * Here:
 *
 * - The weights are exponents: cost = queue^(0.3 k) × latency^0.3 × busyness^0.2 × distance^0.2, a weighted geometric mean. Only
 *   ratios count, so there is nothing to normalise. k = 3 penalises a long queue more than proportionally, as in C3.
 * - The queue is what this router has in flight there, times the number of routers (other routers do likewise, as C3 assumes), and a
 *   part of what the endpoint reports with its responses.
 * - A report is fresh for some milliseconds. After that the average of the reports is the better guess, and the estimate decays back
 *   to it. So the routers do not all send to the node that was idle a moment ago.
 * - Gossip counts only for an endpoint that has not responded to this router yet. All routers get the same gossip, and even well
 *   averaged it would herd them all to one node: 50 nodes had three times the p99 with it.
 * - Busyness is 1 / (3 - utilisation): it decides between nodes that are otherwise alike. Raw utilisation draws queries to nodes
 *   that are idle because they are slow.
 * - An error counts as a slow response, so that failing fast does not attract traffic before the endpoint is ejected. One response,
 *   however slow, at most doubles the average.
 * - An unknown or stale statistic counts as the best known one: a node that was slow long ago is retried. So does a latency that
 *   only the first responses of an endpoint support: with it, the endpoint would get no request that could correct it.
 * - At low load, picks rotate among the endpoints. Otherwise the one with the lowest latency would get all queries, however small
 *   its advantage, and the rest would get too few to be measured.
 *
 * `bench balancer` compares it with the alternatives. The literal sum on fresh inputs also works, with more to tune;
 * power-of-two-choices alone fails when one partition is hot.
 */
import type { BalancerConfig } from '../../config.ts';
import type { EndpointTable } from '../endpoint-table.ts';
import { faded, hangingShare, isWarmingUp } from '../observations.ts';
import type { PickView, Strategy } from '../strategy.ts';

/**
 * The fraction of a reported queue that counts. The queue includes this router's own requests, which are counted already: the more
 * routers there are, the larger is the other routers' part. The fraction stays below one half, because an endpoint serves several
 * requests concurrently.
 */
const queueShareOf = (routers: number): number => Math.max(0.05, (0.5 * routers) / (routers + 25) - 0.1);
/**
 * A report is fresh for about this time, because the queue of a busy node changes within a few service times. After `freshMaxMs`
 * only the average counts.
 */
const freshMs = 20;
const freshMaxMs = 20 * freshMs;
const busynessAt = (utilization: number): number => 1 / (3 - utilization);
/** Factor on the cost of an endpoint that has just been added. */
const coldCost = 4;
// At this weight the configured distance costs are the factors in the score.
const distanceWeightDefault = 0.2;
/**
 * A node whose requests often hang counts as if this many further requests were queued there, times the fraction of its requests
 * that hang. A factor on the cost instead would also keep queries from it when the other nodes are overloaded.
 */
const hangingRequests = 50;
/** How much longer the queue of the endpoint that was chosen last seems, while nothing is in flight. Over the next picks this passes. */
const turnCost = 0.4;
/** Statistics that decay over seconds are recomputed after this time. */
const refreshMs = 100;

/**
 * The additional cost of a node that has to get the data from elsewhere: a factor, and a number of further requests in its queue for each
 * router. The requests keep queries at the data while there are few of them, whatever the number of routers; the factor does so while there
 * are many.
 */
const otherDataCost = 3;
const otherDataRequests = 8;

/** The exponent of the queue. The whole cost is taken to the power of its inverse, which changes no order and saves a power. */
const queueExponentOf = ({ weights, queueExponent }: BalancerConfig): number =>
  weights.connections * queueExponent;

/**
 * Computes the part of an endpoint's cost that stays the same from pick to pick. Call it when a statistic of the endpoint has
 * changed.
 */
export function derive(table: EndpointTable, slot: number, { config, nowMs, routers }: PickView): void {
  // Called for every response, so it must not create closures.
  const { columns, best } = table;
  const { weights, loadDecayMs, latencyDecayMs } = config;
  const isGossip = columns.isGossip[slot] === 1;
  const hasAnswered = columns.hasAnswered[slot] === 1;
  let queue = best.queue;
  let utilization = best.utilization;
  if (!isGossip || !hasAnswered) {
    const queueAtMs = columns.queueAtMs[slot] as number;
    queue = faded(columns.queue[slot] as number, queueAtMs, queue, loadDecayMs, nowMs);
    const utilizationAtMs = columns.utilizationAtMs[slot] as number;
    const reported = columns.utilization[slot] as number;
    utilization = faded(reported, utilizationAtMs, utilization, loadDecayMs, nowMs);
  }
  const latencyAtMs = columns.latencyAtMs[slot] as number;
  const bestLog = Math.log(best.latencyMs);
  const knownMs = columns.latencyMs[slot] as number;
  // An endpoint that has only failed so far counts as twice as slow as the best for each error.
  const averageLog =
    Number.isNaN(knownMs) || isWarmingUp(table, slot)
      ? bestLog + Math.LN2 * (columns.errorStreak[slot] as number)
      : Math.log(knownMs);
  // The logarithm decays, so that an endpoint is retried after seconds, however slow it was.
  const latencyLog = faded(averageLog, latencyAtMs, bestLog, latencyDecayMs, nowMs);
  const tier = columns.tier[slot] as number;
  const nearness = tier === 2 ? config.otherDatacenterCost : tier === 1 ? config.otherRackCost : 1;
  const distance = nearness * (columns.pathCost[slot] as number);
  const logCost =
    weights.latency * latencyLog +
    weights.utilization * Math.log(busynessAt(utilization)) +
    (distance === 1 ? 0 : (weights.distance / distanceWeightDefault) * Math.log(distance));
  const holdBack = nowMs < (columns.warmAtMs[slot] as number) ? coldCost : 1;
  const late = hangingRequests * hangingShare(table, slot, nowMs, config);
  columns.restingQueue[slot] = 1 + late + (isGossip && !hasAnswered ? 1 : queueShareOf(routers)) * queue;
  columns.factor[slot] = holdBack * Math.exp(logCost / (queueExponentOf(config) || 1));
}

/** Finds the best known statistics, which replace unknown ones, and recomputes the costs of all endpoints. */
function deriveAll(table: EndpointTable, view: PickView): void {
  const { columns, best } = table;
  let [queue, latencyMs, utilization] = [Infinity, Infinity, Infinity];
  for (const slot of table.slots()) {
    // NaN is not below anything.
    if ((columns.queue[slot] as number) < queue) queue = columns.queue[slot] as number;
    if ((columns.latencyMs[slot] as number) < latencyMs) latencyMs = columns.latencyMs[slot] as number;
    if ((columns.utilization[slot] as number) < utilization)
      utilization = columns.utilization[slot] as number;
  }
  best.queue = queue === Infinity ? 0 : queue;
  best.latencyMs = latencyMs === Infinity ? 1 : latencyMs;
  best.utilization = utilization === Infinity ? 0 : utilization;
  best.atMs = view.nowMs;
  for (const slot of table.slots()) derive(table, slot, view);
}

export const adaptive: Strategy = {
  rate(table, { list, count }, view, costs) {
    const { config, nowMs, routers } = view;
    if (nowMs - table.best.atMs >= refreshMs) deriveAll(table, view);
    const queueShare = queueShareOf(routers);
    const { inFlight, queueNews, queueAtMs, restingQueue, factor, turn } = table.columns;
    const queueCounts = queueExponentOf(config) > 0;
    const idleShare = Math.max(0, 1 - ((view.inFlight ?? 0) * routers) / table.size);
    const turnsCount = turnCost * idleShare * count;
    let lastTurn = 0;
    if (turnsCount > 0)
      for (let i = 0; i < count; i++) lastTurn = Math.max(lastTurn, turn[list[i] as number] as number);
    for (let i = 0; i < count; i++) {
      const slot = list[i] as number;
      let length = (restingQueue[slot] as number) + (inFlight[slot] as number) * routers;
      const ownTurn = turn[slot] as number;
      if (turnsCount > 0 && ownTurn > 0) length += turnsCount / (count + lastTurn - ownTurn);
      const ageMs = nowMs - (queueAtMs[slot] as number);
      if (ageMs < freshMaxMs) {
        const freshness = freshMs / (freshMs + ageMs);
        length += queueShare * (queueNews[slot] as number) * freshness * freshness;
      }
      costs[i] = queueCounts ? length * (factor[slot] as number) : (factor[slot] as number);
    }
    if (table.preferredMark === 0) return;
    const weight = config.weights.distance / distanceWeightDefault;
    const [times, more] = [otherDataCost ** weight, weight * otherDataRequests * routers];
    for (let i = 0; i < count; i++) {
      const slot = list[i] as number;
      if (!table.isPreferred(slot)) costs[i] = times * (costs[i] as number) + more * (factor[slot] as number);
    }
  },
  chosen({ columns }, slot, _candidates, view) {
    columns.turn[slot] = view.nextTurn();
  },
};
