/** The order of the test files. Vitest runs one project after the other, and begins with the largest files. */
import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { packageOf } from './counts.ts';

/** Many seeds, and whole clusters of processes. */
const long = /(-seeds|ageing|guides)\.system|tools\/(nemesis|bench)\/test\/.*\.system|lab\/test\/page/;
/** The demo has a fixed request rate, so it runs last, beside the lightest tests. */
const last = /demo\.system/;
const rankOf = ({ moduleId }: TestSpecification): number =>
  long.test(moduleId) ? 0 : last.test(moduleId) ? 2 : 1;

export class Sequencer extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files);
    // Unit tests run package by package, so that `pnpm test` can print its lines as it goes.
    const units = sorted
      .filter(({ project }) => project.name === 'unit')
      .toSorted((a, b) => packageOf(a.moduleId).localeCompare(packageOf(b.moduleId)));
    const others = sorted.filter(({ project }) => project.name !== 'unit');
    // At the end, a small file that takes long would run alone.
    return [...others.toSorted((a, b) => rankOf(a) - rankOf(b)), ...units];
  }
}
