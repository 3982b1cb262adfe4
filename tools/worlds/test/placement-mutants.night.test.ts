import { expect, test } from 'vitest';
import { buildPlacement } from '../src/placement/build.ts';
import { type PlacementMutant, placementMutants } from '../src/placement/mutants.ts';

const seedsMax = 60;

const fixed = await buildPlacement();

async function findSeed(mutant: PlacementMutant): Promise<number | null> {
  const planted = await buildPlacement(mutant);
  for (let seed = 1; seed <= seedsMax; seed++) {
    const plan = { ...fixed.drawPlan(seed), ...mutant.plan };
    const { broke } = (await planted.runPlacement(seed, false, plan)).world;
    if (broke === null || !mutant.breaks.includes(broke.invariant)) continue;
    if ((await fixed.runPlacement(seed, false, plan)).world.broke === null) return seed;
  }
  return null;
}

test.each(Object.entries(placementMutants))(
  'the placement world finds %s, in a seed that passes without it',
  async (_name, mutant) => {
    expect(await findSeed(mutant)).not.toBeNull();
  },
  900_000,
);
