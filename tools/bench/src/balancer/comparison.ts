/** All strategies in one scenario, on the same queries. */
import { summarize } from '../statistics.ts';
import type { Strategy } from './router.ts';
import type { Scenario } from './scenarios.ts';
import { simulate } from './simulation.ts';
import { c3 } from './strategies/c3.ts';
import { oracle } from './strategies/oracle.ts';
import { ours } from './strategies/ours.ts';
import { peakEwma } from './strategies/peak-ewma.ts';
import { prequal } from './strategies/prequal.ts';
import { leastConnections, twoChoices } from './strategies/simple.ts';

const adaptive = ours('adaptive');
export const withoutReports = ours('adaptive', {}, 'none', 'adaptive without reports');
export const withGossip = ours('adaptive', {}, 'gossip', 'adaptive with gossip');
const rivals: readonly Strategy[] = [
  c3,
  prequal,
  peakEwma,
  leastConnections,
  twoChoices,
  ours('locality-aware'),
  ours('weighted-round-robin'),
];
/** A strategy with a higher error rate is disqualified. */
export const errorShareMax = 0.02;

export interface Measured {
  readonly p99Ms: number;
  readonly spread: number;
  readonly errorShare: number;
}

/** The result of one scenario at one size and load. */
export interface Comparison {
  readonly scenario: Scenario;
  readonly servers: number;
  readonly load: number;
  readonly ours: Measured;
  readonly oracle: Measured;
  readonly withoutReports: Measured;
  readonly withGossip: Measured;
  readonly rivals: Readonly<Record<string, Measured>>;
  /** The lowest p99 among the competing strategies that are not disqualified. */
  readonly bestMs: number;
}

// Queries per second and server at full load.
const queriesByServer = 400;

export function compare(
  scenario: Scenario,
  servers: number,
  load: number,
  { seeds, queries }: { readonly seeds: readonly number[]; readonly queries: number },
): Comparison {
  const durationMs = (queries * 1000) / (queriesByServer * servers * load);
  const measure = (strategy: Strategy): Measured => {
    const runs = seeds.map((seed) => simulate({ scenario, strategy, servers, load, seed, durationMs }));
    const mean = (of: (run: (typeof runs)[number]) => number): number =>
      runs.reduce((sum, run) => sum + of(run), 0) / runs.length;
    return {
      p99Ms: mean(({ p99Ms }) => p99Ms),
      spread: summarize(runs.map(({ p99Ms }) => p99Ms)).spread,
      errorShare: mean(({ errorShare }) => errorShare),
    };
  };
  const measured = Object.fromEntries(rivals.map((rival) => [rival.name, measure(rival)]));
  const competing = Object.values(measured).filter(({ errorShare }) => errorShare <= errorShareMax);
  return {
    scenario,
    servers,
    load,
    ours: measure(adaptive),
    oracle: measure(oracle),
    withoutReports: measure(withoutReports),
    withGossip: measure(withGossip),
    rivals: measured,
    bestMs: Math.min(...competing.map(({ p99Ms }) => p99Ms)),
  };
}
