// @module-tag fixed-seeds
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Prng, type TraceStep } from '@cluster/core';
import { traceHeader } from '@cluster/core/internal';
import type { Chart, ChartTransition } from '@cluster/diagrams/chart';
import { TraceMerger } from '@cluster/lab/internal';
import * as lab from '@cluster/worlds/lab';
import { expect, test } from 'vitest';
import { differencesOf } from '../src/page/run/difference.ts';
import { mergeLogs } from '../src/page/run/merge-logs.ts';
import { Moments } from '../src/page/run/moments.ts';
import { OpenRun } from '../src/page/run/open-run.ts';
import { RunLog } from '../src/page/run/run-log.ts';
import { type Answer, whyNot } from '../src/page/run/why-not.ts';
import { useSimulator } from '../src/page/simulator.ts';

useSimulator(lab);

/** With crashes, cuts and restarts. */
const spec: lab.LabSpec = { world: 'raft', seed: 3, faults: true };
const untilMs = 1500;

function open(): OpenRun {
  const run = new OpenRun('run', lab.openRun(spec));
  run.advance(untilMs);
  return run;
}

const run = open();
const prng = Prng.fromSeed(1, 'steps');
const somewhere = (): number => prng.below(run.log.length);

test('a step looks the same however it is reached', () => {
  expect(run.log.length).toBeGreaterThan(300);
  const jumping = new Moments(run.log);
  const walking = new Moments(run.log);
  const seen = new Map(Array.from({ length: 40 }, somewhere).map((index) => [index, jumping.after(index)]));
  for (let index = 0; index < run.log.length; index++) {
    const moment = walking.after(index);
    expect(seen.get(index) ?? moment).toEqual(moment);
  }
});

test('a step looks the same when the run is replayed up to it', () => {
  for (const index of [0, somewhere(), somewhere(), somewhere()]) {
    const { seq } = run.log.steps[index] as (typeof run.log.steps)[number];
    const again = new OpenRun('again', lab.openRun(spec));
    again.advanceToSeq(seq);
    expect(again.moments.after(again.log.indexOf(seq))).toEqual(run.moments.after(index));
  }
});

test('a different choice forks a new run, and leaves the original unchanged', () => {
  const index = Math.floor(run.log.length / 2);
  const { seq } = run.log.steps[index] as (typeof run.log.steps)[number];
  const fork = new OpenRun('fork', lab.openRun(spec), { from: run, after: index });
  fork.advanceToSeq(seq);
  const common = fork.log.length;
  fork.choose({ type: 'calm' });
  fork.advance(untilMs);
  expect(fork.log.steps.slice(0, common)).toEqual(run.log.steps.slice(0, common));
  expect(fork.log.steps.slice(common)).not.toEqual(run.log.steps.slice(common));
  expect(run.log.steps).toEqual(open().log.steps);
  const pairs = differencesOf(run.log, fork.log, []);
  expect(pairs[0]).toEqual([-1, common]);
  expect(fork.log.steps[common]?.input.type).toBe('FAULT_calm');
  // Later on, the same happens in both, but not at the same step.
  expect(pairs.some(([left, right]) => left !== -1 && right > left)).toBe(true);
});

test('a transition that was not taken shows what it lacked, and a guard shows its inputs', () => {
  const elections = new OpenRun('elections', lab.openRun({ world: 'raft', seed: 1, nodes: 3 }));
  elections.advance(1000);
  const path = join(import.meta.dirname, '../../diagrams/layouts/charts.json');
  const charts = (JSON.parse(readFileSync(path, 'utf8')) as { readonly chart: Chart }[]).map(
    ({ chart }) => chart,
  );
  const { arrows, states } = charts.find(({ id }) => id === 'raft.role') as Chart;
  const all = [
    ...arrows.flatMap(({ from, transitions }) => transitions.map((one) => ({ from, ...one }))),
    ...states.flatMap(({ path: from, inside }) => inside.map((one) => ({ from, ...one }))),
  ];
  const { steps } = elections.log;
  const stands = steps.findIndex(({ machines }) => machines.some(({ to }) => to === 'preCandidate'));
  const { core, node } = steps[stands] as TraceStep;
  const role = { core, machine: 'raft.role', instance: 'role', state: 'follower' };
  const ask = (from: string, label: string): Answer => {
    const transition = all.find((one) => one.from === from && one.label === label) as ChartTransition;
    return whyNot(elections, stands, node, role, transition, from);
  };
  const stopped = ask('follower', '↻ ELECTION_DUE [heardFromLeaderRecently]');
  expect(stopped).toMatchObject({
    says: expect.stringContaining('[heardFromLeaderRecently] was false') as unknown,
    saw: { silentMs: expect.any(Number) as unknown },
  });
  expect(stopped.index).toBe(stands);
  expect(ask('follower', 'ELECTION_DUE [preVoteEnabled]').says).toBe('Last taken');
  expect(ask('follower', 'ELECTION_DUE').says).toContain(
    'took another transition: raft.role.follower -> raft.role.pre',
  );
  expect(ask('learner', 'BECAME_VOTER').says).toBe(
    'In learner, no BECAME_VOTER has arrived so far. The machine is now in follower.',
  );
});

test('the traces of live nodes are merged, with causal links between nodes', () => {
  const live = new OpenRun('live', lab.openRun({ world: 'raft', seed: 1, nodes: 3 }));
  live.advance(700);
  const { steps } = live.log;
  // What a node records of itself: its own numbers, causes of its own, and a wall clock.
  const files = live.log.nodes.map((node) => {
    const own = steps.filter((step) => step.node === node && step.core !== 'world');
    const numbers = new Map(own.map(({ seq }, index) => [seq, index + 1]));
    const log = new RunLog({ kind: 'header', format: 'cluster-trace', version: 2, versions: {}, config: {} });
    log.append(
      own.map(({ message: _, ...step }) => ({
        ...step,
        seq: numbers.get(step.seq) ?? 0,
        cause: numbers.get(step.cause ?? 0) ?? null,
        at: 1.8e12 + (step.at ?? step.t),
      })),
    );
    return log;
  });
  const joined = mergeLogs(files) as RunLog;
  const causes = (log: RunLog): string[] =>
    log.steps.flatMap(({ input, node, core }, index) => {
      const cause = log.steps[log.causeOf(index)];
      const isFromAnother = core !== 'world' && cause !== undefined && cause.node !== node;
      return isFromAnother && input.type === 'MESSAGE' ? [`${cause.node} ${cause.input.type} > ${node}`] : [];
    });
  expect(causes(joined).length).toBeGreaterThan(30);
  expect(causes(joined)).toEqual(causes(live.log));
});

test('a heartbeat is not mistaken for an earlier one that arrived before the trace begins, or in a gap', () => {
  const message = { type: 'append', term: 1 };
  const step = (node: string, at: number, input: object, effects: object[] = []): TraceStep =>
    ({
      kind: 'step',
      seq: at,
      t: at,
      at,
      node,
      core: 'raft',
      cause: null,
      input,
      machines: [],
      effects,
    }) as TraceStep;
  const beat = (at: number): TraceStep =>
    step('a', at, { type: 'TIMER' }, [{ type: 'send', to: 'b', message }]);
  const arrival = (at: number): TraceStep => step('b', at, { type: 'MESSAGE', from: 'a', message });
  const [log, merger, a, b] = [new RunLog(traceHeader()), new TraceMerger(), {}, {}];
  const add = (ofA: readonly TraceStep[], ofB: readonly TraceStep[]): void =>
    log.append(
      merger.add([
        { source: a, records: ofA },
        { source: b, records: ofB },
      ]),
    );
  add([1, 50, 100].map(beat), [step('b', 90, { type: 'READ' }), arrival(103)]);
  add([150, 200, 250].map(beat), [step('b', 240, { type: 'MISSED' }), arrival(253)]);
  expect(log.messages.map(({ sentAt, fates }) => [sentAt, fates[0]?.at])).toEqual([
    [100, 103],
    [250, 253],
  ]);
});

test('a trace is not forked if the simulator takes other steps than it has recorded', () => {
  const log = new RunLog(run.log.header);
  log.append(run.log.steps);
  const trace = new OpenRun('trace', log);
  expect(() => trace.assertRepeated(open().log.steps)).not.toThrow();
  const other = new OpenRun('other', lab.openRun({ ...spec, seed: 4 }));
  other.advance(untilMs);
  const { seq } = log.steps[200] as TraceStep;
  expect(() => trace.assertRepeated(other.log.steps, seq)).toThrow(`cannot be replayed: step ${seq} differs`);
});
