import { failure } from '@cluster/sim/testing';
import { describe, expect, it } from 'vitest';
import { corruptParts } from '../../../src/operations/events/integrity-watch.ts';
import {
  assessHealth,
  type HealthInput,
  type HealthReport,
  type LifecycleInput,
} from '../../../src/operations/health/health-check.ts';
import { toNodeInfo } from '../../../src/network/membership/node-info.ts';
import { FakeLog, member } from '../../fakes.ts';

const status = new FakeLog().state;
const log = { status, isCaughtUp: true, leaderlessMs: null, toleratesCutOff: false };
const info = (id: string, state: 'Alive' | 'Suspect' | 'Dead') => toNodeInfo(member(id), state, 0);

type Overrides = Partial<HealthInput & LifecycleInput>;

/** One of three voters, healthy except for the given overrides. */
function assess(overrides: Overrides = {}): HealthReport {
  const input: HealthInput & LifecycleInput = {
    nodeId: 'n1',
    lifecycle: 'running.member',
    failure: null,
    stopped: { 'the balancer': null, 'the path probes': null },
    members: [info('n1', 'Alive'), info('n2', 'Alive'), info('n3', 'Alive')],
    paths: [],
    releaseProblemOf: () => null,
    isConnected: () => true,
    log,
    logFailure: null,
    voters: ['n1', 'n2', 'n3'],
    needsLog: true,
    stuckMs: 0,
    recordsProblem: null,
    sessionsAwait: null,
    choice: null,
    leavingAfter: null,
    searchProblem: null,
    quorum: null,
    holds: [],
    diskProblems: [],
    writeObstacle: null,
    failedGroups: new Map(),
    groups: [],
    shards: null,
    isGettingShards: false,
    corruption: [],
    unconfirmed: [],
    reports: new Map([['n3', { boot: 'b', sequence: 1, hasLeader: true, replicas: [] }]]),
    hasHeardVoter: true,
    recovery: null,
    isInMemory: false,
    eventLoopProblem: null,
    archive: null,
    participantProblems: [],
    advertisedVoters: [],
    isShared: false,
    expectedVoters: undefined,
    ...overrides,
  };
  return assessHealth(input, input);
}
const foreignMember = (nodeId: string, name: string | null = 'other') => ({ nodeId, log: name });
const broken = failure('DISK_FAILED', 'useless');

it('a corrupt replica makes the node not ready, and the reason says what to do', () => {
  const corruption = corruptParts('orders', { ...status, repair: { reason: 'page 7 has a wrong checksum' } });
  expect(assess({ corruption })).toMatchObject({
    ready: false,
    reasons: [
      expect.stringMatching(
        /^integrity: .* orders is corrupt: page 7 has a wrong checksum\. .*restore a backup/,
      ),
    ],
  });
});

it('a spare outside gossip that only some voters have connected to is told to update `join`', () => {
  const spare = { log: null, voters: ['n2', 'n3', 'n4'], isConnected: (id: string) => id !== 'n3' };
  expect(assess(spare).status).toBe('healthy');
  expect(assess({ ...spare, members: [info('n1', 'Alive')] }).checks.filter(({ ok }) => !ok)).toMatchObject([
    { name: 'quorum', detail: expect.stringMatching(/no connection to n3: add a running node to `join`/) },
  ]);
});

it.each([
  [['n1', 'n2', 'n3'], false],
  [['n2', 'n3', 'n4'], true],
])('a wiped voter without entries is ready only as a spare: the voters are %j', (voters, ready) => {
  const reportOf = (state: 'wiped' | 'voting', listed: string[]) => ({
    boot: 'b',
    sequence: 1,
    hasLeader: state === 'voting',
    replicas: [{ group: 'data', state, voters: listed, outgoing: [], staging: [], index: listed.length }],
  });
  const reports = new Map([
    ['n1', reportOf('wiped', [])],
    ['n2', reportOf('voting', voters)],
  ]);
  expect(assess({ log: null, voters, reports })).toMatchObject({ ready });
});

it('a gateway whose listed voters have all been replaced says to update the list', () => {
  const input = { log: null, voters: ['old'], isConnected: () => false, advertisedVoters: ['n2', 'n3'] };
  expect(assess(input).reasons).toEqual([expect.stringContaining('the voters n2, n3: update `voters`')]);
});

it.each([
  ['learner', true],
  ['voter', false],
] as const)('a %s that is not on the quorum roster: ready is %s', (standing, ready) => {
  const quorum = { holdsQuorum: false, partition: 'joining', missing: [] } as const;
  expect(assess({ log: { ...log, status: { ...status, standing } }, quorum })).toMatchObject({ ready });
});

it.each([
  ['a gateway', ['n2', 'n3', 'n4'], 'joining', true],
  ['a gateway that has stood down', ['n2', 'n3', 'n4'], 'downed', false],
  ['a voter without a replica', ['n1', 'n2', 'n3'], 'joining', false],
  ['a node that knows no voters', [], 'joining', false],
] as const)('readiness without the partition quorum: %s', (_, voters, partition, ready) => {
  const quorum = { holdsQuorum: false, partition, missing: [] };
  expect(assess({ log: null, needsLog: false, voters }).ready).toBe(true);
  expect(assess({ log: null, needsLog: false, voters, quorum }).ready).toBe(ready);
});

describe('a node is ready', () => {
  it('when nothing blocks its work', () => {
    expect(assess()).toMatchObject({ status: 'healthy', ready: true, reasons: [], nodeId: 'n1' });
  });

  it.each<[string, Overrides]>([
    ['etcd refuses its password', { recordsProblem: 'etcd refuses the user cluster' }],
    ['another member is dead', { members: [info('n1', 'Alive'), info('n2', 'Dead')] }],
    [
      'an election is under way',
      { log: { ...log, status: { ...status, leaderId: null }, leaderlessMs: 500 } },
    ],
    [
      'one member is in another log',
      { log: { ...log, status: { ...status, strangers: [foreignMember('n3')] } } },
    ],
    [
      'it leads, and a follower lacks much or has come back without its storage',
      {
        log: {
          ...log,
          status: {
            ...status,
            commitIndex: 20_000,
            followers: [{ nodeId: 'n2', matchIndex: 5, heardMsAgo: 10 }],
            readmitting: ['n3'],
          },
        },
      },
    ],
    ['it misses one voter of three', { isConnected: (id) => id === 'n2', members: [info('n3', 'Suspect')] }],
  ])('even while %s, which is reported as a problem', (_, input) => {
    expect(assess(input)).toMatchObject({ status: 'degraded', ready: true, reasons: [] });
  });

  it.each<[string, Overrides]>([
    ['a gateway that reaches one voter', { log: null, isConnected: (id) => id === 'n3' }],
    ['a node without a database, which needs no log', { log: null, voters: [], needsLog: false }],
    [
      'a voter among nodes of an older release, whose messages name no log',
      {
        log: {
          ...log,
          status: { ...status, strangers: [foreignMember('n2', null), foreignMember('n3', null)] },
        },
      },
    ],
    ['a learner that is up to date', { log: { ...log, status: { ...status, standing: 'learner' } } }],
  ])('as %s', (_, input) => {
    expect(assess(input)).toMatchObject({ status: 'healthy', ready: true });
  });
});

describe('a node is not ready, and reports why', () => {
  it.each<[string, Overrides, RegExp]>([
    ['it has not started', { lifecycle: 'created' }, /^lifecycle: created$/],
    ['it has failed', { lifecycle: 'failed', failure: broken }, /^lifecycle: failed: DISK_FAILED: /],
    ['its log has failed', { log: null, logFailure: broken }, /^log: the Raft log has failed: DISK_FAILED: /],
    ['writes are expected and there is no log', { log: null, voters: [] }, /^log: none, .*`voters`/],
    [
      'its queries only wait',
      { stuckMs: 7000 },
      /^database: queries are queued, and none has completed for 7 s$/,
    ],
    [
      'it has found a spare but no voter',
      { isConnected: () => false, members: [info('n1', 'Alive'), info('s1', 'Alive')] },
      /^quorum: .*gossip does not know n2, n3: .*`join`$/,
    ],
    [
      'it knows no voter, and its seeds are down',
      { log: null, voters: [], searchProblem: 'refused' },
      /^log: .*`join`.*; no other node found yet: refused$/,
    ],
    ['it reaches no majority', { isConnected: () => false }, /^quorum: 1 of 3 voters reachable, 2 needed$/],
    ['a gateway reaches no voter', { log: null, isConnected: () => false }, /^quorum: 0 of 3/],
    [
      'nobody leads for long',
      { log: { ...log, status: { ...status, leaderId: null }, leaderlessMs: 4000 } },
      /^leader: no leader for 4000 ms$/,
    ],
    ['its replica does not catch up', { log: { ...log, isCaughtUp: false } }, /^replica: has not caught up/],
    [
      'a part of it has stopped',
      { stopped: { 'the balancer': broken, 'the path probes': null } },
      /^components: the balancer has stopped: DISK_FAILED/,
    ],
    [
      'it led and is cut off',
      { log: { ...log, status: { ...status, isCutOff: true } } },
      /^leader: this node was the leader, and has lost contact with the quorum$/,
    ],
    [
      'the others know it by another storage',
      { log: { ...log, status: { ...status, admission: 'waiting' } } },
      /^storage: .*cannot vote until the cluster readmits it$/,
    ],
    [
      'most of the others are in another log',
      { log: { ...log, status: { ...status, strangers: [foreignMember('n2'), foreignMember('n3')] } } },
      /^strangers: log ID mismatch with n2, n3: this node has the wrong data directory, or was restored from another backup/,
    ],
    [
      'it was recovered alone, and a lost node is back with the old log',
      { log: { ...log, status: { ...status, voters: ['n1'], strangers: [foreignMember('n2')] } } },
      /^strangers: log ID mismatch with n2: decide which cluster to keep, and stop the other$/,
    ],
    [
      'it may not act for the cluster',
      { quorum: { holdsQuorum: false, partition: 'downed', missing: ['n2'] } },
      /^partition: does not hold quorum \(downed, without n2\)$/,
    ],
  ])('%s', (_, input, reason) => {
    const { status: verdict, ready, reasons } = assess(input);
    expect([verdict, ready, reasons.length]).toEqual(['unhealthy', false, 1]);
    expect(reasons[0]).toMatch(reason);
  });

  it('with all reasons that apply', () => {
    const { reasons } = assess({ isConnected: () => false, log: { ...log, isCaughtUp: false } });
    expect(reasons.map((reason) => reason.split(':')[0])).toEqual(['replica', 'quorum']);
  });
});

it('names what waits for the disk, and is not ready only while that is the Raft log', () => {
  const error = failure('DISK_FULL', 'safe');
  const reports = (['snapshot', 'database', 'log'] as const).map((task) =>
    assess({ diskProblems: [{ task, error }] }),
  );
  expect(reports.map(({ status: one }) => one)).toEqual(['degraded', 'degraded', 'unhealthy']);
  expect(reports[2]?.reasons).toEqual([expect.stringContaining('disk: the Raft log waits for disk space')]);
});

it('is not ready while the application holds readiness', () => {
  expect(assess({ holds: ['the SQL port is draining'] }).reasons).toEqual([
    expect.stringMatching(/^lifecycle: .*: the SQL port is draining$/),
  ]);
});
