import { expect, test } from 'vitest';
import { buildEngine } from '../src/engine/build.ts';
import { engineMutants, planOf } from '../src/engine/mutants.ts';

test('a write with a key is applied once across a restart, a wiped host and a move', async () => {
  const { drawPlan, run } = await buildEngine();
  const rounds = (['restartAll', 'wipeHost', 'drain'] as const).map((action) => ({
    action,
    hasNemesis: false,
  }));
  const { world } = await run(1, false, { ...drawPlan(1), ...planOf('work'), replicas: 3, rounds });
  expect(world.broke).toBeNull();
  const counters = [
    'write.retried',
    'UNLUCKY',
    'MANAGER_IDEMPOTENCY_KEY_REUSED',
    'MANAGER_IDEMPOTENCY_RESULT_EVICTED',
  ];
  expect(counters.filter((name) => world.counters.get(name) === 0)).toEqual([]);
});

// The night run plants the other bugs.
test('the world finds a batch that applies a key twice', async () => {
  const mutant = engineMutants.batchNotSplit;
  const { drawPlan, run } = await buildEngine(mutant);
  let broken: string | undefined;
  for (let seed = 1; seed <= 10 && broken === undefined; seed++)
    broken = (await run(seed, false, { ...drawPlan(seed), ...mutant.plan })).world.broke?.invariant;
  expect(mutant.breaks).toContain(broken);
});
