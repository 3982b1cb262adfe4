import { describe, expect, test } from 'vitest';
import { bundledWorlds } from './bundled-worlds.ts';
import { hunt } from './hunt.ts';
import { describeSeeds } from './seeds.ts';

const {
  answerToTheWrongGroup,
  flushAcknowledgedToAll,
  groupsWorldWith,
  liveNodeRenews,
  plainPeerIgnored,
  staleBeyondItsBound,
} = await bundledWorlds();

await describeSeeds('raft-groups', 1, 25);

test("the deadline for writes starts after a leader's fsync of five seconds", () => {
  expect(hunt(groupsWorldWith(), { first: 822024782, last: 822024782 })).toBeNull();
});

describe('planted bugs in what Raft groups share are found', () => {
  test('a flush that is acknowledged to a group whose frame was not in it', () => {
    expect(hunt(groupsWorldWith(flushAcknowledgedToAll), { first: 25, last: 85 })?.invariant).toBe(
      'what is durable survives a restart',
    );
  });

  test('a response that is delivered to the wrong group', () => {
    expect(hunt(groupsWorldWith(answerToTheWrongGroup), { first: 50, last: 60 })?.invariant).toBe(
      'committed is durable',
    );
  });

  test('a live node that counts as a live leader', () => {
    expect(hunt(groupsWorldWith(liveNodeRenews), { last: 5 })?.invariant).toBe(
      'a stuck leader on a live node is replaced',
    );
  });

  test('keepalives in place of heartbeats for a node without keepalives', () => {
    expect(hunt(groupsWorldWith(plainPeerIgnored), { last: 20 })?.invariant).toBe(
      'a node without keepalives notices a silent leader after a write',
    );
  });

  test('a stale read that exceeds its staleness bound', () => {
    expect(hunt(groupsWorldWith(staleBeyondItsBound), { last: 5 })?.invariant).toBe(
      'a stale read is within its bound',
    );
  });
});
