/** The order of the test files. Vitest runs one project after the other, and begins with the largest files. */
import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { packageOf } from './counts.ts';

/** Many seeds, and whole clusters of processes. The demo has a fixed request rate, so it runs later, beside lighter tests. */
const long = /-seeds\.system|tools\/(nemesis|bench)\/test\/.*\.system|guides\.system|lab\/test\/page/;
const takesLong = ({ moduleId }: TestSpecification): boolean => long.test(moduleId);

export class Sequencer extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files);
    // Unit tests run package by package, so that `pnpm test` can print its lines as it goes.
    const units = sorted
      .filter(({ project }) => project.name === 'unit')
      .toSorted((a, b) => packageOf(a.moduleId).localeCompare(packageOf(b.moduleId)));
    const others = sorted.filter(({ project }) => project.name !== 'unit');
    // At the end, a small file that takes long would run alone.
    return [...others.filter(takesLong), ...others.filter((file) => !takesLong(file)), ...units];
  }
}
