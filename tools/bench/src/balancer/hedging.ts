/** The benefit of hedged requests when responses hang, and their cost when none does. */
import { type Measured, plainRow } from '../result.ts';
import { mean } from '../statistics.ts';
import { type Scenario, scenarios } from './scenarios.ts';
import { type Result, simulate } from './simulation.ts';
import { oracle } from './strategies/oracle.ts';
import { ours } from './strategies/ours.ts';

interface Pool {
  readonly servers: number;
  readonly load: number;
}

/** Each pool can almost do without the hanging server: otherwise a fifth of its requests could not be hedged within the cost limit. */
const pools: readonly Pool[] = [
  { servers: 5, load: 0.7 },
  { servers: 3, load: 0.7 },
  { servers: 10, load: 0.9 },
];
const costMax = 0.02;
/** Where no server hangs, the p99 may differ by as much as two runs do. */
const healthyRatioMax = 1.05;
const afterPercentile = 'all after the 95th percentile itself';

const [plain, hedged] = [ours('adaptive'), ours('adaptive', {}, 'answers', 'hedged', true)];
// The usual rule: hedge a request as soon as it exceeds the percentile. The cost limit is the same.
const soon = ours('adaptive', { hedging: { times: 1 } }, 'answers', 'soon', true);

export function compareHedging(seeds: readonly number[], queries: number): Measured {
  const measured = pools.map((pool) => measure(pool, seeds, queries));
  const said = measured.map(({ without, own }) => `${own.toFixed(0)} instead of ${without.toFixed(0)} ms`);
  const costs = measured.map(({ cost }) => cost);
  const healthy = measured.map((one) => one.healthy / one.healthyWithout);
  const percent = (share: number): string => `${(share * 100).toFixed(1)}%`;
  return {
    rows: measured.map(({ pool: { servers, load }, own, limit, without, after }) => {
      const name = `every fifth answer of one server hangs, ${servers} servers at ${load * 100}%: p99.9 with hedged requests`;
      return plainRow(name, 'ms', own, {
        limit,
        peers: { 'without them': without, [afterPercentile]: after },
      });
    }),
    expectations: [
      {
        what: `where one server hangs, hedged requests at least halve the p99.9 (${said.join(', ')})`,
        held: measured.every(({ own, without }) => own <= without / 2),
      },
      {
        what: `they are at most ${percent(costMax)} more requests (${costs.map(percent).join(', ')})`,
        held: Math.max(...costs) <= costMax,
      },
      {
        what: `where no server hangs, the p99 is the same with them (${healthy.map((ratio) => ratio.toFixed(2)).join(', ')} times that without)`,
        held: Math.max(...healthy) <= healthyRatioMax,
      },
    ],
  };
}

function measure(pool: Pool, seeds: readonly number[], queries: number) {
  const durationMs = (queries * 1000) / (400 * pool.servers * pool.load);
  const run = (name: string, strategy: typeof oracle): ((of: keyof Result) => number) => {
    const scenario = scenarios.find((one) => one.name === name) as Scenario;
    const results = seeds.map((seed) => simulate({ scenario, strategy, ...pool, seed, durationMs }));
    return (of) => mean(results.map((result) => result[of]));
  };
  const ofHedged = run('gray', hedged);
  return {
    pool,
    own: ofHedged('p999Ms'),
    cost: ofHedged('hedgedShare'),
    limit: run('gray', oracle)('p999Ms'),
    without: run('gray', plain)('p999Ms'),
    after: run('gray', soon)('p999Ms'),
    healthy: run('equal', hedged)('p99Ms'),
    healthyWithout: run('equal', plain)('p99Ms'),
  };
}
