/**
 * The cost of one pick and its outcome, compared with the minimum for any strategy: read one number per endpoint, and create a
 * route.
 */
import { Balancer } from '@cluster/balancer';
import { systemClock } from '@cluster/core/node';
import { type Contender, measure, type MeasureOptions } from '../measure.ts';
import { type BenchRow, plainRow } from '../result.ts';
import { type Measurement, summarize } from '../statistics.ts';

const sizes = [10, 100, 1000];
/** With SQL text, as the manager picks. */
const toldSizes = [10, 50];

export function measurePicks(options: MeasureOptions): BenchRow[] {
  return [...measureTime(options), measureMemory()];
}

/** Garbage allocated per pick, compared with an object with as many fields as a route and two clock readings. */
function measureMemory(): BenchRow {
  const kept: unknown[] = [];
  const balancer = balancerOf(10);
  const limit = bytesPerEvent({
    run: (events) => {
      for (let i = 0; i < events; i++) {
        const tookMs = systemClock.nowMs() - systemClock.nowMs();
        kept[i & 7] = { nodeId: 'a', reason: 'b', place: tookMs > 0 ? 1 : 0, uses: i, close: null };
      }
    },
  });
  return plainRow('memory allocated per pick and outcome', 'bytes', bytesPerEvent(balancer), { limit });
}

/** The median of many short runs: a GC distorts the runs in which it occurs. */
function bytesPerEvent(contender: Contender): number {
  const events = 2000;
  contender.run(100_000);
  const samples = Array.from({ length: 31 }, () => {
    const before = process.memoryUsage().heapUsed;
    contender.run(events);
    return (process.memoryUsage().heapUsed - before) / events;
  });
  return summarize(samples).median;
}

function measureTime(options: MeasureOptions): BenchRow[] {
  const cases = [
    ...sizes.map((size) => ({ size, isTold: false, name: `${size} endpoints` })),
    ...toldSizes.map((size) => ({ size, isTold: true, name: `${size} endpoints, with statement text` })),
  ];
  const contenders = new Map<string, Contender>();
  for (const { size, isTold, name } of cases)
    contenders.set(`ours ${name}`, balancerOf(size, isTold)).set(`limit ${name}`, bareScan(size));
  const measured = measure(contenders, options);
  return cases.map(({ name }) => {
    const { median, spread } = measured.get(`ours ${name}`) as Measurement;
    const { median: limit } = measured.get(`limit ${name}`) as Measurement;
    return plainRow(`a pick and its outcome, ${name}`, 'µs', median, { limit, spread });
  });
}

const texts = Array.from({ length: 13 }, (_, i) => `SELECT ${i}`);

function balancerOf(size: number, isTold = false): Contender {
  const balancer = new Balancer({}, { clock: systemClock, seed: 1 });
  balancer.setEndpoints(Array.from({ length: size }, (_, i) => ({ nodeId: `n${i}` })));
  const outcome = { ok: true, latencyMs: 3, load: { queueDepth: 0, inFlight: 1, utilization: 0.5 } };
  const request: { statement?: string } = {};
  return {
    run: (events) => {
      for (let i = 0; i < events; i++) {
        outcome.latencyMs = 2 + (i & 7);
        if (isTold) request.statement = texts[i % texts.length] as string;
        balancer.pick(request)?.done(outcome);
      }
    },
  };
}

function bareScan(size: number): Contender {
  const costs = Float64Array.from({ length: size }, (_, i) => i % 7);
  let routes: { readonly place: number; readonly atMs: number } | null = null;
  return {
    run: (events) => {
      for (let i = 0; i < events; i++) {
        let best = 0;
        for (let at = 1; at < size; at++) if ((costs[at] as number) < (costs[best] as number)) best = at;
        routes = { place: best, atMs: systemClock.nowMs() };
        costs[routes.place] = (costs[routes.place] as number) + 1 + (systemClock.nowMs() - routes.atMs);
      }
    },
  };
}
