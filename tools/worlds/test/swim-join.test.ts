import { expect, test } from 'vitest';
import type { WorldKind } from '../src/index.ts';
import { bundledWorlds } from './bundled-worlds.ts';
import { hunt } from './hunt.ts';

const { joinInvariants, joinMutants, joinWorldWith } = await bundledWorlds();

const withNodes = (nodes: number, world: WorldKind): Pick<WorldKind, 'run'> => ({
  run: (seed, options) => world.run(seed, { ...options, nodes }),
});

test.each(['oneSeed', 'threeSeeds', 'scaleOut', 'staggered'] as const)(
  'forty members converge, and push/pull backs off: %s',
  (pattern) => {
    expect(hunt(withNodes(40, joinWorldWith(null, pattern)), { last: 1 })).toBeNull();
  },
);

test.each([
  { mutant: joinMutants.gossipOnly, invariant: joinInvariants.converges },
  { mutant: joinMutants.neverBacksOff, invariant: joinInvariants.quiesces },
])('the planted bug is found: $mutant.name', ({ mutant, invariant }) => {
  expect(hunt(withNodes(20, joinWorldWith(mutant, 'oneSeed')), { last: 50 })?.invariant).toBe(invariant);
});
