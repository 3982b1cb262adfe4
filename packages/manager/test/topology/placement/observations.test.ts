/** The planner's timers, for one shard with the voters a, b and c. */
import { describe, expect, it } from 'vitest';
import type { HostReport } from '../../../src/network/messaging/target-schemas.ts';
import type { ClusterView, Move } from '../../../src/topology/placement/planner/layout.ts';
import { type Leader, Observations } from '../../../src/topology/placement/planner/observations.ts';
import { plan } from '../../../src/topology/placement/planner/plan.ts';

const members = ['a', 'b', 'c', 'd'];
const report: HostReport = {
  freeBytes: null,
  shortage: null,
  isPaused: false,
  isLeaving: false,
  isInMaintenance: false,
  led: [],
};
const healthy: Leader = {
  nodeId: 'a',
  group: 3,
  log: 'l',
  index: 1,
  term: 1,
  voters: ['a', 'b', 'c'],
  learners: [],
  followers: [],
  bytes: 0,
  target: null,
  problem: null,
  failedHost: null,
};

function setUp(unreachable = '', short = '') {
  let nowMs = 0;
  let problem: string | undefined;
  const tags = new Map<string, object>(members.map((id) => [id, { '~size': '1' }]));
  const observations = new Observations({
    context: { nodeId: 'a', clock: { nowMs: () => nowMs } },
    replaceAfterMs: 300_000,
    catalogue: { draining: [] },
    departure: { blocked: [] },
    logs: new Map([[3, null]]),
    membership: { member: (id: string) => (tags.has(id) ? { tags: tags.get(id) } : undefined) },
    messenger: { isConnected: (id: string) => id !== unreachable },
    reports: { placement: null, configurationOf: () => healthy },
  } as never);
  const hosts = new Map(
    members
      .filter((id) => id !== unreachable)
      .map((id) => [id, { ...report, shortage: id === short ? 'disk space' : null }]),
  );
  const tick = (): void => {
    nowMs += 1000;
    observations.witness(members, true);
  };
  /** The seconds until a move with this reason is planned; null if none is. */
  const secondsUntil = (reason: string, leaderAt: (second: number) => Partial<Leader>): number | null => {
    for (let second = 0; second < 600; second++) {
      tick();
      const leaders = new Map([[3, { ...healthy, ...leaderAt(second) }]]);
      const { moves, waits } = plan(observations.view({ members, hosts, leaders }, 3, new Map()));
      problem = waits.get(3)?.problem;
      if (moves.get(3)?.reason === reason) return second;
    }
    return null;
  };
  /** The planner's input after so many seconds. @param bytes null: the shard has no leader. */
  const viewAfter = (seconds: number, bytes: number | null, moves: readonly Move[] = []): ClusterView => {
    nowMs += 1000 * seconds;
    const leaders = new Map(bytes === null ? [] : [[3, { ...healthy, bytes }]]);
    return observations.view({ members, hosts, leaders }, 3, new Map(moves.map((move) => [3, move])));
  };
  return { observations, problem: () => problem, secondsUntil, tags, tick, viewAfter };
}

const copying = (snapshotBytes: number | null): Partial<Leader> => ({
  learners: ['d'],
  target: ['a', 'b', 'd'],
  followers: [{ nodeId: 'd', isSilent: false, entries: 9, snapshotBytes }],
});

describe('the planner', () => {
  it('cancels a stalled snapshot transfer, gives the next one more time, and lets a slow one run', () => {
    const { observations, secondsUntil } = setUp();
    expect(secondsUntil('cancel', () => copying(1000))).toBe(60);
    observations.noteFailure(3, 'd', 'it has stalled');
    expect(secondsUntil('cancel', (second) => (second === 0 ? {} : copying(1000)))).toBe(121);
    expect(setUp().secondsUntil('cancel', (second) => copying(1000 - second))).toBeNull();
  });

  it.each([
    ['a', null, 'the leader a has run out of disk space, and cannot send a snapshot to d'],
    ['a', 1000, 'd has stopped catching up'],
    ['d', null, 'd has run out of disk space'],
    ['b', null, 'd has stopped catching up'],
  ])('blames the right node when %s is short of disk, and %s bytes are unsent', (short, bytes, expected) => {
    const { problem, secondsUntil } = setUp('', short);
    expect(secondsUntil('cancel', () => copying(bytes))).not.toBeNull();
    expect(problem()).toBe(expected);
  });

  it('counts the downtime that it has witnessed before its election', () => {
    const { secondsUntil, tick } = setUp('c');
    for (let second = 0; second < 200; second++) tick();
    const followers = [{ nodeId: 'c', isSilent: true, entries: 0, snapshotBytes: null }];
    expect(secondsUntil('repair', () => ({ followers }))).toBe(100);
  });

  it('weighs a shard by its smallest size of five minutes, unless no WAL explains its growth', () => {
    const { viewAfter } = setUp();
    const steadyAfter = (seconds: number, gigabytes: number): number =>
      (viewAfter(seconds, gigabytes * 1e9).shards[0]?.steadyBytes ?? 0) / 1e9;
    const reports = [
      [0, 10],
      [60, 20],
      [60, 11],
      [170, 12],
      [20, 12],
      [120, 12],
      [1, 30],
      [1, 5],
    ] as const;
    expect(reports.map(([seconds, size]) => steadyAfter(seconds, size))).toEqual([
      10, 10, 10, 10, 11, 12, 30, 5,
    ]);
  });

  it('remembers the size of a shard without a leader', () => {
    const { viewAfter } = setUp();
    expect(viewAfter(0, null).shards).toMatchObject([{ bytes: 0, steadyBytes: null }]);
    viewAfter(1, 7e9);
    expect(viewAfter(3600, null).shards).toMatchObject([{ bytes: 7e9, steadyBytes: 7e9 }]);
  });

  it('balances by count while a member would undo moves by size, also if gossip has forgotten it', () => {
    const { tags, viewAfter } = setUp();
    tags.delete('c');
    expect(viewAfter(1, 0).balanceBy).toBe('size');
    tags.set('d', {});
    expect(viewAfter(1, 0).balanceBy).toBe('count');
    tags.delete('d');
    expect(viewAfter(1, 0).balanceBy).toBe('count');
    tags.set('d', { '~size': '1' });
    expect(viewAfter(1, 0).balanceBy).toBe('size');
  });

  it('gives a host time to measure its disk, and to delete the replica that has moved away', () => {
    const { viewAfter } = setUp();
    const move = { group: 3, voters: ['a', 'b', 'd'], from: 'c', to: 'd', reason: 'balance' } as const;
    const views = [
      viewAfter(1, 0),
      viewAfter(3, 0),
      viewAfter(1, 0, [move]),
      viewAfter(14, 0),
      viewAfter(1, 0),
    ];
    expect(views.map(({ hosts }) => hosts[2]?.isFreeingSpace)).toEqual([true, false, true, true, false]);
  });

  it('does not replace a host that only it cannot reach', () => {
    expect(setUp('c').secondsUntil('repair', () => ({}))).toBeNull();
  });
});
