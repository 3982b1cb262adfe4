// Whole nodes in virtual time. A node that only waits is as idle as one that does not.
import type { Clock } from '@cluster/core';
import { World } from '@cluster/sim';
import { expect, it } from 'vitest';
import { simulatedManager } from '../../../src/simulated.ts';

type Manager = ReturnType<typeof simulatedManager>;

async function pair() {
  const world = new World({ seed: 1 });
  const managers: Manager[] = [];
  let fired = 0;
  for (const name of ['n1', 'n2'])
    world.spawn(name, (ports) => {
      const clock: Clock = {
        nowMs: () => ports.clock.nowMs(),
        setTimer: (delayMs, fire) => ports.clock.setTimer(delayMs, () => (fired++, fire())),
      };
      const join = name === 'n1' ? [] : [`${world.addressOf('n1')}:7946`];
      const manager = simulatedManager({ ...ports, clock }, { config: { voters: ['n1'], join } });
      managers.push(manager);
      void manager.start();
      return {};
    });
  await world.pass(2000);
  /** For both nodes, once they are idle. */
  const timersPerSecond = async (): Promise<number> => {
    await world.pass(20_000);
    fired = 0;
    await world.pass(20_000);
    return fired / 20;
  };
  return { world, voter: managers[0] as Manager, other: managers[1] as Manager, timersPerSecond };
}

const nextChange = (manager: Manager) => manager.logEntries()[Symbol.asyncIterator]().next();

it.each(['voter', 'other'] as const)('no node polls while the %s waits for changes', async (reader) => {
  const nodes = await pair();
  const idle = await nodes.timersPerSecond();
  void nextChange(nodes[reader]);
  expect(idle).toBeGreaterThan(0);
  expect(await nodes.timersPerSecond()).toBeLessThan(idle + 5);
});

it.each([
  ['logEntries', nextChange],
  ['news of the records', (manager: Manager) => manager.locks.acquire('job')],
])('a node stops immediately while another node waits on it for %s', async (_, wait) => {
  // The long poll is renewed every few seconds, so it may happen to end just then.
  for (const waitMs of [3000, 3700]) {
    const { world, voter, other } = await pair();
    void wait(other);
    await world.pass(waitMs);
    const stopMs = world.nowMs;
    await world.settle(voter.stop());
    expect(world.nowMs - stopMs).toBeLessThan(100);
  }
});

it('a reader ends immediately when its own node stops', async () => {
  const { world, voter } = await pair();
  const next = nextChange(voter);
  await world.pass(500);
  const stopMs = world.nowMs;
  void voter.stop();
  expect(await world.settle(next)).toEqual({ done: true, value: undefined });
  expect(world.nowMs - stopMs).toBeLessThan(100);
});

it('a change after an idle period reaches the reader as quickly as the writer', async () => {
  const { world, voter } = await pair();
  // The first write also opens a session, so it follows no pause.
  await world.settle(voter.propose(Uint8Array.of(0)));
  for (const pauseMs of [103, 4999, 12_345]) {
    const readMs = nextChange(voter).then(() => world.nowMs);
    await world.pass(pauseMs);
    const writtenMs = voter.propose(Uint8Array.of(1)).then(() => world.nowMs);
    expect(await world.settle(readMs)).toBe(await world.settle(writtenMs));
  }
});
