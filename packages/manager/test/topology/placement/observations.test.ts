/** The planner's timers, for one shard with the voters a, b and c. */
import { describe, expect, it } from 'vitest';
import type { HostReport } from '../../../src/network/messaging/target-schemas.ts';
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
  const observations = new Observations({
    context: { nodeId: 'a', clock: { nowMs: () => nowMs } },
    replaceAfterMs: 300_000,
    catalogue: { draining: [] },
    departure: { blocked: [] },
    logs: new Map([[3, null]]),
    membership: { member: () => ({ tags: {} }) },
    messenger: { isConnected: (id: string) => id !== unreachable },
    reports: { placement: null },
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
  return { observations, problem: () => problem, secondsUntil, tick };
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

  it('does not replace a host that only it cannot reach', () => {
    expect(setUp('c').secondsUntil('repair', () => ({}))).toBeNull();
  });
});
