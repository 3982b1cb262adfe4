import { expect, test } from 'vitest';
import type { SeedOptions, SeedResult } from '../src/world-kind.ts';
import { bundledWorlds } from './bundled-worlds.ts';
import { hunt } from './hunt.ts';

const { joinWorldWith } = await bundledWorlds();

const run = (seed: number, options: SeedOptions): SeedResult =>
  joinWorldWith(null, 'oneSeed').run(seed, { ...options, nodes: 100 });

test.each(Array.from({ length: 10 }, (_, i) => 10 * i + 1))(
  'a hundred members that join concurrently converge within 10 s, in ten seeds from %i',
  (first) => {
    expect(hunt({ run }, { first, last: first + 9 })).toBeNull();
  },
);
