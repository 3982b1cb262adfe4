/** Where the data of real nodes ends, and what their status is then. */
import type { TraceStep } from '@cluster/core';
import { traceHeader } from '@cluster/core/internal';
import { expect, test } from 'vitest';
import { mergeLogs } from '../src/page/run/merge-logs.ts';
import { RunLog } from '../src/page/run/run-log.ts';

const originMs = 1.8e12;

interface Beating {
  readonly node: string;
  readonly core?: string;
  readonly role?: string;
  readonly everyMs?: number;
  readonly during: readonly (readonly [fromMs: number, toMs: number])[];
}

/** The trace of a core whose timer fires regularly while its process runs. */
function logOf({ node, core = 'raft:0', role, everyMs = 50, during }: Beating): RunLog {
  const steps: TraceStep[] = [];
  for (const [fromMs, toMs] of during)
    for (let t = fromMs; t <= toMs; t += everyMs) {
      const input = { type: 'TIMER', timer: 'beat' };
      const effects = [{ type: 'setTimer', timer: 'beat', delayMs: everyMs }];
      const place = { seq: steps.length + 1, t, at: originMs + t, node, core, cause: null };
      steps.push({
        kind: 'step',
        ...place,
        input,
        machines: [],
        effects,
        ...(role === undefined ? {} : { view: { role } }),
      });
    }
  const log = new RunLog(traceHeader());
  log.append(steps);
  return log;
}

const merged = (...cores: readonly Beating[]): RunLog => mergeLogs(cores.map(logOf)) as RunLog;

function statusOfA(log: RunLog, ms: number): string {
  const { status, since } = log.statusAt('a', log.indexAt(ms));
  return since === undefined ? status : `${status} since ${since - originMs}`;
}

const survivor: Beating = { node: 'b', role: 'follower', during: [[0, 5000]] };
const leader = (...during: Beating['during']): Beating => ({ node: 'a', role: 'leader', during });

test('a killed leader is silent from its last step on, whichever of its traces ends last', () => {
  const log = merged(
    leader([0, 1000]),
    { node: 'a', core: 'swim', everyMs: 510, during: [[0, 1020]] },
    survivor,
  );
  expect([990, 1030, 5000].map((ms) => statusOfA(log, ms))).toEqual([
    'leader',
    'silent since 1020',
    'silent since 1020',
  ]);
  expect(log.happenings).toHaveLength(1);
});

test('it is silent even if the other traces end just after the next election', () => {
  expect(statusOfA(merged(leader([0, 4700]), survivor), 5000)).toBe('silent since 4700');
});

test('a frozen node is silent until it resumes', () => {
  const log = merged(leader([0, 1000], [4000, 5000]), survivor);
  expect([2000, 4500].map((ms) => statusOfA(log, ms))).toEqual(['silent since 1000', 'leader']);
});

test('a role is stale when its Raft core has stopped, and not when another core of the node has', () => {
  const swim = (toMs: number): Beating => ({ node: 'a', core: 'swim', during: [[0, toMs]] });
  expect(statusOfA(merged(leader([0, 1000]), swim(5000), survivor), 3000)).toBe('silent since 1000');
  expect(statusOfA(merged(leader([0, 5000]), swim(1000), survivor), 3000)).toBe('leader');
});

test('a quiescent leader is not silent between its timers', () => {
  expect(statusOfA(merged({ ...leader([0, 5000]), everyMs: 2500 }, survivor), 2400)).toBe('leader');
});

test("a node's state is unknown before its trace begins", () => {
  expect(statusOfA(merged(leader([3000, 5000]), survivor), 1000)).toBe('silent');
});

test('a node that leads another Raft group is shown with its role in the main one', () => {
  const shard = { ...leader([10, 5000]), core: 'raft:1' };
  expect(statusOfA(merged({ ...leader([0, 5000]), role: 'follower' }, shard, survivor), 2020)).toBe(
    'follower',
  );
});

test('a single file with several nodes gets the same marks, and keeps its step numbers', () => {
  const both = merged(leader([0, 1000]), survivor).steps.filter(({ core }) => core !== 'world');
  const file = new RunLog(traceHeader());
  file.append(both);
  const log = mergeLogs([file]) as RunLog;
  expect(statusOfA(log, 3000)).toBe('silent since 1000');
  expect(both.map(({ seq }) => log.steps[log.indexOf(seq)])).toEqual(both);
});
