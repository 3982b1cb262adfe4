import { World } from '@cluster/sim';
import { expect, it } from 'vitest';
import { Deadline } from '../../src/deadline.ts';
import { managerError } from '../../src/errors.ts';
import { Failover } from '../../src/replication/failover.ts';

/** Makes a call while the only node is unavailable for some time. */
async function callDuring(outageMs: number): Promise<{ attempts: number; lateMs: number }> {
  const world = new World({ seed: 1 });
  const clock = {
    nowMs: () => world.nowMs,
    setTimer: (ms: number, fire: () => void) => world.after(ms, fire),
  };
  const targets = { all: () => ['a'], first: () => null, failed: () => undefined };
  const failover = new Failover({ clock, targets, attemptTimeoutMs: 2000 });
  return world.settle(
    failover.call(new Deadline(clock, 10_000, undefined), true, async (_to, _timeoutMs, attempts) => {
      if (world.nowMs < outageMs) throw managerError('MANAGER_NO_LEADER', 'There is no leader.');
      return { attempts, lateMs: world.nowMs - outageMs };
    }),
  );
}

it('notices the end of a short outage within 25 ms', async () => {
  expect((await callDuring(210)).lateMs).toBeLessThanOrEqual(25);
});

it('backs off during a long outage', async () => {
  const { attempts, lateMs } = await callDuring(9000);
  expect(attempts).toBeLessThan(70);
  expect(lateMs).toBeLessThanOrEqual(250);
});
