import type { Reporter, SerializedError, TestModule, TestRunEndReason } from 'vitest/node';
import { type Counts, vitestLine } from './counts.ts';

/**
 * Counts vitest's own results. A file that fails to load or whose hook fails has no failed test: it counts as one
 * failure, as does every error outside a test, and a run that failed for no counted reason.
 */
export default class CountReporter implements Reporter {
  onTestRunEnd(
    modules: readonly TestModule[],
    errors: readonly SerializedError[],
    reason: TestRunEndReason,
  ): void {
    // A file whose process has died stays pending, and has no failed test.
    for (const testModule of modules)
      if (!['passed', 'skipped'].includes(testModule.state()))
        process.stdout.write(`did not pass: ${testModule.relativeModuleId}\n`);
    const counts = countResults(modules, errors.length);
    const failed = reason !== 'passed' && counts.failed === 0 ? 1 : counts.failed;
    process.stdout.write(`${vitestLine({ ...counts, failed })}\n`);
  }
}

export function countResults(modules: readonly TestModule[], errors = 0): Counts {
  let passed = 0;
  let failed = errors;
  let skipped = 0;
  for (const testModule of modules) {
    let failedHere = 0;
    const omitsNight = testModule.project.vitest.config.tagsFilter?.includes('!night') === true;
    for (const test of testModule.children.allTests()) {
      const { state } = test.result();
      if (state === 'passed') passed++;
      else if (state === 'failed') failedHere++;
      // The suites of CI leave these out, as they do the night files.
      else if (!omitsNight || !test.tags.includes('night')) skipped++;
    }
    failed += failedHere === 0 && !testModule.ok() ? 1 : failedHere;
  }
  return { passed, failed, skipped };
}
