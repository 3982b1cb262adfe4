import { VirtualClock } from '@cluster/sim';
import { expect, it } from 'vitest';
import { managerError } from '../../../src/base/errors.ts';
import { LeaderBalancer } from '../../../src/replication/leadership/leader-balance/leader-balancer.ts';

const ok = <T>(value: T): { readonly ok: true; readonly value: T } => ({ ok: true, value });
const fit = { boot: 'first', isFit: true, isPreferred: true, isSuspended: false };

/** n1 leads six shards. Each transfer to n3 ends as `fate` says. */
function setUp(fate: 'kept' | 'lost' | 'failed') {
  const clock = new VirtualClock();
  const leaders = new Map([3, 4, 5, 6, 7, 8].map((group) => [group, 'n1']));
  const leads = (id: string): number => [...leaders.values()].filter((leader) => leader === id).length;
  const secondsOfTransfersToN3: number[] = [];
  const n3 = { boot: 'first' };
  const balancer: LeaderBalancer = new LeaderBalancer({
    nodeId: 'n1',
    clock,
    tracer: undefined,
    voters: () => ['n1', 'n2', 'n3'],
    leaders: () => leaders,
    condition: () => fit,
    survey: (to, done) => done(ok({ ...fit, ...(to === 'n3' && n3), leads: leads(to) })),
    offer: (_to, _offer, done) => done(ok('accepted')),
    barrier: (_group, done) => done(ok(0)),
    transfer: ({ group, to }, done) => {
      if (to === 'n3') secondsOfTransfersToN3.push(clock.nowMs() / 1000);
      if (to === 'n3' && fate === 'failed')
        return done({ ok: false, error: managerError('MANAGER_NO_LEADER', 'It did not campaign.') });
      leaders.set(group, to);
      if (to === 'n3' && fate === 'lost')
        clock.setTimer(100, () => {
          leaders.set(group, 'n1');
          balancer.groupsChanged();
        });
      done(ok(undefined));
    },
    onBug: (error) => expect.unreachable(String(error)),
  });
  balancer.groupsChanged();
  return { clock, n3, secondsOfTransfersToN3, spread: () => ['n1', 'n2', 'n3'].map(leads) };
}

it.each(['lost', 'failed'] as const)(
  'a voter whose transfers are %s is tried ever more rarely, and the others share its part',
  (fate) => {
    const { clock, secondsOfTransfersToN3: seconds, spread } = setUp(fate);
    clock.advance(3_600_000);
    const gaps = seconds.slice(1).map((second, at) => second - (seconds[at] as number));
    for (const [at, gap] of gaps.entries()) expect(gap).toBeGreaterThanOrEqual(Math.min(20 * 2 ** at, 600));
    expect(gaps.length).toBeGreaterThanOrEqual(8);
    expect(spread()).toEqual([3, 3, 0]);
  },
);

it('a voter that restarts between the surveys gets no shard until it stays up', () => {
  const { clock, n3, spread } = setUp('kept');
  for (let restarts = 0; restarts < 10; restarts++) {
    n3.boot = `boot ${restarts}`;
    clock.advance(8000);
  }
  expect(spread()).toEqual([3, 3, 0]);
  clock.advance(15_000);
  expect(spread()).toEqual([2, 3, 1]);
});
