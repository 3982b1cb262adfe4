/** The lab, the diagrams and traces show the names of the machines as they are in the code. */
import type { StateDefinition } from '@cluster/core/internal';
import { definitionOf } from '@cluster/core/support';
import { expect, test } from 'vitest';
import { exportedMachines, workspaceRoot } from '../src/index.ts';

const machines = await exportedMachines(workspaceRoot());

const namesIn = ({ key, entry, exit, transitions, states }: StateDefinition): string[] => [
  key,
  ...entry,
  ...exit,
  ...transitions.flatMap(({ event, guard = '', actions }) => [event, guard, ...actions]),
  ...states.flatMap(namesIn),
];

test('the ID of every machine begins with the name of its package', () => {
  const misplaced = machines.filter(({ package: owner, machine }) => !machine.id.startsWith(`${owner}.`));
  expect(misplaced.map(({ machine }) => machine.id)).toEqual([]);
});

test('no name in a machine paraphrases a standard term', () => {
  const paraphrase =
    /\b(tell|ask|asks|asked|asking|answer|answered|nobody|somebody|give up|given up|judged|piece|image|life|office|place|rest(?! of)|resting|lead|there|here|news|patience|stand|standing|beat|doubted)\b/;
  const spaced = (name: string): string =>
    name
      .replaceAll(/([a-z])([A-Z])/g, '$1 $2')
      .replaceAll('_', ' ')
      .toLowerCase();
  const found = machines.flatMap(({ machine }) =>
    [machine.id, ...namesIn(definitionOf(machine).root), ...Object.keys(machine.implementations.actions)]
      .filter((name) => paraphrase.test(spaced(name)))
      .map((name) => `${machine.id}: ${name}`),
  );
  expect(found).toEqual([]);
});
