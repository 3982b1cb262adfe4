import { nightFiles, workspaceRoot } from '@cluster/check';
import { VirtualClock } from '@cluster/sim';
import { worldKinds } from '@cluster/worlds';
import { describe, expect, it } from 'vitest';
import { graceMs } from '../src/night/process-tree.ts';
import { summaryLines } from '../src/night/report.ts';
import { type NightReport, runNight } from '../src/night/schedule.ts';
import { type NightPart, nightParts, nightStages } from '../src/night/stages.ts';

type Behaviour = (command: string) => { seconds: number; code?: number; output?: string };

interface Night extends NightReport {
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
  parts: readonly NightPart[] = nightParts,
): Promise<Night> {
  const clock = new VirtualClock();
  const running = new Set<readonly string[]>();
  const parallel = new Set<string>();
  const ended = runNight(await nightStages(parts, { seed, seeds: 2500, seconds: 60, kills: 501, out: 'o' }), {
    endMs: minutes * 60_000,
    nowMs: () => clock.nowMs(),
    out: 'o',
    jobs: 2,
    signal: new AbortController().signal,
    onStage: () => undefined,
    onResult: () => undefined,
    run: async (args, { timeoutMs }) => {
      const { seconds, code = 0, output = '' } = behave(args.join(' '));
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
    clock.advance(1000);
    await new Promise((resolve) => void setImmediate(resolve));
  }
  const report = await ended;
  return { ...report, tookMs: clock.nowMs(), lines: report.commands.map(({ command }) => command), parallel };
}

const quick: Behaviour = () => ({ seconds: 1 });
const hanging: Behaviour = () => ({ seconds: Infinity });
/** Commands with a time limit keep it, and all others hang. */
const slow: Behaviour = (command) => ({
  seconds: Number(/--seconds (\d+)/.exec(command)?.[1] ?? Infinity) + 3,
});

describe('the nightly run', () => {
  it.each([2, 45])(
    'ends within %i minutes and starts every stage, although every command hangs',
    async (minutes) => {
      const { tookMs, commands, ok } = await night(minutes, hanging);
      expect(tookMs).toBeLessThanOrEqual(minutes * 60_000);
      expect([...new Set(commands.map(({ name }) => name.split(' ')[0]))].join(' ')).toBe(
        'scale nemesis kills seeded tests mutation model fuzz sim',
      );
      // Two minutes are too short to tell a hang from a slow start.
      const outcomes = minutes === 2 ? ['unfinished'] : ['unfinished', 'failed'];
      expect(new Set(commands.map(({ outcome }) => outcome))).toEqual(new Set(outcomes));
      expect(ok).toBe(minutes === 2);
    },
  );

  it.each([10, 45])('sweeps every world from the given seed in %i minutes', async (minutes) => {
    const { commands } = await night(minutes, slow);
    const swept = commands.filter(
      ({ command, outcome }) => command.includes('--seeds 7000..') && outcome === 'passed',
    );
    expect(swept.map(({ name }) => name.slice('sim '.length)).toSorted()).toEqual(
      ['cluster', 'placement', 'sql-concurrent', ...worldKinds.map(({ name }) => name)].toSorted(),
    );
  });

  it('runs everything up to the limits of the flags if there is time, and real processes alone', async () => {
    const { lines, omitted, parallel } = await night(5000, quick);
    expect(omitted).toEqual({});
    expect(lines).toContain('nemesis kill-leader-3 --out o --seconds 60 --seed 7000 --json');
    expect(lines).toContain('nemesis kill-random-5 --out o/kills --seed 7000 --json --kills 251');
    expect(lines).toContainEqual(expect.stringContaining('sim raft --seeds 7000..9499 '));
    expect([...parallel].toSorted()).toEqual(['fuzz', 'model', 'mutate', 'sim', 'test']);
  });

  it('starts or lists each night file, and chooses by its seed', async () => {
    const first = await night(45, slow, 1);
    const started = first.commands.flatMap(({ name }) => /^tests (.*)/.exec(name)?.[1] ?? []);
    expect([...started, ...(first.omitted['tests'] ?? [])].toSorted()).toEqual(
      nightFiles(workspaceRoot()).toSorted(),
    );
    expect((await night(45, slow, 1)).lines).toEqual(first.lines);
    const { omitted } = await night(45, slow, 2);
    for (const stage of ['tests', 'nemesis', 'mutation'])
      expect(omitted[stage]).not.toEqual(first.omitted[stage]);
  });

  it('continues after failures, counts those of a stopped command, and prints how to repeat them', async () => {
    const report = await night(
      45,
      (command) => {
        if (command.startsWith('sim raft '))
          return { seconds: Infinity, output: 'FAILED raft: Seed 7012 failed\n' };
        if (command.includes('ageing.night')) return { seconds: 1, code: 1 };
        if (command.includes('deploy-files.night'))
          return { seconds: 1, code: 1, output: 'vitest total 0 passed, 0 failed, 2 skipped\n' };
        return quick(command);
      },
      7000,
      ['tests', 'sim'],
    );
    const summary = summaryLines(report);
    expect(report.ok).toBe(false);
    expect(summary.filter((line) => line.includes('repeat'))).toEqual([
      '  repeat: TEST_SEED_SHIFT=7000 pnpm cluster test --no-check tools/worlds/test/ageing.night.test.ts',
      '  repeat: pnpm sim raft --seeds 7012',
    ]);
    expect(summary.at(-1)).toMatch(/ passed, 2 failed, 0 out of time, 1 skipped, 0 omitted$/);
  });
});
