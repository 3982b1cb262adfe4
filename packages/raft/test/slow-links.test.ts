/** What the core does with link measurements, and how the monitor derives them from a channel. */
import { ManualClock } from '@cluster/sim/testing';
import { describe, expect, it } from 'vitest';
import type { RaftMessage } from '../src/core/messages.ts';
import type { RaftInput } from '../src/internal.ts';
import { LinkMonitor } from '../src/link-monitor.ts';
import { Bench, defaults, log } from './support/bench.ts';

const heartbeat = { type: 'append', term: 1, prevIndex: 1, prevTerm: 1, commit: 1, entries: [] } as const;
const preVote = { type: 'voteRequest', term: 2, pre: true, lastIndex: 1, lastTerm: 1 } as const;

function follower(roundTripsMs: Readonly<Record<string, number>> = {}, voters = defaults.voters): Bench {
  const node = new Bench({ voters }, { entries: log(1) });
  node.receive('b', heartbeat);
  for (const [peer, roundTripMs] of Object.entries(roundTripsMs))
    node.input({ type: 'LINK_MEASURED', peer, roundTripMs });
  node.clear();
  return node;
}

function timeoutMsOf(node: Bench): number {
  const startMs = node.nowMs;
  while (node.core.role === 'follower') node.passElectionTimeout();
  return node.nowMs - startMs;
}

describe('the election timeout', () => {
  const five = ['a', 'b', 'c', 'd', 'e'];

  it.each([
    ['all voters are far', { b: 400 }, defaults.voters, 1200],
    ['the round trip is absurd', { b: 60_000 }, defaults.voters, 5000],
    ['only a learner is far', { b: 0, c: 0, z: 400 }, defaults.voters, 250],
    ['a majority needs no far voter', { b: 0, c: 0, d: 0, e: 400 }, five, 250],
    ['a majority needs a far voter', { b: 0, c: 0, d: 400, e: 400 }, five, 1200],
  ])('when %s', (_, roundTripsMs, voters, minMs) => {
    const timeoutMs = timeoutMsOf(follower(roundTripsMs, voters));
    expect(timeoutMs).toBeGreaterThanOrEqual(minMs);
    expect(timeoutMs).toBeLessThanOrEqual(2 * minMs);
  });

  it('is part of a checkpoint', () => {
    const restored = new Bench();
    const bytes = follower({ b: 400 }).core.checkpoint();
    restored.core.restore(bytes);
    expect(restored.core.saved().parts.shared.links).toEqual({ roundTripsMs: [['b', 400]], busyMs: [] });
    expect(follower().core.saved().parts.shared).not.toHaveProperty('links');
  });
});

it('the first of two pre-candidates in candidate order does not yield on a slow link', () => {
  const node = follower({ b: 400 });
  timeoutMsOf(node);
  node.pass(400);
  node.receive('c', preVote);
  expect(node.sent('voteResponse', 'c')).toMatchObject([{ granted: false }]);
});

describe('a partial message', () => {
  const receiveFor = (node: Bench, peer: string, ms: number): void => {
    for (let passedMs = 0; passedMs < ms; passedMs += 100) {
      node.pass(100);
      node.input({ type: 'LINK_RECEIVING', peer });
    }
  };

  it('from the leader counts as a heartbeat, and is acknowledged like one', () => {
    const node = follower();
    receiveFor(node, 'b', 1000);
    expect(node.sent('voteRequest')).toEqual([]);
    expect(node.sent('confirmed', 'b').map(({ round }) => round)).toEqual(Array(10).fill(0));
    expect(timeoutMsOf(node)).toBeLessThanOrEqual(500);
  });

  it('from another node does not count as a heartbeat', () => {
    const node = follower();
    receiveFor(node, 'c', 600);
    expect(node.core.role).toBe('preCandidate');
  });

  it('from a follower, or its acknowledgement of one, keeps the leader in contact with its quorum', () => {
    const node = new Bench();
    node.becomeLeader();
    receiveFor(node, 'b', 2000);
    for (let i = 0; i < 20; i++) {
      node.pass(100);
      node.receive('b', { type: 'confirmed', term: 1, round: 0 });
    }
    expect(node.core.role).toBe('leader');
    node.pass(750);
    expect(node.core.role).toBe('follower');
  });
});

describe('the link monitor', () => {
  function setUp() {
    const clock = new ManualClock();
    const link = { roundTripMs: 0 as number | null, backlogMs: 0 };
    const inputs: RaftInput[] = [];
    const monitor = new LinkMonitor({
      links: {
        roundTripMs: () => link.roundTripMs,
        backlogMs: () => link.backlogMs,
        onReceiving: () => () => undefined,
      },
      core: { config: defaults, leaderId: 'b', role: 'follower' },
      clock,
      adaptsTimeouts: true,
      dispatch: (input) => void inputs.push(input),
    });
    monitor.heard('b');
    return { clock, link, inputs, monitor };
  }

  it('adds no input and no message on a fast link', () => {
    const { inputs, monitor } = setUp();
    expect([inputs, monitor.urgent('b', heartbeat), monitor.urgent('b', preVote)]).toEqual([[], null, null]);
  });

  it('lets votes, responses and a position-free heartbeat overtake a backlog, but no entries', () => {
    const { link, monitor } = setUp();
    link.backlogMs = 800;
    const accepted: RaftMessage = { type: 'appendAccepted', term: 1, match: 1 };
    const messages = [preVote, accepted, heartbeat, { ...heartbeat, entries: log(1) }];
    expect(messages.map((message) => monitor.urgent('b', message))).toEqual([
      preVote,
      accepted,
      { type: 'confirm', term: 1, round: 0 },
      null,
    ]);
  });

  it('stops counting partial messages 5 s after the last complete one', async () => {
    const { clock, inputs, monitor } = setUp();
    for (let second = 0; second < 10; second++) {
      await clock.advance(1000);
      monitor.receiving('b');
    }
    expect(inputs).toHaveLength(5);
  });

  it('reports only large changes, and forgets the round trip of a closed connection', async () => {
    const { clock, link, inputs, monitor } = setUp();
    for (const roundTripMs of [100, 110, 200, null, null]) {
      link.roundTripMs = roundTripMs;
      await clock.advance(20_000);
      monitor.heard('b');
    }
    expect(inputs).toMatchObject([{ roundTripMs: 100 }, { roundTripMs: 200 }, { roundTripMs: null }]);
  });
});
