import { expect, it } from 'vitest';
import { type Epoch, epochsIn, epochsMax, withEpoch } from '../src/core/epochs.ts';
import type { Annotations } from '../src/core/storages.ts';
import { areStorable, decodeStorages, encodeStorages } from '../src/storages-codec.ts';

it('after an election in every hour of a year, a restored log stores only its last epochs', () => {
  const epochs = Array.from({ length: 365 * 24 }, (_, hour): Epoch => {
    const index = 2e15 + 1e7 * hour;
    return { index, term: hour + 1, id: 2 ** 52 - hour, commitIndex: index - 1, wallMs: 2e12 + 3.6e6 * hour };
  });
  const annotations = epochs.reduce<Annotations>(withEpoch, new Map([['other', 7]]));
  const bytes = encodeStorages({ log: 1, voters: ['a'], starts: new Map(), annotations });
  const stored = decodeStorages(bytes)?.annotations;
  expect(epochsIn(stored)).toEqual(epochs.slice(-epochsMax));
  expect([stored?.get('other'), areStorable(annotations)]).toEqual([7, true]);
  expect(bytes.length).toBeLessThan(3500);
});
