import { expect, it } from 'vitest';
import { nextChange, type Server } from '../../../src/topology/voters/plan.ts';

/** `a:voter:down:north:r1`, with defaults from the right. The leader is `a`. */
const serversOf = (text: string): readonly Server[] =>
  text.split(' ').map((one) => {
    const [id = '', role = 'voter', health = 'stable', datacenter = '', rack = ''] = one.split(':');
    return { id, role, health, datacenter, rack, isManaged: !id.startsWith('old') } as Server;
  });

it.each([
  ['a b c d:spare', 3, null],
  ['a b:spare', 3, null],
  ['a b:spare', 2, 'promote b grow'],
  ['a b:spare c:spare', 3, 'promote b grow'],
  ['a b c d:spare', 5, null],
  ['a b:staged c:spare', 3, null],
  ['a b:staged:failed c:spare', 3, 'remove b failed'],
  ['a b c:voter:down d:spare', 3, null],
  ['a b c:voter:failed', 3, null],
  ['a b c:voter:failed d:spare:down old:spare', 3, null],
  ['a b c:voter:failed d:spare:up', 3, 'promote d replace'],
  ['a b c:voter:failed d', 3, 'remove c failed'],
  ['a b c:voter:down d', 3, null],
  ['a b c:voter:up d', 3, 'remove c surplus'],
  ['a old1 old2 old3', 3, null],
  ['a:voter:stable:x b:voter:stable:y c:voter:failed:z d:spare:up:x e:spare:up:z', 3, 'promote e replace'],
  ['a:voter:stable:x b:voter:stable:x c:voter:stable:y d:spare:up:z', 3, null],
  ['a:voter:stable:x b:voter:stable:x c:voter:stable:y d:spare:stable:y', 3, null],
  ['a:voter:stable:x b:voter:stable:x c:voter:stable:y d:spare:stable:z', 3, 'promote d spread'],
  ['a:voter:stable:x b:voter:stable:y c:voter:stable:x d:voter:stable:z', 3, 'remove c surplus'],
  ['a:voter:stable:x:1 b:voter:stable:x:1 c:voter:stable:x:2 d:spare:stable:x:3', 3, 'promote d spread'],
])('%s, expecting %i: %s', (servers, expected, result) => {
  const change = nextChange(serversOf(servers), expected, 'a');
  expect(change && `${change.action} ${change.nodeId} ${change.reason}`).toBe(result);
});
