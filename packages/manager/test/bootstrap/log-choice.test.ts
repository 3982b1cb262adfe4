import { ManualClock } from '@cluster/sim/testing';
import { expect, it } from 'vitest';
import { type KnownPeer, LogChoice } from '../../src/bootstrap/log-choice.ts';
import type { LogClaim } from '../../src/bootstrap/log-claim.ts';

it('cannot tell two logs apart before both have a name', () => {
  const peer = (log: string | null): KnownPeer => ({
    id: 'b',
    state: 'alive',
    claim: { type: 'kept', log, isStored: false },
  });
  let known = peer(null);
  const choice = new LogChoice({
    nodeId: 'a',
    clock: new ManualClock(),
    peers: () => [known],
    claim: () => ({ type: 'kept', log: '1', isStored: false }),
    announce: () => undefined,
    restart: (_, done) => done({ ok: true, value: undefined }),
    mayBeginAlone: () => true,
  });
  choice.look();
  expect([choice.hasNamesOf(() => true), choice.foreignMembers]).toEqual([false, []]);
  // Nobody asks about it: it is a voter of the same log.
  expect(choice.hasNamesOf((id) => id !== 'b')).toBe(true);
  known = peer('2');
  choice.look();
  expect([choice.hasNamesOf(() => true), choice.foreignMembers]).toEqual([true, ['b']]);
});

it('does not begin a log when it wakes up after a pause, in which it could hear nobody', async () => {
  const clock = new ManualClock();
  let pausedMs = 0;
  const begun: string[] = [];
  const choice = new LogChoice({
    nodeId: 'a',
    clock: { nowMs: () => clock.nowMs() + pausedMs, setTimer: (ms, fire) => clock.setTimer(ms, fire) },
    peers: () => [],
    claim: () => ({ type: 'waiting' }),
    announce: () => undefined,
    restart: (as) => void begun.push(as),
    mayBeginAlone: () => true,
    settleMs: 5000,
  });
  choice.start();
  await clock.advance(1500);
  pausedMs = 60_000;
  await clock.advance(4000);
  expect(begun).toEqual([]);
  await clock.advance(3000);
  expect(begun).toEqual(['alone']);
});

it('seldom looks while it keeps a log with a name, and often again when that ends', async () => {
  const clock = new ManualClock();
  let claim: LogClaim = { type: 'kept', log: '1', isStored: true };
  let looks = 0;
  const choice = new LogChoice({
    nodeId: 'a',
    clock,
    peers: () => [],
    claim: () => claim,
    announce: () => undefined,
    restart: () => undefined,
    mayBeginAlone: () => false,
  });
  choice.start();
  choice.onLook(() => looks++);
  await clock.advance(35_000);
  expect(looks).toBe(3);
  claim = { type: 'waiting' };
  choice.look();
  await clock.advance(3500);
  expect(looks).toBe(3 + 1 + 3);
});
