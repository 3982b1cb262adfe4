import { describe, expect, test } from 'vitest';
import { bundledWorlds } from './bundled-worlds.ts';
import { hunt } from './hunt.ts';

const {
  epochIgnored,
  fencesForgotten,
  leaseByLocalClock,
  leaseGrantedTwice,
  leaseTrustedTooLong,
  leaseWithoutMargin,
  quorumWorldWith,
  rosterFromView,
} = await bundledWorlds();

const split = 'two sides never both hold quorum';
const notGone = 'who was taken over from does not hold quorum';

describe('planted bugs in quorum are found', () => {
  test.each([
    { mutant: rosterFromView, first: 1, last: 5, invariant: split },
    { mutant: fencesForgotten, first: 41, last: 60, invariant: notGone },
    { mutant: epochIgnored, first: 56, last: 75, invariant: split },
    { mutant: leaseWithoutMargin, first: 1, last: 5, invariant: notGone },
    { mutant: leaseGrantedTwice, first: 1, last: 10, invariant: notGone },
    { mutant: leaseTrustedTooLong, first: 1, last: 5, invariant: notGone },
    // If the coordinator is a node, a node that is partitioned from it exposes the bug sooner.
    { mutant: leaseTrustedTooLong, first: 6, last: 10, invariant: split },
    { mutant: leaseByLocalClock, first: 1, last: 10, invariant: 'replicas at one revision are equal' },
  ])('$mutant.name: $invariant', ({ mutant, first, last, invariant }) => {
    expect(hunt(quorumWorldWith(mutant), { first, last, invariant })?.invariant).toBe(invariant);
  });
});
