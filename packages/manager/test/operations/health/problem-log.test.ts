import { expect, it } from 'vitest';
import { ProblemLog } from '../../../src/operations/health/problem-log.ts';

/** @param states of the groups, at a sample every five seconds. */
function linesOf(
  groups: readonly number[],
  states: readonly ('bad' | 'good' | 'unknown')[],
): readonly string[] {
  const lines: string[] = [];
  const log = new ProblemLog(
    { log: (_level, line, fields) => void lines.push(`${line} ${JSON.stringify(fields)}`) },
    (group) => `s${group}`,
    {
      level: 'warn',
      startsAfterMs: () => 4000,
      endsAfterMs: 4000,
      started: ['is down', 'are down'],
      ended: ['is up', 'are up'],
    },
  );
  for (const [at, state] of states.entries())
    log.sample({
      nowMs: 5000 * at,
      affected: new Set(state === 'bad' ? groups : []),
      isClear: () => state === 'good',
      causeOf: () => 'why',
    });
  return lines;
}

it('logs one line for the start and one for the end of a problem of 256 shards', () => {
  const groups = [0, ...Array.from({ length: 256 }, (_, at) => 3 + at)];
  expect(linesOf(groups, ['bad', 'bad', 'bad', 'good', 'good', 'good'])).toEqual([
    's0, s3, s4, s5, s6 and 252 more are down: why {"groups":"0,3-258"}',
    's0, s3, s4, s5, s6 and 252 more are up, after about 15 s {"groups":"0,3-258"}',
  ]);
});

it('logs no problem that only single samples show', () => {
  expect(linesOf([3], ['bad', 'good', 'bad', 'unknown', 'bad', 'good'])).toEqual([]);
});

it('logs no end without evidence', () => {
  expect(linesOf([3], ['bad', 'bad', 'unknown', 'unknown', 'unknown'])).toEqual([
    's3 is down: why {"groups":"3"}',
  ]);
});

it('logs few lines for an hour of flapping, and then its end', () => {
  const flapping = Array.from({ length: 720 }, (_, at) =>
    at % 6 < 3 ? ('bad' as const) : ('good' as const),
  );
  const lines = linesOf([3], [...flapping, ...Array.from({ length: 10 }, () => 'good' as const)]);
  expect(lines.map((line) => line.slice(0, 8))).toEqual(
    Array.from({ length: 3 }, () => ['s3 is do', 's3 is up']).flat(),
  );
});
