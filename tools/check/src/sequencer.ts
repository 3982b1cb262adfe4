/** The order of the test files. Vitest runs one project after the other, and begins with the largest files. */
import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { packageOf } from './counts.ts';

/** Many seeds, and whole clusters of processes. */
const long = /(-seeds|guides)\.system|tools\/(nemesis|bench)\/test\/.*\.system|lab\/test\/page/;
/** It packs the release, for which the other tests of installed packages would wait idly. */
const first = /package-checks\.system/;
/** The demo has a fixed request rate, so it runs last, beside the lightest tests. */
const last = /demo\.system/;
const rankOf = ({ moduleId }: TestSpecification): number =>
  first.test(moduleId) ? -1 : long.test(moduleId) ? 0 : last.test(moduleId) ? 2 : 1;

export class Sequencer extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files);
    // Unit tests run package by package, so that `pnpm test` can print its lines as it goes.
    const units = sorted
      .filter(({ project }) => project.name === 'unit')
      .toSorted((a, b) => packageOf(a.moduleId).localeCompare(packageOf(b.moduleId)));
    const others = sorted.filter(({ project }) => project.name !== 'unit');
    // At the end, a small file that takes long would run alone.
    // A worker's process is reused only within a project.
    others.sort((a, b) => a.project.name.localeCompare(b.project.name) || rankOf(a) - rankOf(b));
    return [...others, ...units];
  }
}
