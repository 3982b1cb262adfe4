/** Vitest begins with the largest files. Some small files take long: at the end, they would run alone. */
import { BaseSequencer, type TestSpecification } from 'vitest/node';

/** Many seeds, and whole clusters of processes. The demo has a fixed request rate, so it runs later, beside lighter tests. */
const long = /-seeds\.system|tools\/(nemesis|bench)\/test\/.*\.system|guides\.system|lab\/test\/page/;
const takesLong = ({ moduleId }: TestSpecification): boolean => long.test(moduleId);

export class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files);
    return [...sorted.filter(takesLong), ...sorted.filter((file) => !takesLong(file))];
  }
}
