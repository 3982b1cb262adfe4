import { expect, test } from 'vitest';
import { buildEngine } from '../src/engine/build.ts';
import { engineMutants } from '../src/engine/mutants.ts';
import { findSeed } from './find-seed.ts';

const fixed = await buildEngine();

test.each(Object.entries(engineMutants))(
  'the engine world finds %s, in a seed that passes without it',
  async (_name, mutant) => {
    expect(await findSeed(mutant, await buildEngine(mutant), fixed)).not.toBeNull();
  },
  300_000,
);
