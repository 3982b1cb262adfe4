import { encodeTrace, type TraceEvent, type TraceFate } from '@cluster/core';
import type { World } from '@cluster/sim';
import { expect, test } from 'vitest';
import { worldKinds } from '../src/index.ts';
import { type Choice, type LabRun, mutants, openRun, watchedWorlds } from '../src/lab/index.ts';

const spec = { world: 'raft', seed: 7, nodes: 3 };
const latest = ({ records }: LabRun): number => Math.max(...records.map(({ seq }) => seq));

function opened(script: readonly Choice[], untilMs: number): LabRun {
  const run = openRun({ ...spec, script });
  run.advance({ untilMs });
  return run;
}

test('a run is the same in steps of any size', () => {
  const whole = opened([], 700);
  const bits = openRun(spec);
  while (bits.nowMs < 700) bits.advance({ steps: 3, untilMs: Math.min(700, bits.nowMs + 7) });
  expect(encodeTrace(bits.records) === encodeTrace(whole.records)).toBe(true);
  expect(whole.records.length).toBeGreaterThan(200);
  expect(whole.header.run).toMatchObject(spec);
});

test('a seed runs the same in one go and event by event', () => {
  const kind = worldKinds.find(({ name }) => name === 'raft');
  let world: World | undefined;
  kind?.run(7, { trace: true, started: (made) => (world = made) });
  const run = openRun({ world: 'raft', seed: 7, faults: true });
  while (run.advance({ steps: 100 }));
  expect([run.isOver, run.failure]).toEqual([true, null]);
  expect(encodeTrace(run.records) === encodeTrace(world?.records ?? [])).toBe(true);
});

test('a choice changes only what follows it, and leaves the original run unchanged', () => {
  const parent = opened([], 500);
  const { length } = parent.records;
  const after = latest(parent);
  const fork = opened([{ after, type: 'crash', node: 'n1' }], 900);
  // Nodes without a core send between two steps.
  const isBefore = ({ seq }: TraceEvent): boolean => seq < after;
  expect(fork.records.filter(isBefore)).toEqual(parent.records.filter(isBefore));
  expect(parent.records).toHaveLength(length);
  parent.advance({ untilMs: 900 });
  expect(fork.records).not.toEqual(parent.records);
  expect(opened([{ after, type: 'crash', node: 'n1' }], 900).records).toEqual(fork.records);
});

test('one prefix has many futures, with and without a trace', () => {
  const parent = opened([], 500);
  const [after, event] = [latest(parent), parent.steps];
  const future = (seed: number, trace: boolean): LabRun => {
    const run = openRun({ ...spec, script: [{ type: 'chance', seed, after, event }] }, { trace });
    run.advance({ untilMs: 900 });
    return run;
  };
  const one = future(1, true);
  const isBefore = ({ seq }: TraceEvent): boolean => seq < after;
  expect(one.records.filter(isBefore)).toEqual(parent.records.filter(isBefore));
  expect(one.records).not.toEqual(future(2, true).records);
  const untraced = future(1, false);
  expect([untraced.steps, untraced.records]).toEqual([one.steps, []]);
});

const when = (lateMs: number): string => (lateMs < -0.01 ? 'early' : lateMs > 199 ? 'late' : 'in time');

test.each<[Choice & { type: 'message' }, string[], string]>([
  [{ after: 0, type: 'message', id: 0, do: 'drop' }, ['lost'], 'early'],
  [{ after: 0, type: 'message', id: 0, do: 'double' }, ['duplicated', 'delivered', 'delivered'], 'in time'],
  [{ after: 0, type: 'message', id: 0, do: 'deliver' }, ['delivered'], 'early'],
  [{ after: 0, type: 'message', id: 0, do: 'delay', delayMs: 200 }, ['delivered'], 'late'],
])('a message in flight can be changed: %j', (choice, fates, expected) => {
  const parent = opened([], 500);
  while (parent.inFlight.length === 0) parent.advance({ steps: 1 });
  const [message] = parent.inFlight;
  if (message === undefined) throw new Error('there is none');
  const fork = opened([{ ...choice, after: latest(parent), id: message.id }], parent.nowMs + 400);
  const found = fork.records.filter(
    (record): record is TraceFate => record.kind === 'fate' && record.message === message.id,
  );
  expect(found.map(({ fate }) => fate)).toEqual(fates);
  expect(when((found.at(-1)?.t ?? 0) - message.arrivesAtMs)).toBe(expected);
});

test.each([
  [{}, 'world'],
  [{ world: 'chess', seed: 1 }, 'there is no world chess'],
  [{ ...spec, nodes: 100_000 }, 'nodes'],
  [{ ...spec, script: [{ after: 0, type: 'boom' }] }, 'script.0'],
  [{ ...spec, script: [{ after: 0, type: 'crash', node: 'n9' }] }, 'there is no node n9'],
  [{ ...spec, script: [{ type: 'heal' }] }, 'script.0'],
  [{ ...spec, mutant: 'nonsense' }, 'raft has no bug nonsense'],
  [{ ...spec, world: 'quorum' }, 'no run without faults'],
])('rejects %j with the reason', (given, why) => {
  expect(() => openRun(given)).toThrow(
    expect.objectContaining({ code: 'LAB_SPEC_INVALID', message: expect.stringContaining(why) as string }),
  );
});

test.each(watchedWorlds)('%s can be observed, and its spec records the interventions', (world) => {
  const run = openRun({ world, seed: 2, nodes: 4 });
  run.advance({ untilMs: 400 });
  run.choose({ type: 'crash', node: 'n2' });
  run.advance({ steps: 20 });
  run.choose({ type: 'restart', node: 'n2' });
  run.advance({ untilMs: 800 });
  expect([run.failure, run.isOver]).toEqual([null, false]);
  const again = openRun(JSON.parse(JSON.stringify(run.spec)));
  again.advance({ untilMs: 800 });
  expect(encodeTrace(again.records) === encodeTrace(run.records)).toBe(true);
  expect(run.records.some((one) => one.kind === 'step' && one.node === 'n2' && one.core !== 'world')).toBe(
    true,
  );
});

test('a planted bug violates an invariant, and the run reports the nodes and the step', () => {
  expect(mutants['swim']).toEqual([
    'refutationsIgnored',
    'deathsUntold',
    'deadNeverSought',
    'suspicionsProlonged',
  ]);
  const run = openRun({ world: 'swim', seed: 3, faults: true, mutant: 'refutationsIgnored' });
  while (run.advance({ steps: 1000 }));
  const nodeName: unknown = expect.stringMatching(/^n\d$/);
  expect(run.failure).toMatchObject({
    invariant: 'a refutation ends a suspicion',
    nodes: [nodeName, nodeName],
  });
  const broken = run.records.find((one) => one.kind === 'step' && one.seq === run.failure?.seq);
  expect(broken).toMatchObject({ node: run.failure?.nodes[0], input: { type: 'PACKET' } });
});
