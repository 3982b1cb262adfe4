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
  ['statementOutside', /a transfer is half done/],
  ['entriesSkipped', /n1 has lost|saw \d+ of \d+/],
] as const)('the injected bug %s is found', { tags: 'night' }, async (bug, problem) => {
  // Any new message between the nodes changes the schedule of a seed, and with it how the bug shows.
  let said = '';
  for (let seed = 1; seed <= 10 && !problem.test(said); seed++) {
    const world = new World({ seed });
    await Promise.resolve(sqlWorld(bug).run(world)).catch(() => undefined);
    said = world.broke?.says ?? '';
  }
  expect(said).toMatch(problem);
});
