import { exportedMachines, machineCharts, workspaceRoot } from '@cluster/check';
import { type Chart, configJsonOf, outlineOf } from '@cluster/diagrams';
import { labelLines } from '@cluster/diagrams/chart';
import { openRun } from '@cluster/worlds/lab';
import { expect, test } from 'vitest';
import { type AnyStateMachine, createActor, createMachine, SimulatedClock } from 'xstate';

const transitionsOf = ({ states, arrows }: Chart): Set<string> =>
  new Set(
    [...states.flatMap(({ inside }) => inside), ...arrows.flatMap((arrow) => arrow.transitions)].map(
      ({ name }) => name,
    ),
  );

const charts = await machineCharts(workspaceRoot());

test('a chart has every transition that a run takes, under its name in the trace', () => {
  const known = new Map(charts.map((chart) => [chart.id, transitionsOf(chart)]));
  const run = openRun({ world: 'raft', seed: 1, faults: true });
  run.advance({ untilMs: 3000 });
  const taken = new Set(
    run.records
      .flatMap((record) => (record.kind === 'step' ? record.machines : []))
      .flatMap(({ machine, taken }) => taken.map((name) => `${machine}: ${name}`)),
  );
  expect(taken.size).toBeGreaterThan(15);
  const missing = [...taken].filter((one) => {
    const [machine = '', name = ''] = one.split(': ');
    return known.get(machine)?.has(name) !== true;
  });
  expect(missing).toEqual([]);
});

interface Box {
  readonly name: string;
  readonly x: number;
  readonly y: number;
  readonly width: number;
  readonly height: number;
}

const overlap = (a: Box, b: Box): boolean =>
  a.x < b.x + b.width && b.x < a.x + a.width && a.y < b.y + b.height && b.y < a.y + a.height;

/** What a reader has to see whole: states without others inside, the titles of those with some, and labels. */
const boxesOf = ({ states, arrows }: Chart): Box[] => [
  ...states
    .filter(({ path }) => path !== '')
    .map(({ path: name, x, y, width, height, isComposite }) => ({
      name,
      x,
      y,
      width,
      height: isComposite ? 20 : height,
    })),
  ...arrows.map(({ transitions, label: [x, y] }) => {
    const lines = labelLines({ transitions }).map(({ text }) => text);
    const width = 5 * Math.max(...lines.map((line) => line.length));
    return { name: lines.join(' '), x: x + 3, y: y + 2, width, height: 12 * lines.length - 2 };
  }),
];

test('no chart label overlaps a state or another label', () => {
  const covered = charts.flatMap((chart) => {
    const boxes = boxesOf(chart);
    return boxes.flatMap((box, at) =>
      boxes
        .slice(at + 1)
        .flatMap((other) => (overlap(box, other) ? [`${chart.id}: ${box.name} | ${other.name}`] : [])),
    );
  });
  expect(covered).toEqual([]);
});

test('createMachine accepts the JSON of every machine, gives the same states and transitions, and runs it', async () => {
  const drawn = (machine: AnyStateMachine): unknown => {
    const { root, arrows } = outlineOf(machine);
    // The JSON has the value of a constant delay in place of its name.
    const text = JSON.stringify([root, arrows]).replaceAll(/\bafter (\w+)/g, (label, name: string) => {
      const delay: unknown = machine.implementations.delays[name];
      return typeof delay === 'number' ? `after ${delay} ms` : label;
    });
    return JSON.parse(text);
  };
  for (const { machine } of await exportedMachines(workspaceRoot())) {
    const json = configJsonOf(machine);
    const again = createMachine(JSON.parse(json) as object);
    expect(drawn(again)).toEqual(drawn(machine));
    // xstate does not wait for a delay that it knows only by name, and would go in circles.
    expect(json).not.toMatch(/"after": \{\s*"\D/);
    const { missing } = again.config.meta as { readonly missing: { readonly guards: readonly string[] } };
    const yes = Object.fromEntries(missing.guards.map((name) => [name, () => true]));
    const actor = createActor(again.provide({ guards: yes }), { clock: new SimulatedClock() }).start();
    for (const type of [...again.events, ...again.events])
      if (actor.getSnapshot().status === 'active') actor.send({ type });
    expect(actor.getSnapshot().status).not.toBe('error');
    actor.stop();
  }
});
