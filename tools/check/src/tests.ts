import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type CheckOptions, printLine, runCheck } from './check.ts';
import {
  addCounts,
  countLine,
  type Counts,
  countsIn,
  countsOfSteps,
  type FileResult,
  fileResultIn,
  noCounts,
} from './counts.ts';
import { PassedFiles } from './passed-files.ts';
import { checkSteps } from './steps.ts';
import { runProgram, toolPath } from './subprocess.ts';
import { TestCosts } from './test-costs.ts';
import { allTestFiles, releaseOnlyFiles } from './test-files.ts';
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

const reporter = (name: string): string => join(import.meta.dirname, `${name}-reporter.ts`);
const packageLine = /^(?:ok {4}|FAILED) {2}\S+: \d+ passed/;

export interface TestOptions extends Omit<CheckOptions, 'only'> {
  /** Run only test files whose path contains one of these. Default: all. */
  readonly files?: readonly string[];
  /** Run only tests whose name matches this regular expression. */
  readonly name?: string;
  /** Rewrite recorded scripts and snapshots instead of comparing with them. */
  readonly update?: boolean;
  /** Default: `regular`. `all` is the release suite. */
  readonly suite?: keyof typeof projects;
  /** Writes the duration and the CPU time of each test file to this JSON file, slowest first. */
  readonly durations?: string;
  /** Default: true. */
  readonly check?: boolean;
  /** Skips the files that have passed in `all` on the same sources and test code, and counts their tests as passed. */
  readonly resume?: boolean;
  /** Writes the CPU time of each file that passes into the table of costs. */
  readonly record?: boolean;
}

/**
 * Runs the checks and then the tests of a suite, and ends with the count line: each step of the check and each test counts once.
 * A failing step does not keep the tests from running.
 *
 * @throws RangeError for `resume` outside a git checkout.
 */
export async function runTests(options: TestOptions = {}): Promise<Counts> {
  const { root = workspaceRoot(), print = printLine, cache = true, resume = false } = options;
  const { files = [], name, update = false, durations, suite = 'regular' } = options;
  const runsWholeFiles = name === undefined && !update;
  const opening = suite === 'all' && runsWholeFiles ? PassedFiles.open(root) : undefined;
  const passedFiles = await (resume ? opening : opening?.catch(() => undefined));
  const isSelected = (file: string): boolean => files.length === 0 || files.some((one) => file.includes(one));
  const passed = new Map(
    [...((resume ? passedFiles?.list() : []) ?? [])].filter(([file]) => isSelected(file)),
  );
  const only = options.check === false ? [] : checksOf(suite);
  let counts = countsOfSteps(await runCheck({ root, print, cache, only }));
  if (resume) print(`${passed.size} test files have passed before, and are not run again`);
  for (const tests of passed.values()) counts = addCounts(counts, { ...noCounts, passed: tests });

  const excluded = suite === 'system' && files.length === 0 ? releaseOnlyFiles(root) : [...passed.keys()];
  // Vitest's `--exclude` does not reach its projects.
  const remaining = allTestFiles(root).filter((file) => isSelected(file) && !excluded.includes(file));
  const args = [
    ...(excluded.length === 0 ? files : remaining),
    ...(name === undefined ? [] : ['-t', name]),
    ...(update ? ['-u'] : []),
    ...projects[suite].map((one) => `--project=${one}`),
    ...(suite === 'all' ? [] : ['--tags-filter=!night']),
  ];
  const costs = options.record === true && runsWholeFiles ? new TestCosts(root) : undefined;
  const ended: FileResult[] = [];
  const onFile = (result: FileResult): void => {
    ended.push(result);
    passedFiles?.add(result);
    if (result.counts.failed === 0 && result.counts.passed > 0) costs?.record(result.file, result.cost);
  };
  const isBrief = suite === 'regular' && files.length === 0 && runsWholeFiles;
  if (excluded.length === 0 || remaining.length > 0) {
    const ran = await runVitest(args, { root, print, isBrief, onFile });
    counts = addCounts(counts, ran);
    // An error that came after its file had ended may belong to any file.
    if (ran.failed > ended.reduce((sum, result) => sum + result.counts.failed, 0))
      for (const result of ended) passedFiles?.add({ ...result, counts: ran });
  }
  const slowest = ended
    .map(({ file, ms, cost }) => ({ file, ms, cpuSeconds: cost[0] }))
    .toSorted((a, b) => b.ms - a.ms);
  if (durations !== undefined) writeFileSync(durations, `${JSON.stringify(slowest, null, 2)}\n`);
  print('');
  print(countLine(counts));
  return counts;
}

interface VitestOptions {
  readonly root: string;
  readonly print: (line: string) => void;
  /** Prints one line per package, and then only the failures, with the console output of their tests. */
  readonly isBrief: boolean;
  /** The files may have only tests that are filtered out. */
  readonly mayRunNothing?: boolean;
  readonly env?: NodeJS.ProcessEnv;
  readonly onFile?: (result: FileResult) => void;
}

/**
 * All packages share one vitest process, because separate ones would each transform and import the packages below them again, which takes
 * as long as the tests. A run that exits with an error has at least one failure, counted or not; so has one in which no test ran.
 */
export async function runVitest(args: readonly string[], options: VitestOptions): Promise<Counts> {
  const { root, print, isBrief, mayRunNothing = false, env = {}, onFile } = options;
  const reporters = [...(isBrief ? ['minimal', reporter('package')] : ['default']), reporter('file')];
  const held: string[] = [];
  const onLine = (line: string): void => {
    const result = fileResultIn(line);
    if (result !== undefined) onFile?.(result);
    else if (!isBrief || packageLine.test(line)) print(line);
    else if (!/^(?: RUN |vitest total )/.test(line)) held.push(line);
  };
  const { ok, output } = await runProgram(
    toolPath(root, 'vitest'),
    ['run', ...args, ...[...reporters, reporter('count')].map((one) => `--reporter=${one}`)],
    { cwd: root, env, onLine },
  );
  const counted = countsIn(output);
  const hasFailed = !ok || (counted.passed === 0 && !mayRunNothing);
  const counts = counted.failed === 0 && hasFailed ? { ...counted, failed: 1 } : counted;
  if (isBrief && counts.failed > 0) print(held.join('\n').trim());
  return counts;
}
