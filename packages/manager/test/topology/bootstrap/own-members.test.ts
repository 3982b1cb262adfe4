import { expect, it } from 'vitest';
import { ownMembers } from '../../../src/topology/bootstrap/own-members.ts';
import { tagNames } from '../../../src/network/membership/node-info.ts';

/** The members that `a` announces, given the claim tags of all. */
function announced(claims: Record<string, string | undefined>): string {
  const members = Object.entries(claims).map(([id, claim]) => ({
    id,
    tags: claim === undefined ? {} : { [tagNames.log]: claim },
  }));
  return ownMembers('a', members)
    .map(({ id }) => id)
    .join();
}

it.each([
  [
    'voters, spares, gateways and older releases',
    { a: 'd1', b: 'm1', c: 'w', d: 'n', e: undefined },
    'a,b,c,d,e',
  ],
  ['no voter of another cluster', { a: 'd1', b: 'd1', c: 'd2', d: 'f2' }, 'a,b'],
  ['no node whose log has no ID yet', { a: 'd1', b: 'd', c: 'o', d: 'e' }, 'a'],
  ['all nodes while the cluster forms', { a: 'd', b: 'd', c: 'o' }, 'a,b,c'],
  ['all nodes when it is fenced', { a: 'f2', b: 'd1', c: 'f2' }, 'a,b,c'],
  ['the working cluster as a gateway', { a: 'n', b: 'd1', c: 'f2' }, 'a,b'],
  ['both of two working clusters as a gateway', { a: 'n', b: 'd1', c: 'd2', d: 'n' }, 'a,b,c,d'],
])('a node announces %s', (_what, claims, expected) => {
  expect(announced(claims)).toBe(expected);
});
