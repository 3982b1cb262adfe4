import type { Reporter, TestModule, Vitest } from 'vitest/node';
import { countResults } from './count-reporter.ts';
import { type FileResult, fileLine } from './counts.ts';

/** Set by test-setup/cpu-time.ts. */
const cpuSecondsOf = (meta: object): number => (meta as { readonly cpuSeconds?: number }).cpuSeconds ?? 0;

/** Reports each test file to `runTests()` as soon as it has ended, so that an interrupted run keeps its results. */
export default class FileReporter implements Reporter {
  #vitest: Vitest | undefined;

  onInit(vitest: Vitest): void {
    this.#vitest = vitest;
  }

  onTestModuleEnd(testModule: TestModule): void {
    const { collectDuration, duration } = testModule.diagnostic();
    const errors = (this.#vitest?.state.getUnhandledErrors() ?? []).filter((error) => {
      const { VITEST_TEST_PATH: path = testModule.moduleId } = Object(error) as Record<string, unknown>;
      return path === testModule.moduleId;
    });
    const tagged = [...testModule.children.allTests('passed')].filter(({ tags }) => tags.includes('night'));
    const taggedSeconds = tagged.reduce((sum, test) => sum + cpuSecondsOf(test.meta()), 0);
    const seconds = cpuSecondsOf(testModule.meta()) - taggedSeconds;
    const result: FileResult = {
      file: testModule.relativeModuleId,
      counts: countResults([testModule], errors.length),
      ms: Math.round(collectDuration + duration),
      cost: tagged.length === 0 ? [seconds] : [seconds, taggedSeconds],
    };
    process.stdout.write(`${fileLine(result)}\n`);
  }
}
