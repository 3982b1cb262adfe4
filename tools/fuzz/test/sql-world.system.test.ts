import { World } from '@cluster/sim';
import { expect, it } from 'vitest';
import { sqlWorld } from '../src/sql-world.ts';

it('interactive transactions are atomic and replicas stay identical while programs and nodes crash', async () => {
  const world = new World({ seed: 1 });
  await sqlWorld().run(world);
  expect(world.broke).toBeNull();
  const { transactionsCommitted, scriptsCommitted, programsDied, crashes } = world.counters.snapshot();
  for (const count of [transactionsCommitted, scriptsCommitted, programsDied, crashes])
    expect(count).toBeGreaterThan(0);
});

it.each([
  ['statementOutside', /a transfer is half done/, 1],
  ['entriesSkipped', /n1 has lost|saw \d+ of \d+/, 5],
] as const)('the injected bug %s is found', async (bug, problem, seed) => {
  const world = new World({ seed });
  await Promise.resolve(sqlWorld(bug).run(world)).catch(() => undefined);
  expect(world.broke?.says).toMatch(problem);
});
