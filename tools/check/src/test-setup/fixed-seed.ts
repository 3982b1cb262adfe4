/**
 * Seeded tests get the same inputs in every run, so that a result does not depend on luck. `TEST_SEED_SHIFT` gives them other inputs.
 *
 * All seeded randomness comes from fast-check or from `Prng.fromSeed()`, so the shift is applied to these two, and no package knows of it.
 * A file or a test with the tag `fixed-seeds` is exempt.
 */
import { readFileSync, writeSync } from 'node:fs';
import type { Prng } from '@cluster/core';
import { configureGlobal } from 'fast-check';
import { beforeEach, expect } from 'vitest';
import { fixedSeedsTag, parseSeedShift, repeatLines, seedShiftVariable } from './seed-shift.ts';

/** Outlives this module, which is evaluated again for each test file of a process. */
const shared = globalThis as {
  clusterSeedShift?: number;
  /** `bundle()` of `@cluster/programs` also passes it the copy of `Prng` in each bundle that this process loads. */
  clusterShiftSeedsOf?: (generator: typeof Prng) => void;
};

function useShift(by: number): void {
  shared.clusterSeedShift = by;
  configureGlobal({ seed: 1 + by });
}

const shift = parseSeedShift(process.env[seedShiftVariable]);
if (shift === 0) configureGlobal({ seed: 1 });
else {
  const patched = new WeakSet<typeof Prng>();
  shared.clusterShiftSeedsOf ??= (generator) => {
    if (patched.has(generator)) return;
    patched.add(generator);
    const fromSeed = generator.fromSeed.bind(generator);
    generator.fromSeed = (seed, label) =>
      fromSeed(Number.isInteger(seed) ? seed + (shared.clusterSeedShift ?? 0) : seed, label);
  };
  shared.clusterShiftSeedsOf((await import('@cluster/core')).Prng);

  // A file can draw numbers while it loads, before vitest offers its tags to a hook.
  const { testPath = '' } = expect.getState();
  const tagLine = new RegExp(String.raw`^\s*(?://|/?\*+)\s*@module-tag ${fixedSeedsTag}\b`, 'm');
  const fileShift = tagLine.test(readFileSync(testPath, 'utf8')) ? 0 : shift;
  useShift(fileShift);

  beforeEach(({ task, onTestFailed, onTestFinished }) => {
    if (task.tags?.includes(fixedSeedsTag) === true) {
      useShift(0);
      onTestFinished(() => useShift(fileShift));
    }
    if (task.fails === true) return;
    // Written immediately: `pnpm night` may stop the file before vitest reports its failures.
    onTestFailed(() => {
      writeSync(2, repeatLines(shift, task.file.name, task.name, task.result?.errors?.[0]?.message ?? ''));
    });
  });
}
