import { nightFiles, workspaceRoot } from '@cluster/check';
import { VirtualClock } from '@cluster/sim';
import { worldKinds } from '@cluster/worlds';
import { describe, expect, it } from 'vitest';
import { planNight } from '../src/night/plan.ts';
import { graceMs } from '../src/night/process-tree.ts';
import { summaryLines } from '../src/night/report.ts';
import { type NightReport, runNight } from '../src/night/schedule.ts';
import { type NightPart, nightParts, nightStages } from '../src/night/stages.ts';

type Behaviour = (command: string, others: number) => { seconds: number; code?: number; output?: string };

interface Night extends NightReport {
  readonly planned: number;
  readonly tookMs: number;
  readonly lines: readonly string[];
  /** The kinds of commands that ran beside another. */
  readonly parallel: ReadonlySet<string>;
}

/** Runs the real stages in virtual time. */
async function night(
  minutes: number,
  behave: Behaviour,
  seed = 7000,
  parts?: readonly NightPart[],
): Promise<Night> {
  const clock = new VirtualClock();
  const running = new Set<readonly string[]>();
  const parallel = new Set<string>();
  const stages = await nightStages(parts ?? nightParts, {
    seed,
    seeds: 2500,
    seconds: 60,
    kills: 501,
    out: 'o',
  });
  const plan = planNight(stages, { seconds: minutes * 60, jobs: 2, areNamed: parts !== undefined });
  const ended = runNight(plan, {
    endMs: minutes * 60_000,
    nowMs: () => clock.nowMs(),
    out: 'o',
    jobs: 2,
    signal: new AbortController().signal,
    onStage: () => undefined,
    onResult: () => undefined,
    run: async (args, { timeoutMs }) => {
      const { seconds, code = 0, output = '' } = behave(args.join(' '), running.size);
      const isStopped = seconds * 1000 > timeoutMs;
      running.add(args);
      if (running.size > 1) for (const [kind = ''] of running) parallel.add(kind);
      await new Promise<void>(
        (resolve) => void clock.setTimer(isStopped ? timeoutMs + graceMs : seconds * 1000, resolve),
      );
      running.delete(args);
      return { code: isStopped ? null : code, output };
    },
  });
  while (running.size > 0) {
    clock.advance(Math.max(1000, minutes * 20));
    await new Promise((resolve) => void setImmediate(resolve));
  }
  const report = await ended;
  const planned = plan.flatMap(({ tasks }) => tasks).length;
  return {
    ...report,
    planned,
    tookMs: clock.nowMs(),
    lines: report.commands.map(({ command }) => command),
    parallel,
  };
}

const quick: Behaviour = () => ({ seconds: 1 });
const hanging: Behaviour = () => ({ seconds: Infinity });
/** Commands with a time limit use it, and need time to start and to end. */
const punctual: Behaviour = (command) => ({
  seconds: Number(/--seconds (\d+)/.exec(command)?.[1] ?? 30) + (command.startsWith('nemesis') ? 25 : 8),
});
const stageOf = ({ name }: { readonly name: string }): string => name.split(' ')[0] ?? '';

describe('the nightly run', () => {
  it.each([2, 45, 120])(
    'ends within %i minutes if every command hangs, and fails each planned task',
    async (minutes) => {
      const { tookMs, commands, planned, ok } = await night(minutes, hanging);
      expect(tookMs).toBeLessThanOrEqual(minutes * 60_000);
      expect(commands.map(({ outcome }) => outcome)).toEqual(
        Array.from({ length: planned }, () => 'unfinished'),
      );
      expect([planned > 0, ok]).toEqual([true, false]);
    },
  );

  it('fails if one planned task does not finish, and still runs the others', async () => {
    const report = await night(20, (command) =>
      (command.startsWith('sim raft ') ? hanging : punctual)(command, 0),
    );
    expect(report.ok).toBe(false);
    expect(summaryLines(report).at(-1)).toMatch(`${report.planned - 1} passed, 0 failed, 1 out of time, `);
  });

  it('fails if nothing fits into its time', async () => {
    const report = await night(1, quick, 7000, ['scale']);
    expect([report.ok, report.lines]).toEqual([false, []]);
    expect(summaryLines(report)).toContain('FAILED: no task has passed');
  });

  it.each([20, 60])('only searches in %i minutes, most of all with whole nodes', async (minutes) => {
    const { commands, ok, planned } = await night(minutes, punctual);
    expect([ok, commands.length]).toEqual([true, planned]);
    expect([...new Set(commands.map(stageOf))]).toEqual(['property', 'nemesis', 'fuzz', 'sim', 'nodes']);
    const swept = commands.filter(({ command }) => command.includes('--seeds 7000..'));
    expect(swept.map(({ name }) => name.split(' ')[1] ?? '').toSorted()).toEqual(
      [
        'archive',
        'cluster',
        'engine',
        'placement',
        'sql-concurrent',
        ...worldKinds.map(({ name }) => name),
      ].toSorted(),
    );
    for (const { seconds } of commands.filter((one) => stageOf(one) === 'nodes'))
      expect(seconds / (minutes * 60)).toBeGreaterThan(0.4);
  });

  it.each([
    [0, true, 'slow, but it ends when replayed alone: FUZZ_HANG: target sql, input 41'],
    [1, false, '  repeat: pnpm fuzz sql --seed 7000 --inputs 42'],
  ])('replays a slow input alone, where it hangs %i times', async (hangs, ok, line) => {
    const hang = { seconds: 20, code: 1, output: 'FUZZ_HANG: target sql, input 41\n' };
    const beside: number[] = [];
    const report = await night(20, (command, others) => {
      if (command !== 'fuzz sql --seed 7000 --inputs 42')
        return command.startsWith('fuzz sql ') ? hang : punctual(command, others);
      return beside.push(others) <= hangs ? hang : { seconds: 20 };
    });
    expect([report.ok, beside]).toEqual([ok, [0]]);
    expect(summaryLines(report)).toContain(line);
  });

  it('runs everything up to the limits of the flags if there is time, and real processes alone', async () => {
    const { lines, omitted, parallel } = await night(10_000, quick);
    // The first hour has time for only some of the scenarios, and `more-nemesis` runs them all.
    expect(Object.keys(omitted)).toEqual(['nemesis']);
    expect(lines).toContain('nemesis kill-leader-3 --out o --seconds 60 --seed 7000 --json');
    expect(lines).toContain('nemesis kill-random-5 --out o/kills --seed 7000 --json --kills 251');
    expect(lines).toContainEqual(expect.stringContaining('sim raft --seeds 7000..9499 '));
    expect([...parallel].toSorted()).toEqual(['fuzz', 'model', 'mutate', 'sim', 'test']);
  });

  it('plans or lists each night file, and chooses by its seed', async () => {
    const first = await night(120, punctual, 1);
    const started = first.commands.flatMap(({ name }) => /^tests (.*)/.exec(name)?.[1] ?? []);
    expect([...started, ...(first.omitted['tests'] ?? [])].toSorted()).toEqual(
      nightFiles(workspaceRoot()).toSorted(),
    );
    expect((await night(120, punctual, 1)).lines).toEqual(first.lines);
    const { omitted } = await night(120, punctual, 2);
    for (const stage of ['tests', 'nemesis', 'mutation'])
      expect(omitted[stage]).not.toEqual(first.omitted[stage]);
  });

  it('continues after failures, counts those of a stopped command, and prints how to repeat them', async () => {
    const report = await night(
      2000,
      (command) => {
        if (command.startsWith('sim raft '))
          return { seconds: Infinity, output: 'FAILED raft: Seed 7012 failed\n' };
        if (command.includes('ageing.night')) return { seconds: 1, code: 1 };
        if (command.includes('deploy-files.night'))
          return { seconds: 1, code: 1, output: 'vitest total 0 passed, 0 failed, 2 skipped\n' };
        return quick(command, 0);
      },
      7000,
      ['tests', 'sim'],
    );
    const summary = summaryLines(report);
    expect(report.ok).toBe(false);
    expect(summary.filter((line) => line.includes('repeat'))).toEqual([
      '  repeat: pnpm sim raft --seeds 7012',
      '  repeat: TEST_SEED_SHIFT=7000 pnpm cluster test --no-check tools/worlds/test/ageing.night.test.ts',
    ]);
    expect(summary.at(-1)).toMatch(/ passed, 2 failed, 0 out of time, 1 skipped, 0 not planned$/);
  });
});
