import { expect, test } from 'vitest';
import { bundledWorlds } from './bundled-worlds.ts';
import { hunt } from './hunt.ts';
import { describeSeeds } from './seeds.ts';

const { failoverInvariants, failoverMutants, failoverWorldWith } = await bundledWorlds();

await describeSeeds('balancer-failover', 1, 150);

// One local endpoint is left in service, and panic mode does not hold: no endpoint is marked, or a remote error rate is out of date.
test.each([447663468, 447689883])('locality-aware spreads errors everywhere in seed %i', (seed) => {
  expect(hunt(failoverWorldWith({}), { first: seed, last: seed })).toBeNull();
});

// The last outlier is restored between a new session's first attempt and its retry.
test("a retry's endpoint is not taken for the home of a session", () => {
  expect(hunt(failoverWorldWith({}), { first: 822025402, last: 822025402 })).toBeNull();
});

test.each([
  ['deadLookIdle', 'pick'],
  ['retriesUnnoticed', 'retry'],
  ['probesWithoutBackoff', 'probes'],
  ['placementIgnored', 'allowed'],
  ['strictSessionsMove', 'strict'],
  ['oneErrorMovesSessions', 'sticky'],
  ['panicPilesUp', 'spread'],
  ['failingNeverProbed', 'recovers'],
] as const)('the planted bug %s is found', (bug, rule) => {
  const invariant = failoverInvariants[rule];
  // Before seed 25, the cap is not reached.
  const found = hunt(failoverWorldWith(failoverMutants[bug]), { first: 25, last: 150, invariant });
  expect(found?.invariant).toBe(invariant);
});
