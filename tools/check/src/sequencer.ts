/** The order of the test files: the most expensive first, because at the end one would run alone. */
import { relative } from 'node:path';
import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { packageOf } from './counts.ts';
import { TestCosts } from './test-costs.ts';
import { workspaceRoot } from './workspace.ts';

/** The demo has a fixed request rate, so it runs last, beside the lightest tests. */
const last = 'tools/demo/test/demo.system.test.ts';

export class Sequencer extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const root = workspaceRoot();
    const costs = new TestCosts(root);
    const costOf = ({ moduleId }: TestSpecification): number =>
      moduleId.endsWith(last) ? 0 : costs.of(relative(root, moduleId));
    // A worker's process is reused only within a project. Unit tests run package by package, so that `pnpm test` prints its lines as it goes.
    const groupOf = ({ project, moduleId }: TestSpecification): string =>
      project.name === 'unit' ? `unit ${packageOf(moduleId)}` : project.name;
    return (await super.sort(files)).toSorted(
      (a, b) => groupOf(a).localeCompare(groupOf(b)) || costOf(b) - costOf(a),
    );
  }
}
