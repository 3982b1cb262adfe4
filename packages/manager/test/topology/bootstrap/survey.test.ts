import { describe, expect, it } from 'vitest';
import type { LogClaim } from '../../../src/topology/bootstrap/log-claim.ts';
import {
  awaitedHolders,
  type Peer,
  removalOf,
  secondCluster,
  type Situation,
} from '../../../src/topology/bootstrap/survey.ts';

const kept = (log: string): LogClaim => ({ type: 'kept', log, isStored: true });
const peer = (id: string, claim: LogClaim, state: Peer['state'] = 'alive'): Peer => ({
  id,
  state,
  claim,
  expect: 0,
  incarnation: 1,
});

const withoutLog = (peers: readonly Peer[]): Situation => ({
  nodeId: 'n1',
  settings: { hasVoterList: false, mayPropose: true, expect: 0, isStored: true },
  log: null,
  claim: { type: 'waiting' },
  peers,
  stored: { holders: [], fencedBy: [], term: 0 },
  isDiscovering: false,
  hasAskedSeeds: true,
  unasked: [],
  isAlone: false,
  awaitedElsewhere: [],
  hasJoined: false,
  isJoining: false,
});

/** A voter of log `a`, together with `n2`. */
const voter = (peers: readonly Peer[]): Situation => ({
  ...withoutLog(peers),
  claim: kept('a'),
  log: {
    id: 'a',
    standing: 'voter',
    voters: ['n1', 'n2'],
    learners: [],
    term: 1,
    hasLeader: true,
    isBlank: false,
    content: 'some',
    isReplica: false,
    fewestVoters: 2,
  },
});

describe('removing a node', () => {
  it('takes a configuration change for a member, even if it now announces a different cluster', () => {
    expect(removalOf(voter([peer('n2', kept('a'), 'dead')]), 'n2')).toBe('reconfigure');
    expect(removalOf(voter([peer('n2', kept('b'))]), 'n2')).toBe('reconfigure');
  });

  it('forgets a voter of a different cluster only once it has stopped', () => {
    expect(removalOf(voter([peer('x', kept('b'))]), 'x')).toBe('forgetIfStopped');
  });

  it('forgets a lost holder only while no live node has the data', () => {
    const lost = peer('n2', kept('a'), 'dead');
    expect(removalOf(withoutLog([lost]), 'n2')).toBe('forget');
    expect(removalOf(withoutLog([lost, peer('n3', kept('a'))]), 'n2')).toBe('reconfigure');
  });
});

describe('a join that meets a second cluster', () => {
  const peers = [peer('n2', kept('a')), peer('x', kept('b'))];

  it('succeeds if that has no more live nodes than this node has fellow voters', () => {
    expect(secondCluster(voter(peers), false)).toEqual([]);
  });

  it('fails if that has more, or this node is fenced', () => {
    expect(secondCluster(voter([...peers, peer('y', kept('b'))]), false)).toEqual(['x', 'y']);
    expect(secondCluster(voter(peers), true)).toEqual(['x']);
  });
});

it('a node without a log waits for the departed voter of another cluster only while its own voters are down', () => {
  const awaited = (state: Peer['state']) =>
    awaitedHolders({
      peers: [peer('n2', kept('a'), state), peer('s1', kept('b'), 'left')],
      stored: { holders: [], fencedBy: [], term: 0, voters: ['n2'] },
    });
  expect([awaited('alive'), awaited('dead')]).toEqual([[], ['n2', 's1']]);
});
