import { expect, it } from 'vitest';
import { Usage } from '../src/usage.ts';

it('a client has a quota of sessions and bytes, and nodes may use the rest', () => {
  const usage = new Usage({ ownMax: 10, bytesMax: 1000 });
  const [greedy, node] = [{ opener: 'client/greedy' }, { opener: '' }];
  for (; usage.hasRoomForSession(greedy.opener); usage.grown(greedy, 100)) usage.served(greedy, 1);
  expect([usage.own, usage.bytes]).toEqual([5, 500]);
  expect(usage.hasRoomForSession('client/other')).toBe(true);
  for (; usage.hasRoomForSession(node.opener); usage.grown(node, 100)) usage.served(node, 1);
  expect([usage.own, usage.bytes]).toEqual([10, 1000]);
  usage.served(greedy, -1);
  usage.grown(greedy, -100);
  expect(usage.hasRoomFor('client/other', 100)).toBe(true);
  expect(usage.hasRoomFor(greedy.opener, 100)).toBe(false);
});
