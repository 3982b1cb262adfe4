import { describe, expect, test } from 'vitest';
import { World } from '../src/index.ts';

/** Runs the world, and returns its events per second of CPU time, which the load of the machine hardly changes. */
function eventsPerSecond(world: World, virtualMs: number): number {
  const before = process.cpuUsage();
  world.runFor(virtualMs);
  const { user, system } = process.cpuUsage(before);
  return world.steps / ((user + system) / 1e6);
}

// The threshold is far below the usual value.
describe('speed', () => {
  test('timers', () => {
    const world = new World({ seed: 1 });
    for (let i = 0; i < 100; i++) {
      world.spawn(`n${i}`, ({ clock }) => {
        const tick = (): void => void clock.setTimer(10, tick);
        clock.setTimer(i / 10, tick);
        return {};
      });
    }
    expect(eventsPerSecond(world, 30_000)).toBeGreaterThan(50_000);
  });

  test('messages', () => {
    const world = new World({ seed: 1 });
    for (let i = 0; i < 10; i++) {
      world.spawn(`n${i}`, ({ messages, name }) => {
        const port = messages('x');
        const bytes = new Uint8Array(64);
        port.onMessage((from) => port.send(from, bytes));
        if (name === 'n9') for (let peer = 0; peer < 9; peer++) port.send(`n${peer}`, bytes);
        return {};
      });
    }
    expect(eventsPerSecond(world, 30_000)).toBeGreaterThan(50_000);
  });
});
