import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { TestCosts } from '../src/test-costs.ts';
import { plantedWorkspace } from './planted-workspace.ts';

const [fast, first, second] = ['a', 'b.system', 'c.system'].map(
  (name) => `packages/swim/test/${name}.test.ts`,
) as [string, string, string];

function workspace(costs: object, releaseOnly = ''): string {
  const { root, plant } = plantedWorkspace();
  for (const file of [fast, first, second, 'packages/swim/test/d.night.test.ts']) plant(file, '');
  plant('.ci/costs.json', JSON.stringify(costs));
  plant('.ci/release-only', `# A comment.\n${releaseOnly}\n`);
  return root;
}

it.each([
  [
    'tests that fit, without those that have the night tag',
    { [first]: [1000, 9000], [second]: [2059] },
    '',
    [],
  ],
  ['a file that has moved to the release suite', { [first]: [1000] }, second, []],
  [
    'too many system tests',
    { [first]: [1000], [second]: [2060] },
    '',
    ['the tests of CI cost 3061 CPU seconds, and the budget is 3060'],
  ],
  [
    'too many fast tests',
    { [fast]: [3100], [first]: [1] },
    second,
    ['the tests of CI cost 3101 CPU seconds, and the budget is 3060'],
  ],
  ['a system test without a cost', { [first]: [1] }, '', [`${second} has no recorded cost`]],
  [
    'a fast test that has moved',
    { [first]: [1], [second]: [1] },
    fast,
    [`.ci/release-only lists ${fast}, which is not a system test file`],
  ],
])('the budget check with %s', (_, costs, releaseOnly, problems) => {
  expect(new TestCosts(workspace(costs, releaseOnly)).budgetProblems()).toEqual(problems);
});

it('a recorded cost keeps that of the tests that did not run, and deleted files lose their rows', () => {
  const root = workspace({ [second]: [5, 70], 'packages/swim/test/gone.test.ts': [1] });
  const costs = new TestCosts(root);
  costs.record(second, [6.04]);
  costs.record(first, [0.01, 3]);
  expect(readFileSync(join(root, '.ci/costs.json'), 'utf8')).toBe(
    `{\n  "${first}": [0.1, 3],\n  "${second}": [6, 70]\n}\n`,
  );
});
