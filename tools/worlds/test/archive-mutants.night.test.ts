import { expect, test } from 'vitest';
import { buildArchive } from '../src/archive/build.ts';
import { archiveMutants } from '../src/archive/mutants.ts';
import { findSeed } from './find-seed.ts';

const fixed = await buildArchive();

test.each(Object.entries(archiveMutants))(
  'the archive world finds %s, in a seed that passes without it',
  async (_name, mutant) => {
    expect(await findSeed(mutant, await buildArchive(mutant), fixed)).not.toBeNull();
  },
  300_000,
);
