import { expect, test } from 'vitest';
import { buildArchive } from '../src/archive/build.ts';
import { archiveMutants } from '../src/archive/mutants.ts';
import { planOf } from '../src/archive/plan.ts';

const program = await buildArchive();

test('every point restores after a paused uploader, clock steps, a flaky store and a restore', async () => {
  const rounds = [
    // Enough history for the retention to delete some.
    { action: 'work', store: 'healthy', hasNemesis: false },
    { action: 'pauseUploader', store: 'flaky', hasNemesis: false },
    { action: 'restoreCluster', store: 'healthy', hasNemesis: false },
  ] as const;
  const plan = { ...program.drawPlan(1), ...planOf('work', { clockStepMs: 700, paceMs: 250, rounds }) };
  const { world } = await program.run(1, false, plan);
  expect(world.broke).toBeNull();
  const counters = ['pauseUploader', 'cluster restore', 'transfer', 'point.withLock', 'point.expired'];
  expect(counters.filter((name) => world.counters.get(name) === 0)).toEqual([]);
});

// The night run plants the other bugs.
test('the world finds a cut that tears a transaction', async () => {
  const mutant = archiveMutants.cutNotAdvanced;
  const { drawPlan, run } = await buildArchive(mutant);
  let broken: string | undefined;
  for (let seed = 1; seed <= 10 && broken === undefined; seed++)
    broken = (await run(seed, false, { ...drawPlan(seed), ...mutant.plan })).world.broke?.invariant;
  expect(mutant.breaks).toContain(broken);
});
