import { expect, test } from 'vitest';
import { buildPlacement } from '../src/placement/build.ts';
import { placementMutants } from '../src/placement/mutants.ts';
import { findSeed } from './find-seed.ts';

const fixed = await buildPlacement();

test.each(Object.entries(placementMutants))(
  'the placement world finds %s, in a seed that passes without it',
  async (_name, mutant) => {
    expect(await findSeed(mutant, await buildPlacement(mutant), fixed)).not.toBeNull();
  },
  900_000,
);
