/** `pnpm verify`: all checks, and the tests of a change that fit into ten minutes. */
import { randomInt } from 'node:crypto';
import { type CheckOptions, printLine, runCheck } from './check.ts';
import { addCounts, countLine, type Counts, countsOfSteps } from './counts.ts';
import { gitFiles } from './git-files.ts';
import { runTool } from './subprocess.ts';
import { TestCosts } from './test-costs.ts';
import { allTestFiles } from './test-files.ts';
import { seedShiftVariable } from './test-setup/seed-shift.ts';
import { runVitest } from './tests.ts';
import { type Change, changedPackages, planVerify, verifyCpuSeconds } from './verify-plan.ts';
import { workspaceRoot } from './workspace.ts';

export interface VerifyOptions extends Omit<CheckOptions, 'only'> {
  /** The change is the working tree against its merge base with this commit. Default: `origin/main`, or else `main`. */
  readonly base?: string | undefined;
}

export interface VerifyReport extends Counts {
  readonly leftOut: readonly string[];
}

async function defaultBase(root: string): Promise<string> {
  const remotes = await gitFiles(root, ['branch', '--remotes', '--list', 'origin/main']);
  return remotes.length > 0 ? 'origin/main' : 'main';
}

async function changeSince(root: string, base: string): Promise<Change> {
  const files = [
    ...(await gitFiles(root, ['diff', '--name-only', '--no-renames', '--merge-base', base, '--'])),
    ...(await gitFiles(root, ['ls-files', '--others', '--exclude-standard'])),
  ];
  const changed = changedPackages(files);
  if (changed.length === 0) return { files, affected: [] };
  const filters = changed.includes('*') ? [] : changed.map((directory) => `--filter=...{./${directory}}`);
  const { ok, output } = await runTool(root, 'turbo', ['ls', '--output=json', ...filters]);
  if (!ok) throw new Error(`turbo could not list the dependants: ${output}`);
  return { files, affected: output.match(/(?<="path": ")[^"]+/g) ?? [] };
}

/** @throws RangeError if git does not know the base. */
export async function runVerify(options: VerifyOptions = {}): Promise<VerifyReport> {
  const { root = workspaceRoot(), print = printLine } = options;
  const base = options.base ?? (await defaultBase(root));
  const change = await changeSince(root, base);
  const [tests, costs] = [allTestFiles(root), new TestCosts(root)];
  const { files, shifted, leftOut, cpuSeconds } = planVerify(change, tests, costs);
  print(`${change.files.length} files differ from ${base}`);
  let counts = countsOfSteps(await runCheck({ ...options, root, print }));
  const run = async (chosen: readonly string[], env = {}): Promise<void> => {
    const args = [...chosen, '--tags-filter=!night'];
    counts = addCounts(
      counts,
      await runVitest(args, { root, print, env, isBrief: true, mayRunNothing: true }),
    );
  };
  print(`${files.length} test files, for ${Math.round(cpuSeconds)} of ${verifyCpuSeconds} CPU seconds`);
  if (files.length > 0) await run(files);
  if (shifted.length > 0) {
    const shift = randomInt(1, 1_000_000_000);
    print(`the changed test files again, with ${seedShiftVariable}=${shift}`);
    await run(shifted, { [seedShiftVariable]: String(shift) });
  }
  print('');
  for (const file of leftOut) print(`did not fit: ${file} (${Math.ceil(costs.of(file))} CPU seconds)`);
  const unrelated = tests.length - files.length - leftOut.length;
  print(`also left out: ${unrelated} other test files, and all tests with the night tag`);
  print(countLine(counts));
  return { ...counts, leftOut };
}
