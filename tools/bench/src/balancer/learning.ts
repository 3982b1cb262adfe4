/** What adaptive gains from seeing the SQL text, compared with adaptive without it, or with that of another checkout. */
import type { Balancer } from '@cluster/balancer';
import { type BenchRow, type Expectation, plainRow } from '../result.ts';
import { sum, summarize } from '../statistics.ts';
import { simulate } from './simulation.ts';
import { statementScenarios } from './statements.ts';
import { ours } from './strategies/ours.ts';

const load = 0.7;
const meanMax = 0.94;
const worstMax = 1.03;

export interface LearningComparison {
  readonly rows: readonly BenchRow[];
  readonly note: string;
  readonly expectations: readonly Expectation[];
}

/** @param before the balancer to compare with; absent: this one. It gets no texts. */
export function compareLearning(
  seeds: readonly number[],
  seconds: number,
  before?: typeof Balancer,
  scenarios = statementScenarios,
): LearningComparison {
  const own = ours('adaptive');
  const plain = ours(
    'adaptive',
    before === undefined ? { learning: false } : {},
    'answers',
    'before',
    false,
    before,
  );
  const measured = scenarios.map((scenario) => {
    const servers = scenario.servers ?? 10;
    const run = { scenario, servers, load, durationMs: seconds * 1000 };
    const [withTexts, without] = [own, plain].map((strategy) =>
      seeds.map((seed) => simulate({ ...run, strategy, seed }).meanMs),
    ) as [number[], number[]];
    const ratio = sum(withTexts) / sum(without);
    const row: BenchRow = plainRow(`${scenario.name}: mean time`, 'ms', sum(withTexts) / seeds.length, {
      peers: { [before === undefined ? 'adaptive without texts' : 'before']: sum(without) / seeds.length },
      spread: summarize(withTexts).spread,
    });
    return { name: scenario.name, ratio, row };
  });
  const ratios = measured.map(({ ratio }) => ratio);
  const [mean, worst] = [sum(ratios) / ratios.length, Math.max(...ratios)];
  return {
    rows: measured.map(({ row }) => row),
    note: `Relative latency with learned statement costs: ${measured.map(({ name, ratio }) => `${name} ${ratio.toFixed(2)}`).join('; ')}.`,
    expectations: [
      {
        what: `with learned costs, statements take at most ${meanMax} times as long on average over these cases, and nowhere above ${worstMax} times (${mean.toFixed(3)}, ${worst.toFixed(3)})`,
        held: mean <= meanMax && worst <= worstMax,
      },
    ],
  };
}
