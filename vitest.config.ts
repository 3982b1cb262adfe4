import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { defineConfig } from 'vitest/config';
import { LongestFirst } from './tools/check/src/longest-first.ts';

// Tests read the TypeScript sources of every package: nothing has to be built first.
const resolve = { conditions: ['@cluster/source'] };
// They only end a test that hangs. A busy machine can be several times slower than an idle one.
const timeouts = { testTimeout: 240_000, hookTimeout: 240_000 };

/** Relative to the directory in which vitest runs: the repository, or one package. */
const files = (suffix: string): string[] => [`test/**/*${suffix}`, `{packages,tools}/*/test/**/*${suffix}`];

/** The suffix of a test file selects its project: see docs/guides/developing.md. */
const isolated = ['node', 'system', 'night'];

export default defineConfig(({ mode }) => ({
  resolve,
  ssr: { resolve },
  // Each mutant changes a module: no run may see the modules of the one before.
  test:
    mode === 'mutation'
      ? { ...timeouts, include: files('.test.ts') }
      : {
          ...timeouts,
          reporters: ['default', join(import.meta.dirname, 'tools/check/src/count-reporter.ts')],
          // Tests with processes and sockets often wait: on two cores three files at a time keep both busy.
          maxWorkers: Math.max(3, availableParallelism() - 1),
          experimental: { fsModuleCache: true },
          sequence: { sequencer: LongestFirst },
          projects: [
            {
              extends: true,
              // Importing the packages takes longer than most test files: these share a process, one after the other.
              test: {
                name: 'unit',
                include: files('.test.ts'),
                exclude: isolated.flatMap((name) => files(`.${name}.test.ts`)),
                isolate: false,
              },
            },
            ...isolated.map((name) => ({
              extends: true as const,
              test: { name, include: files(`.${name}.test.ts`) },
            })),
          ],
        },
}));
