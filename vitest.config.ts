import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { defineConfig } from 'vitest/config';
import { Sequencer } from './tools/check/src/sequencer.ts';

// Tests read the TypeScript sources of every package: nothing has to be built first.
const resolve = { conditions: ['@cluster/source'] };
// They only end a test that hangs. A busy machine can be several times slower than an idle one.
const timeouts = { testTimeout: 240_000, hookTimeout: 240_000 };

/** Relative to the directory in which vitest runs: the repository, or one package. */
const files = (suffix: string): string[] => [`test/**/*${suffix}`, `{packages,tools}/*/test/**/*${suffix}`];

const tool = (path: string): string => join(import.meta.dirname, 'tools/check/src', path);

const setup = [tool('test-setup/cpu-time.ts'), tool('test-setup/fixed-seed.ts')];

/** Importing the packages takes longer than most test files, so these share their processes, one file after the other. */
const shared = {
  isolate: false,
  setupFiles: [...setup, tool('test-setup/restore-process.ts')],
  // Simulations allocate much short-lived garbage, and the other workers keep the other cores busy. These flags save a quarter of the CPU time.
  execArgv: ['--min-semi-space-size=32', '--max-semi-space-size=64', '--single-threaded-gc'],
};
const poll = { timeout: timeouts.testTimeout / 2 };
const fast = { ...shared, expect: { poll: { ...poll, interval: 10 } } };

/** The suffix of a test file selects its project: see docs/guides/developing.md. */
const projects = [
  {
    ...fast,
    name: 'unit',
    include: files('.test.ts'),
    exclude: ['node', 'system', 'night'].flatMap((name) => files(`.${name}.test.ts`)),
  },
  {
    ...fast,
    name: 'node',
    include: files('.node.test.ts'),
    setupFiles: [...shared.setupFiles, tool('test-setup/event-loop-clock.ts')],
  },
  {
    ...shared,
    name: 'system',
    include: files('.system.test.ts'),
    exclude: files('.isolated.system.test.ts'),
  },
  {
    name: 'isolated',
    include: files('.isolated.system.test.ts'),
    setupFiles: setup,
  },
  { name: 'night', include: files('.night.test.ts'), setupFiles: setup },
];

const tags = [
  { name: 'fixed-seeds', description: 'TEST_SEED_SHIFT does not apply.' },
  { name: 'night', description: 'Too slow for CI: the release suite and `pnpm night` run it.' },
];

/**
 * Node loads the bundles of the simulations by itself. Vitest would transform each one and keep it, and with one for each planted bug,
 * its heap would run out.
 */
const server = { deps: { external: [/\/cluster-(?:sim|worlds)-\w+\/[^/]+\.mjs$/] } };

export default defineConfig(({ mode }) => ({
  resolve,
  ssr: { resolve },
  // Each mutant changes a module: no run may see the modules of the one before.
  test:
    mode === 'mutation'
      ? {
          ...timeouts,
          tags,
          server,
          include: files('.test.ts'),
          exclude: files('.night.test.ts'),
          setupFiles: [tool('test-setup/fixed-seed.ts')],
        }
      : {
          ...timeouts,
          tags,
          server,
          expect: { poll },
          reporters: ['default', tool('count-reporter.ts')],
          // Tests with processes and sockets often wait: on two cores three files at a time keep both busy.
          maxWorkers: Math.max(3, availableParallelism() - 1),
          fsModuleCache: true,
          sequence: { sequencer: Sequencer },
          projects: projects.map((test) => ({ extends: true, test })),
        },
}));
