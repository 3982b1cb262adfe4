import { join } from 'node:path';
import { type CheckOptions, printLine, runCheck } from './check.ts';
import { addCounts, countLine, type Counts, countsIn, durationsFileVariable, noCounts } from './counts.ts';
import { checkSteps } from './steps.ts';
import { runProgram, type SubprocessResult, toolPath } from './subprocess.ts';
import { workspaceRoot } from './workspace.ts';

/** The projects of vitest.config.ts that each suite runs. */
const projects = {
  regular: ['unit', 'node'],
  system: ['system', 'isolated'],
  all: ['unit', 'node', 'system', 'isolated', 'night'],
} as const;

/** The checks that each suite begins with. */
const checksOf = (suite: keyof typeof projects): string[] =>
  checkSteps
    .filter(({ isSlow = false }) => suite === 'all' || isSlow === (suite === 'system'))
    .map(({ name }) => name);

/** `minimal` prints only the failures, with the console output of the tests that failed. */
const briefOptions = [
  'minimal',
  ...['package-reporter.ts', 'count-reporter.ts'].map((file) => join(import.meta.dirname, file)),
].map((reporter) => `--reporter=${reporter}`);
const packageLine = /^(?:ok {4}|FAILED) {2}\S+: \d+ passed/;

const failuresIn = (output: string): string =>
  output
    .split('\n')
    .filter((line) => !packageLine.test(line) && !/^(?: RUN |vitest total )/.test(line))
    .join('\n');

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
 * Runs the checks and then the tests of a suite, and ends with the count line: each step of the check and each test counts once.
 * A failing step does not keep the tests from running. All packages share one vitest process, because separate ones would each transform
 * and import the packages below them again, which takes as long as the tests.
 */
export async function runTests(options: TestOptions = {}): Promise<Counts> {
  const { root = workspaceRoot(), print = printLine, cache = true } = options;
  const { files = [], name, update = false, durations, suite = 'regular' } = options;
  let counts = noCounts;
  if (options.check !== false) {
    for (const { ok } of await runCheck({ root, print, cache, only: checksOf(suite) }))
      counts = addCounts(counts, { ...noCounts, [ok ? 'passed' : 'failed']: 1 });
  }
  const selection = [...files, ...(name === undefined ? [] : ['-t', name]), ...(update ? ['-u'] : [])];
  const isBrief = suite === 'regular' && selection.length === 0;
  const result = await runProgram(
    toolPath(root, 'vitest'),
    [
      'run',
      ...selection,
      ...projects[suite].map((one) => `--project=${one}`),
      ...(suite === 'all' ? [] : ['--tags-filter=!night']),
      ...(isBrief ? briefOptions : []),
    ],
    {
      cwd: root,
      env: { [durationsFileVariable]: durations },
      onLine: (line) => (!isBrief || packageLine.test(line)) && print(line),
    },
  );
  const tested = countsOf(result);
  if (isBrief && tested.failed > 0) print(failuresIn(result.output));
  counts = addCounts(counts, tested);
  print('');
  print(countLine(counts));
  return counts;
}

/** A run that exits with an error has at least one failure, counted or not; so has one in which no test ran. */
function countsOf({ ok, output }: SubprocessResult): Counts {
  const counts = countsIn(output);
  return counts.failed === 0 && (!ok || counts.passed === 0) ? { ...counts, failed: 1 } : counts;
}
