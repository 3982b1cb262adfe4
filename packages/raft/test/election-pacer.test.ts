import { ManualClock } from '@cluster/sim/testing';
import { expect, it } from 'vitest';
import type { Role } from '../src/core/types.ts';
import { ElectionPacer } from '../src/index.ts';

function setUp() {
  const [clock, pacer] = [new ManualClock(), new ElectionPacer()];
  /** Replicas that campaign after 250 ms, and again after every 250 ms. */
  const add = (length: number, leaderId: string | null) =>
    Array.from({ length }, () => {
      const core = { leaderId, role: 'follower' as Role };
      const timer = pacer.timerOf(core, clock);
      const campaign = (): void => {
        Object.assign(core, { leaderId: null, role: 'preCandidate' });
        replica.campaigns++;
        replica.handle = timer.setTimer(250, campaign);
      };
      const end = (role: Role): void => {
        replica.handle.cancel();
        core.role = role;
        timer.roleChanged();
      };
      const replica = { campaigns: 0, handle: timer.setTimer(250, campaign), end };
      return replica;
    });
  return { add, clock };
}

const campaigned = (replicas: readonly { campaigns: number }[]): number =>
  replicas.filter(({ campaigns }) => campaigns > 0).length;

it('runs 16 elections concurrently, and starts the next when one ends', async () => {
  const { add, clock } = setUp();
  const replicas = add(40, 'a');
  await clock.advance(250);
  expect(campaigned(replicas)).toBe(16);
  replicas[16]?.end('follower');
  replicas[0]?.end('leader');
  expect([campaigned(replicas), replicas[16]?.campaigns]).toEqual([17, 0]);
});

it('gives every group its turn while elections keep timing out', async () => {
  const { add, clock } = setUp();
  const replicas = add(40, null);
  await clock.advance(750);
  expect(campaigned(replicas)).toBe(40);
});

it('does not let groups without a quorum delay a failover', async () => {
  const { add, clock } = setUp();
  add(100, null);
  await clock.advance(100);
  const replicas = add(16, 'a');
  await clock.advance(250);
  expect(campaigned(replicas)).toBe(16);
});

it('starts 16 failovers every 5 ms, although none has ended', async () => {
  const { add, clock } = setUp();
  const replicas = add(40, 'a');
  await clock.advance(255);
  expect(campaigned(replicas)).toBe(32);
  await clock.advance(5);
  expect(campaigned(replicas)).toBe(40);
});
