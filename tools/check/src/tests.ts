import { type CheckOptions, printLine, runCheck } from './check.ts';
import { addCounts, countLine, type Counts, countsIn, durationsFileVariable, noCounts } from './counts.ts';
import { runProgram, type SubprocessResult, toolPath } from './subprocess.ts';
import { runTurbo } from './turbo.ts';
import { workspaceRoot } from './workspace.ts';

/** The projects of vitest.config.ts that each suite runs. */
const projects = {
  regular: ['unit', 'node'],
  system: ['system'],
  all: ['unit', 'node', 'system', 'night'],
} as const;

export interface TestOptions extends Omit<CheckOptions, 'only'> {
  /** Run only test files whose path contains one of these. Default: all. */
  readonly files?: readonly string[];
  /** Run only tests whose name matches this regular expression. */
  readonly name?: string;
  /** Rewrite recorded scripts and snapshots instead of comparing with them. */
  readonly update?: boolean;
  /** Default: `regular`. */
  readonly suite?: keyof typeof projects;
  /** Writes the duration of each test file to this JSON file, slowest first. */
  readonly durations?: string;
  /** Default: true. */
  readonly check?: boolean;
}

/**
 * Runs the checks and then the tests, and ends with the count line: each step of the check and each test counts once.
 * A failing step does not keep the tests from running.
 */
export async function runTests(options: TestOptions = {}): Promise<Counts> {
  const { root = workspaceRoot(), print = printLine, cache = true } = options;
  let counts = noCounts;
  if (options.check !== false) {
    for (const { ok } of await runCheck({ root, print, cache }))
      counts = addCounts(counts, { ...noCounts, [ok ? 'passed' : 'failed']: 1 });
  }
  const { files = [], name, update = false, durations, suite = 'regular' } = options;
  const selection = [...files, ...(name === undefined ? [] : ['-t', name]), ...(update ? ['-u'] : [])];
  const result =
    suite === 'regular' && selection.length === 0 && durations === undefined
      ? await runTurbo(root, ['test'], { cache, onLine: print })
      : await runProgram(
          toolPath(root, 'vitest'),
          ['run', ...selection, ...projects[suite].map((project) => `--project=${project}`)],
          { cwd: root, env: { [durationsFileVariable]: durations }, onLine: print },
        );
  counts = addCounts(counts, countsOf(result));
  print('');
  print(countLine(counts));
  return counts;
}

/** A run that exits with an error has at least one failure, counted or not; so has one in which no test ran. */
function countsOf({ ok, output }: SubprocessResult): Counts {
  const counts = countsIn(output);
  return counts.failed === 0 && (!ok || counts.passed === 0) ? { ...counts, failed: 1 } : counts;
}
