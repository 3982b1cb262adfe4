import { Prng } from '@cluster/core';
import { expect, it, vi } from 'vitest';
import { drawId, incrementObject } from '../../../src/recovery/archive/names.ts';
import { MemoryArchiveStore } from '../../../src/recovery/archive/store.ts';
import { readTimeline } from '../../../src/recovery/archive/timeline.ts';

it('indexes a long timeline in slices, whatever the order of the listing', async () => {
  const [store, prng] = [new MemoryArchiveStore(), Prng.fromSeed(1)];
  const ids = Array.from({ length: 12_000 }, (_, at) => drawId(at + 1, prng));
  for (const [at, id] of [...ids.entries()].toReversed()) {
    const name = {
      id,
      timeMs: at,
      progress: at,
      previous: ids[at - 1] ?? null,
      base: null,
      isOneCut: true,
      isAfterGap: false,
      parts: 0,
    };
    store.objects.set(incrementObject('log', name), new Uint8Array(0));
  }
  const pause = vi.fn<() => Promise<void>>().mockResolvedValue();
  const timeline = await readTimeline({ store, timeline: 'log', pause });
  expect(timeline.chain.map(({ id }) => id)).toEqual(ids);
  expect(pause.mock.calls.length).toBeGreaterThanOrEqual(12);
});
