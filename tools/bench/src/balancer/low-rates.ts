/**
 * One lightly loaded router: does every server get requests, and does a single error cost a server its traffic? The servers differ
 * slightly, as real ones do.
 */
import { Prng } from '@cluster/core';
import { type Measured, plainRow } from '../result.ts';
import { EventQueue } from './event-queue.ts';
import { meanServiceMs, Pool, workers } from './pool.ts';
import type { Router, Strategy } from './router.ts';
import { c3 } from './strategies/c3.ts';
import { ours } from './strategies/ours.ts';
import { peakEwma } from './strategies/peak-ewma.ts';
import { leastConnections } from './strategies/simple.ts';

/** Mean service time of each server. */
const serviceMs = [5, 5.2, 5.5];
const requestsPerSecond = [5, 50];
const durationMs = 120_000;
/** At this interval, the next response of the busiest server is an error. */
const errorEveryMs = 20_000;

const shareMin = 0.5 / serviceMs.length;
/** The ejection time of a server that fails five times in a row. */
const pauseMaxMs = 5000;

interface LowRate {
  /** Share of the requests that the least used server got. */
  readonly leastShare: number;
  /** The longest time from an error to the next request of that server. */
  readonly pauseMs: number;
}

const rivals: readonly Strategy[] = [c3, peakEwma, leastConnections];

export function measureLowRates(seeds: readonly number[]): Measured {
  const measured = requestsPerSecond.map((rate) => {
    const worst = (strategy: Strategy): LowRate => {
      const runs = seeds.map((seed) => run(strategy, rate, seed));
      return {
        leastShare: Math.min(...runs.map(({ leastShare }) => leastShare)),
        pauseMs: Math.max(...runs.map(({ pauseMs }) => pauseMs)),
      };
    };
    return {
      rate,
      own: worst(ours('adaptive')),
      rivals: rivals.map((one) => [one.name, worst(one)] as const),
    };
  });
  const rows = measured.flatMap(({ rate, own, rivals: others }) => {
    const where = `${serviceMs.length} servers at ${rate} requests a second`;
    const peersOf = (read: (result: LowRate) => number): Record<string, number> =>
      Object.fromEntries(others.map(([rival, result]) => [rival, read(result)]));
    return [
      plainRow(`share of the least used server, ${where}`, '%', own.leastShare * 100, {
        higherIsBetter: true,
        limit: 100 / serviceMs.length,
        peers: peersOf(({ leastShare }) => leastShare * 100),
      }),
      plainRow(`longest pause of a server after one error, ${where}`, 's', own.pauseMs / 1000, {
        peers: peersOf(({ pauseMs }) => pauseMs / 1000),
      }),
    ];
  });
  const shares = measured.map(({ own }) => `${(own.leastShare * 100).toFixed(0)}%`).join(', ');
  const pauses = measured.map(({ own }) => `${(own.pauseMs / 1000).toFixed(1)} s`).join(', ');
  return {
    rows,
    expectations: [
      {
        what: `at low load, every server gets at least half of its fair share (${shares})`,
        held: measured.every(({ own }) => own.leastShare >= shareMin),
      },
      {
        what: `one error costs a server its requests for less than ${pauseMaxMs / 1000} s (${pauses})`,
        held: measured.every(({ own }) => own.pauseMs < pauseMaxMs),
      },
    ],
  };
}

function run(strategy: Strategy, rate: number, seed: number): LowRate {
  const events = new EventQueue();
  const prng = Prng.fromSeed(seed, 'low rate');
  const pool = new Pool(serviceMs.length, 1, events, meanServiceMs);
  const router: Router = strategy.make({ router: 0, routers: 1, clock: events, prng, pool });
  router.setServers(serviceMs.map((_, server) => server));
  const counts = serviceMs.map(() => 0);
  let [errorDue, failedAtMs, failed, pauseMs] = [false, 0, -1, 0];
  const ask = (query: number): void => {
    const server = router.pick(query, null);
    if (server === failed) {
      pauseMs = Math.max(pauseMs, events.nowMs() - failedAtMs);
      failed = -1;
    }
    counts[server] = (counts[server] ?? 0) + 1;
    const ok = !errorDue || counts[server] !== Math.max(...counts);
    if (!ok) [errorDue, failedAtMs, failed] = [false, events.nowMs(), server];
    const meanMs = serviceMs[server] ?? 0;
    const latencyMs = meanMs * (0.9 + 0.2 * prng.float());
    events.setTimer(latencyMs, () =>
      router.answered(query, server, { ok, latencyMs, waiting: 0, busy: 0, workers, serviceMs: meanMs }),
    );
    events.setTimer(prng.exponential(1000 / rate), () => ask(query + 1));
  };
  const fail = (): void => {
    errorDue = true;
    events.setTimer(errorEveryMs, fail);
  };
  ask(0);
  events.setTimer(errorEveryMs, fail);
  events.schedule(durationMs, 1, 0);
  events.next();
  if (failed !== -1) pauseMs = Math.max(pauseMs, durationMs - failedAtMs);
  return { leastShare: Math.min(...counts) / counts.reduce((sum, count) => sum + count, 0), pauseMs };
}
