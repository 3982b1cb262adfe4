import { expect, test } from 'vitest';
import { runAgeing } from '../src/ageing/ageing.ts';

const timeout = 1_800_000;

test('nothing grows in a year of uptime', { timeout }, async () => {
  expect((await runAgeing({ rounds: 15 })).grown).toEqual({});
});

test(
  'finds ended node leases that are never removed, and a private table of departed peers',
  { timeout },
  async () => {
    const patches = [
      { file: 'store/ended-leases.ts', find: 'old.length < removedMin', replace: 'true' },
      { file: 'queries/reads/heartbeats.ts', find: 'this.#nextMs.delete(id)', replace: 'continue' },
    ];
    const { grown } = await runAgeing({ rounds: 4, patches });
    expect(Object.keys(grown)).toEqual(expect.arrayContaining(['control store life/', 'Heartbeats.#nextMs']));
  },
);
