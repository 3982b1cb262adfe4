/** The effect of one member's asymmetric partition on the other members (Rapid, ATC 2018, section 7). */
import type { SwimConfigInput } from '@cluster/swim';
import { expect, test } from 'vitest';
import { Pool } from './pool.ts';

/** Deaths of healthy members reported by healthy members, while one member's packets are all lost for 20 s. */
function deathsByOneUnheard(config: Partial<SwimConfigInput>): number {
  const pool = new Pool(10, 4, config);
  const { world, names } = pool;
  world.runFor(5000);
  const [unheard = '', ...healthy] = names;
  for (const name of healthy) world.cut(unheard, name);
  world.runFor(20_000);
  for (const name of healthy) world.healLink(unheard, name);
  world.runFor(20_000);
  expect(pool.converged()).toBe(true);
  return pool.seen.filter(
    ({ on, type, member }) => type === 'Dead' && on !== unheard && member.name !== unheard,
  ).length;
}

test('a member that can receive but not send does not get healthy members declared dead', () => {
  expect(deathsByOneUnheard({})).toBe(0);
  // It does happen if every dead claim is accepted.
  expect(deathsByOneUnheard({ deathNeedsSuspicion: false })).toBeGreaterThan(0);
});
