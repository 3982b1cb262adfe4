/** The result of a test run. */
export interface Counts {
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
}

export const noCounts: Counts = { passed: 0, failed: 0, skipped: 0 };

/** The file a test run writes the duration of each test file to. */
export const durationsFileVariable = 'TEST_DURATIONS_FILE';

export const addCounts = (a: Counts, b: Counts): Counts => ({
  passed: a.passed + b.passed,
  failed: a.failed + b.failed,
  skipped: a.skipped + b.skipped,
});

/** The closing line: `12 passed, 0 failed`, and `, 3 skipped` where there are any. */
export const countLine = ({ passed, failed, skipped }: Counts): string =>
  `${passed} passed, ${failed} failed${skipped > 0 ? `, ${skipped} skipped` : ''}`;

/** The line with which each vitest process ends. Turbo puts the name of its task before it. */
export const vitestLine = (counts: Counts): string => `vitest total ${countLine(counts)}`;

/** The sum of the {@link vitestLine}s in the output of one or several vitest processes. */
export const countsIn = (output: string): Counts =>
  [...output.matchAll(/^(?:\S+:test: )?vitest total (\d+) passed, (\d+) failed(?:, (\d+) skipped)?$/gm)]
    .map(([, passed, failed, skipped = 0]) => ({
      passed: Number(passed),
      failed: Number(failed),
      skipped: Number(skipped),
    }))
    .reduce(addCounts, noCounts);
