import { World } from '@cluster/sim';
import { RemoteHandlerError } from '@cluster/transport';
import { expect, it } from 'vitest';
import { Deadline } from '../../src/deadline.ts';
import { managerError } from '../../src/errors.ts';
import { Failover } from '../../src/replication/failover.ts';

/** Makes a call to a single node. @param failureOf the error of an attempt, if it fails. */
async function callWith(failureOf: (attempt: number, nowMs: number) => Error | undefined) {
  const world = new World({ seed: 1 });
  const clock = {
    nowMs: () => world.nowMs,
    setTimer: (ms: number, fire: () => void) => world.after(ms, fire),
  };
  const targets = { all: () => ['a'], first: () => null, failed: () => undefined };
  const failover = new Failover({ clock, targets, attemptTimeoutMs: 2000 });
  return world.settle(
    failover.call(new Deadline(clock, 10_000, undefined), true, async (_to, _timeoutMs, attempts) => {
      const failure = failureOf(attempts, world.nowMs);
      if (failure !== undefined) throw failure;
      return { attempts, endMs: world.nowMs };
    }),
  );
}

/** Makes a call while the only node is unavailable for some time. */
async function callDuring(outageMs: number): Promise<{ attempts: number; lateMs: number }> {
  const noLeader = managerError('MANAGER_NO_LEADER', 'There is no leader.');
  const { attempts, endMs } = await callWith((_attempt, nowMs) => (nowMs < outageMs ? noLeader : undefined));
  return { attempts, lateMs: endMs - outageMs };
}

it('notices the end of a short outage within 25 ms', async () => {
  expect((await callDuring(210)).lateMs).toBeLessThanOrEqual(25);
});

it('backs off during a long outage', async () => {
  const { attempts, lateMs } = await callDuring(9000);
  expect(attempts).toBeLessThan(70);
  expect(lateMs).toBeLessThanOrEqual(250);
});

const unknownType = new RemoteHandlerError('a', 'TRANSPORT_UNKNOWN_TYPE', 'no handler');

it('fails if no node knows the request', async () => {
  await expect(callWith(() => unknownType)).rejects.toMatchObject({ code: 'MANAGER_NOT_VOTER' });
});

it('keeps retrying a call with an unknown outcome while a node of an older release restarts', async () => {
  const failures = [managerError('MANAGER_PEER_LOST', 'The connection was lost.'), unknownType, unknownType];
  expect(await callWith((attempt) => failures[attempt - 1])).toMatchObject({ attempts: 4 });
});
