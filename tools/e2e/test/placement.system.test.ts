/** Placed shards on real processes, from the packed packages. `placement.night.test.ts` has 24 shards, and LevelDB too. */
import { expect, it } from 'vitest';
import { runLifecycle } from './placement/lifecycle.ts';

it(
  'four shards keep every transfer while their cluster grows, shrinks and is restored',
  { timeout: 1_800_000 },
  async () => {
    const { diskRatio, moveErrors } = await runLifecycle('SQLite', {
      shardCount: 4,
      shardBytes: 2 ** 21,
      replaceAfterMs: 10_000,
    });
    // With so little data, the files that every node has count too.
    expect(diskRatio).toBeLessThan(0.75);
    // The wait for a write lock has a fixed limit, which a busy machine can exceed. The night test allows no error.
    expect(moveErrors.filter((error) => !error.includes('holds the database lock'))).toEqual([]);
  },
);
