import type { WholeNodes } from '../src/cluster/bundled-kind.ts';
import type { Mutant } from '../src/cluster/mutants.ts';

const seedsMax = 60;

/** The first seed that finds a planted bug under its plan, and passes without the bug; null if there is none. */
export async function findSeed<Plan>(
  mutant: Mutant<Plan>,
  planted: WholeNodes<Plan>,
  fixed: WholeNodes<Plan>,
): Promise<number | null> {
  for (let seed = 1; seed <= seedsMax; seed++) {
    const plan = { ...fixed.drawPlan(seed), ...mutant.plan };
    const { broke } = (await planted.run(seed, false, plan)).world;
    if (broke === null || !mutant.breaks.includes(broke.invariant)) continue;
    if ((await fixed.run(seed, false, plan)).world.broke === null) return seed;
  }
  return null;
}
