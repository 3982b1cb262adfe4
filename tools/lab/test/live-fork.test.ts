import { encodeTrace } from '@cluster/core';
import { stringifyPlain } from '@cluster/core/support';
import { type LiveStart, openRun } from '@cluster/worlds/lab';
import { expect, test } from 'vitest';
import { mergeLogs } from '../src/page/run/merge-logs.ts';
import { hasOtherRelease, liveStart } from '../src/page/run/live-start.ts';
import { OpenRun } from '../src/page/run/open-run.ts';
import { readTrace } from '../src/page/run/read-trace.ts';
import type { RunLog } from '../src/page/run/run-log.ts';
import { recordCluster, secret } from './live-cluster.ts';

const { traces, leader } = await recordCluster();
const log = mergeLogs(
  [...traces].map(([name, records]) => readTrace(name, encodeTrace(records)).log),
) as RunLog;
const others = [...traces.keys()].filter((name) => name !== leader);

function fork(untilMs: number, spared?: string, changes: Partial<LiveStart> = {}): OpenRun {
  const from = stringifyPlain({ ...liveStart(log, untilMs, spared)?.start, ...changes });
  return new OpenRun('fork', openRun({ world: 'live', seed: 1, from }));
}

/** What a node shows of one of its cores after the run has gone on for a while. */
function viewOf(run: OpenRun, node: string, core = 'raft:0'): Readonly<Record<string, unknown>> {
  expect(run.log.broke).toBeUndefined();
  return (
    run.moments
      .after(run.log.length - 1)
      .nodes.get(node)
      ?.views.get(core) ?? {}
  );
}

const reality = viewOf(new OpenRun('live', log), others[0] as string);

test('checkpoints of live nodes contain no application data', () => {
  expect(log.states).toHaveLength(6);
  for (const { state } of log.states) {
    const text = new TextDecoder().decode(state);
    expect(text).not.toContain('hush');
    const bytes = [...text.matchAll(/"\$bytes":"(.*?)"/g)].map(([, base64 = '']) => atob(base64));
    expect(bytes.join()).not.toContain(secret);
  }
});

test("a fork that replays the leader's crash also has an election", () => {
  const run = fork(Infinity);
  run.advance(8000);
  expect(reality['term']).toBe(2);
  for (const node of others) {
    expect(viewOf(run, node)['term']).toBe(2);
    expect(viewOf(run, node, 'swim')[`member ${leader}`]).toMatch(/^dead/);
  }
});

test('in a fork without the crash, the leader keeps leading and all nodes have the later writes', () => {
  const run = fork(Infinity, leader);
  run.advance(8000);
  const { commit } = viewOf(run, leader);
  expect(commit).toBeGreaterThan(Number(viewOf(fork(Infinity, leader), leader)['last']) + 40);
  for (const node of others) {
    expect(viewOf(run, node)).toMatchObject({ term: 1, leader, commit });
    expect(viewOf(run, node, 'swim')[`member ${leader}`]).toMatch(/^alive/);
  }
});

test.each([
  ['after', 0],
  ['before', Infinity],
])(
  "no entry is lost when the leader's checkpoint was taken %s the others, and it crashes immediately",
  (_, untilMs) => {
    const run = fork(untilMs, leader, { writes: [] });
    const committed = Math.max(...run.log.nodes.map((node) => Number(viewOf(run, node)['commit'])));
    run.choose({ type: 'crash', node: leader });
    run.advance(1000);
    run.choose({ type: 'restart', node: leader });
    run.advance(2000);
    const entry = expect.stringMatching(new RegExp(`^${committed}@1`)) as string;
    const { commit } = viewOf(run, leader);
    for (const node of traces.keys())
      expect(viewOf(run, node)).toMatchObject({
        term: 2,
        commit,
        latest: expect.arrayContaining([entry]) as [],
      });
  },
);

test('a node that was down in a fork catches up from a snapshot, and rejoins', () => {
  const [down = '', up = ''] = others;
  const run = fork(0, leader);
  run.choose({ type: 'crash', node: down });
  run.advance(8000);
  run.choose({ type: 'restart', node: down });
  run.advance(10_000);
  expect(run.log.steps.map(({ input }) => input.type)).toContain('SNAPSHOT_INSTALLED');
  expect(viewOf(run, down)).toMatchObject({ leader, commit: viewOf(run, leader)['commit'] });
  expect(viewOf(run, up, 'swim')[`member ${down}`]).toMatch(/^alive/);
});

test('a node that runs the machines of another release is not continued', () => {
  const ours = ['raft.role', 'swim.member'].flatMap((id) => log.definitionAt(leader, id, Infinity) ?? []);
  expect(hasOtherRelease(log, ours)).toBe(false);
  const older = mergeLogs(
    [...traces].map(([name, records]) => {
      const text = encodeTrace(records);
      return readTrace(name, name === others[1] ? text.replaceAll('VOTE_WON', 'ELECTED') : text).log;
    }),
  ) as RunLog;
  expect(hasOtherRelease(older, ours)).toBe(true);
});
