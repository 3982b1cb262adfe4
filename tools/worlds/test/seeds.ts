import { join } from 'node:path';
import { describe, expect, test, type TestOptions } from 'vitest';
import { addCounts } from '../src/world-kind.ts';
import { bundledWorlds } from './bundled-worlds.ts';

const chunk = 25;
const failures = join(import.meta.dirname, '../../../.cluster/failures');

/**
 * A range of seeds of a world as tests; a failing seed's message names its trace.
 * @param rest the options of all tests after the first.
 */
export async function describeSeeds(
  name: string,
  first: number,
  last: number,
  rest: TestOptions = {},
): Promise<void> {
  const { runSeeds, worldKinds } = await bundledWorlds();
  const kind = worldKinds.find((one) => one.name === name);
  if (kind === undefined) throw new RangeError(`there is no world ${name}`);
  describe(`${name}, seeds ${first} to ${last}`, () => {
    const coverage: Record<string, number> = {};
    const ranges = Array.from({ length: Math.ceil((last - first + 1) / chunk) }, (_, i) => ({
      first: first + i * chunk,
      last: Math.min(last, first + (i + 1) * chunk - 1),
    }));
    for (const [i, range] of ranges.entries())
      test(
        `every check holds after every step of ${range.first} to ${range.last}`,
        { timeout: 180_000, ...(i > 0 && rest) },
        () => {
          const report = runSeeds(kind, range, { failures });
          addCounts(coverage, report.coverage);
          expect(report.violations.map(({ message, trace }) => `${message} (${trace})`)).toEqual([]);
          expect(report.seeds).toBe(range.last - range.first + 1);
        },
      );

    test('every coverage goal was reached', rest, () => {
      expect(kind.mustHappen.filter((counter) => (coverage[counter] ?? 0) === 0)).toEqual([]);
    });
  });
}
