import type { Reporter, TestModule, TestSpecification } from 'vitest/node';
import { countResults } from './count-reporter.ts';
import { countLine, packageOf } from './counts.ts';

/** Prints one line for each package, when its last test file has ended. */
export default class PackageReporter implements Reporter {
  readonly #packages = new Map<string, { files: number; readonly ended: TestModule[] }>();

  onTestRunStart(files: readonly TestSpecification[]): void {
    for (const name of files.map(({ moduleId }) => packageOf(moduleId)))
      this.#packages.set(name, { files: (this.#packages.get(name)?.files ?? 0) + 1, ended: [] });
  }

  onTestModuleEnd(testModule: TestModule): void {
    const name = packageOf(testModule.moduleId);
    const own = this.#packages.get(name);
    if (own === undefined || own.ended.push(testModule) < own.files) return;
    const counts = countResults(own.ended);
    process.stdout.write(`${counts.failed === 0 ? 'ok    ' : 'FAILED'}  ${name}: ${countLine(counts)}\n`);
  }
}
