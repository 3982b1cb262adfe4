/** The table of display names against the machines that the packages export. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { exportedMachines, sourceFiles, workspaceRoot } from '@cluster/check';
import type { StateDefinition } from '@cluster/core';
import { definitionOf } from '@cluster/core/support';
import { displayNames, displayStep } from '@cluster/lab';
import { standardTerms } from '@cluster/lab/testing';
import { openRun } from '@cluster/worlds/lab';
import { expect, test } from 'vitest';

const root = workspaceRoot();

const namesIn = ({ entry, exit, transitions, states }: StateDefinition): string[] => [
  ...entry,
  ...exit,
  ...transitions.flatMap(({ event, guard = '', actions }) => [
    ...(`${event} ${guard}`.match(/\w+/g) ?? []),
    ...actions,
  ]),
  ...states.flatMap((state) => [state.key, ...namesIn(state)]),
];

const machines = (await exportedMachines(root)).map(({ package: owner, machine }) => ({
  owner,
  id: machine.id,
  names: [...new Set(namesIn(definitionOf(machine).root))],
}));

test('every entry of the table names a machine, its core and its parts as they are in the code', () => {
  const stale = Object.entries(standardTerms).flatMap(([id, { core, names }]) => {
    const machine = machines.find((one) => one.id === id);
    if (machine === undefined) return [id];
    const namesCore = new RegExp(`(name: |new CallMachines\\()['\`]${core}[':]`);
    const sources = sourceFiles(join(root, 'packages', machine.owner, 'src'));
    return [
      ...(sources.some((file) => namesCore.test(readFileSync(file, 'utf8'))) ? [] : [`${id}: core ${core}`]),
      ...Object.keys(names)
        .filter((name) => !machine.names.includes(name))
        .map((name) => `${id}: ${name}`),
    ];
  });
  expect(stale).toEqual([]);
});

test('every name can be translated back, and is unchanged if it is translated again', () => {
  const ambiguous = machines.flatMap(({ id, names }) => {
    const { shown, released } = displayNames(id);
    return [id, ...names]
      .filter(
        (name) =>
          released(shown(name)) !== name || released(name) !== name || shown(shown(name)) !== shown(name),
      )
      .map((name) => `${id}: ${name}`);
  });
  expect(ambiguous).toEqual([]);
});

test('every machine is shown under the name of its package', () => {
  const misplaced = machines.filter(({ id, owner }) => !displayNames(id).shown(id).startsWith(`${owner}.`));
  expect(misplaced.map(({ id }) => id)).toEqual([]);
});

test('no displayed name paraphrases a standard term', () => {
  const paraphrase =
    /\b(tell|ask|asks|asked|asking|answer|answered|nobody|somebody|give up|given up|judged|piece|image|life|office|place|rest(?! of)|resting|lead|there|here|news|patience|stand|standing|beat|doubted)\b/;
  const spaced = (name: string): string =>
    name
      .replaceAll(/([a-z])([A-Z])/g, '$1 $2')
      .replaceAll('_', ' ')
      .toLowerCase();
  const found = machines.flatMap(({ id, names }) =>
    [id, ...names]
      .map(displayNames(id).shown)
      .filter((name) => paraphrase.test(spaced(name)))
      .map((name) => `${id}: ${name}`),
  );
  expect(found).toEqual([]);
});

test.for(['raft', 'swim', 'transport', 'sessions', 'leases', 'transactions'])(
  'the steps of the world %s are shown with the display names of their machines',
  (world) => {
    const run = openRun({ world, seed: 1, faults: true });
    run.advance({ steps: 600 });
    const steps = run.records.filter((record) => record.kind === 'step');
    const expected = steps.flatMap((step) =>
      step.machines.map(({ machine, to }) => displayNames(machine).shown(`${machine} ${to}`)),
    );
    expect(expected.length).toBeGreaterThan(5);
    expect(
      steps.flatMap((step) => displayStep(step).machines.map(({ machine, to }) => `${machine} ${to}`)),
    ).toEqual(expected);
  },
);
