import { machineCharts, workspaceRoot } from '@cluster/check';
import { expect, test } from 'vitest';
import { machineSources } from '../src/machine-sources.ts';
import { namesOf } from '../src/page/run/source-names.ts';

const charts = await machineCharts(workspaceRoot());
const { files, machines } = machineSources(workspaceRoot(), charts);

function codeOf(machine: string, name: string): string {
  const { file = '', from = 1, to = 0 } = machines[machine]?.[name] ?? {};
  return (files[file] ?? '')
    .split('\n')
    .slice(from - 1, to)
    .join('\n');
}

test('every guard and action of every statechart links to code that names it', () => {
  const unlinked = charts.flatMap((chart) =>
    Object.values(namesOf(chart))
      .flat()
      .filter((name) => !codeOf(chart.id, name).includes(name))
      .map((name) => `${chart.id} ${name}`),
  );
  expect(unlinked).toEqual([]);
});

test('a guard links to its definition, and an effect to the core that performs it', () => {
  expect(codeOf('swim.member', 'claimIsNewer')).toMatch(/^ +claimIsNewer: \(\{ event \}\) =>/);
  expect(codeOf('transactions.participant', 'resolveOutcome')).toMatch(
    /^ +case 'resolveOutcome':\n.*out\.emit/,
  );
});

test('a guard links to its own definition, although an earlier guard reads a field of the same name', () => {
  expect(codeOf('manager.removal', 'revokes')).toMatch(/^ +revokes: \(\{ context \}\) =>/);
});
