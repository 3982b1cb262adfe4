import type { Cost } from './test-costs.ts';

/** The result of a test run. */
export interface Counts {
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
}

export const noCounts: Counts = { passed: 0, failed: 0, skipped: 0 };

/** The result of one test file. */
export interface FileResult {
  /** Relative to the root. */
  readonly file: string;
  readonly counts: Counts;
  /** Including its imports and hooks. */
  readonly ms: number;
  readonly cost: Cost;
}

const filePrefix = 'vitest file ';

/** The line with which vitest reports a file. */
export const fileLine = (result: FileResult): string => `${filePrefix}${JSON.stringify(result)}`;

export const fileResultIn = (line: string): FileResult | undefined =>
  line.startsWith(filePrefix) ? (JSON.parse(line.slice(filePrefix.length)) as FileResult) : undefined;

/** Each step of the check counts as one test. */
export function countsOfSteps(steps: readonly { readonly ok: boolean }[]): Counts {
  const passed = steps.filter(({ ok }) => ok).length;
  return { passed, failed: steps.length - passed, skipped: 0 };
}

/** The directory of a test file's package, as in `packages/raft`. */
export const packageOf = (file: string): string =>
  /(?:packages|tools)\/[^/]+(?=\/test\/)/.exec(file)?.[0] ?? '.';

export const addCounts = (a: Counts, b: Counts): Counts => ({
  passed: a.passed + b.passed,
  failed: a.failed + b.failed,
  skipped: a.skipped + b.skipped,
});

/** The closing line: `12 passed, 0 failed`, and `, 3 skipped` where there are any. */
export const countLine = ({ passed, failed, skipped }: Counts): string =>
  `${passed} passed, ${failed} failed${skipped > 0 ? `, ${skipped} skipped` : ''}`;

/** The line with which vitest ends. */
export const vitestLine = (counts: Counts): string => `vitest total ${countLine(counts)}`;

/** The counts of the {@link vitestLine} in vitest's output. */
export function countsIn(output: string): Counts {
  const [, passed = 0, failed = 0, skipped = 0] =
    /^vitest total (\d+) passed, (\d+) failed(?:, (\d+) skipped)?$/m.exec(output) ?? [];
  return { passed: Number(passed), failed: Number(failed), skipped: Number(skipped) };
}
