/** What a run of tests came to. */
export interface Counts {
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
}

/** The file a test run writes its counts to when someone else prints the closing line. */
export const countsFileVariable = 'TEST_COUNTS_FILE';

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
