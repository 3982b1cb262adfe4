import { expect, test } from 'vitest';
import { bundledWorlds } from './bundled-worlds.ts';
import { hunt } from './hunt.ts';
import { describeSeeds } from './seeds.ts';

const { restoreInvariants, restoreMutants, restoreWorldWith } = await bundledWorlds();

await describeSeeds('raft-restore', 1, 50);

test('a jump to a target that is not committed is found', () => {
  const invariant = restoreInvariants.oneTarget;
  expect(hunt(restoreWorldWith(restoreMutants.jumpBeforeCommit), { last: 50, invariant })?.invariant).toBe(
    invariant,
  );
});
