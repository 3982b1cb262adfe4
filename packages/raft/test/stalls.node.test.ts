/** Replicas that run without a manager do not blame their leader for their own stalls. */
import { systemClock } from '@cluster/core/node';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Raft } from '../src/index.ts';
import { startRaft } from '../src/node.ts';
import { openLogFolder } from '../src/node/log-folder.ts';
import { ManualClock } from './support/clock.ts';
import { directory } from './support/node-fixtures.ts';

const config = { nodeId: 'a', voters: ['a', 'b', 'c'] };
const stateMachine = { apply: () => undefined, snapshot: () => new Uint8Array(), restore: () => undefined };
const channel = { send: () => undefined, onMessage: () => undefined };

/** Replaces the timers of the system clock. */
function manualSystemClock(): { readonly clock: ManualClock; readonly stall: (ms: number) => void } {
  const clock = new ManualClock();
  let overdue: (() => void)[] | null = null;
  vi.spyOn(systemClock, 'nowMs').mockImplementation(() => clock.nowMs());
  vi.spyOn(systemClock, 'setTimer').mockImplementation((delayMs, fire) =>
    clock.setTimer(delayMs, () => (overdue === null ? fire() : void overdue.push(fire))),
  );
  onTestFinished(() => void vi.restoreAllMocks());
  const stall = (ms: number): void => {
    const timers: (() => void)[] = (overdue = []);
    clock.advance(ms);
    overdue = null;
    for (const fire of timers) fire();
  };
  return { clock, stall };
}

it('extends the election timeout of startRaft() by a stall, and leaves no timer behind', async () => {
  const { clock, stall } = manualSystemClock();
  const timeouts = { electionTimeoutMinMs: 1000, electionTimeoutMaxMs: 1100 };
  const raft = await startRaft({ ...config, ...timeouts, dataDir: directory(), channel, stateMachine });
  onTestFinished(() => raft.stop());
  const handled = vi.spyOn(raft.replica.core, 'handle');
  const timedOut = (): boolean =>
    handled.mock.calls.some(([input]) => input.type === 'TIMER' && input.timer.includes('electionTimeout'));
  stall(900);
  clock.advance(600);
  expect(timedOut()).toBe(false);
  clock.advance(500);
  expect(timedOut()).toBe(true);
  await raft.stop();
  expect(clock.pending).toBe(0);
});

it('keeps the timeouts on a clock that replaces that of the data directory', async () => {
  const system = manualSystemClock();
  const clock = new ManualClock();
  const { ports, close } = await openLogFolder({ nodeId: 'a', dataDir: directory() });
  const raft = await Raft.start(config, { ...ports, clock, channel, stateMachine, seed: 1 }, close);
  onTestFinished(() => raft.stop());
  expect(system.clock.pending).toBe(0);
  expect(clock.pending).toBeGreaterThan(0);
});
