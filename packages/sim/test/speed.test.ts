import { describe, expect, test } from 'vitest';
import { World } from '../src/index.ts';

/** Runs the world, and prints and returns its events per second. */
function measure(name: string, world: World, virtualMs: number): number {
  const startMs = performance.now();
  world.runFor(virtualMs);
  const perSecond = world.steps / ((performance.now() - startMs) / 1000);
  console.log(`${name}: ${Math.round(perSecond / 1000)} thousand events a second (${world.steps} events)`);
  return perSecond;
}

// Informational figures. They depend on the load of a shared machine, so the threshold is far below the usual value.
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
    expect(measure('timers', world, 30_000)).toBeGreaterThan(50_000);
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
    expect(measure('messages', world, 30_000)).toBeGreaterThan(50_000);
  });
});
