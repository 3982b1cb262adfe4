import { World } from '@cluster/sim';
import { InteractiveTransactions } from '@cluster/sql/internal';
import { afterEach, expect, it, vi } from 'vitest';
import concurrentSqlWorld, { serialInvariant } from '../src/concurrent/world.ts';

afterEach(() => void vi.restoreAllMocks());

it('the history of concurrent clients is serializable while leaders fail', async () => {
  const world = new World({ seed: 3 });
  await concurrentSqlWorld.run(world);
  expect(world.broke).toBeNull();
  const { serializable, commits, rollbacks, constraintErrors, failovers } = world.counters.snapshot();
  for (const count of [serializable, commits, rollbacks, constraintErrors, failovers])
    expect(count).toBeGreaterThan(0);
});

it(
  'finds the injected bug: rollbacks and constraint errors do not wait for the writes that they saw',
  { tags: 'night', timeout: 900_000 },
  async () => {
    const { prototype } = InteractiveTransactions;
    const begin = Reflect.get(prototype, 'begin');
    vi.spyOn(prototype, 'begin').mockImplementation(function (this: InteractiveTransactions, execution) {
      const transaction = begin.call(this, execution);
      const start = transaction.startStatement.bind(transaction);
      return Object.assign(transaction, { startStatement: () => (start(), () => undefined) });
    });
    let problem: string | undefined;
    for (let seed = 1; seed <= 20 && problem === undefined; seed++) {
      const world = new World({ seed });
      await Promise.resolve(concurrentSqlWorld.run(world)).catch(() => undefined);
      problem = world.broke?.invariant;
    }
    expect(problem).toBe(serialInvariant);
  },
);
