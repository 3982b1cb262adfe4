/** The lifecycle of `placement.system.test.ts` with 24 shards of 8 MiB. It needs about 4 GB of memory. */
import { expect, it } from 'vitest';
import { runLifecycle } from './placement/lifecycle.ts';

it.each(['SQLite', 'LevelDB'] as const)(
  '24 shards in %s keep every transfer, and each of six disks holds about half',
  { timeout: 3_600_000 },
  async (engine) => {
    const { diskRatio, moveErrors } = await runLifecycle(engine, {
      shardCount: 24,
      shardBytes: 2 ** 23,
      replaceAfterMs: 30_000,
    });
    expect(diskRatio).toBeLessThanOrEqual(0.6);
    expect(moveErrors).toEqual([]);
  },
);
