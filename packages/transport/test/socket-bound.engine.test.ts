import { expect, it } from 'vitest';
import { EngineWorld } from './engine-world.ts';

const type = 64;

it('lets more wait in the socket only while the path delivers it within a millisecond', () => {
  const world = new EngineWorld();
  const { network } = world;
  const [a, b] = [world.boot('a'), world.boot('b')];
  const body = new Uint8Array(65_536);
  let [sent, arrived] = [0, 0];
  b.engine.handle(type, (_bytes, _context, answer) => {
    arrived++;
    answer({ ok: true, value: undefined });
  });
  /** Keeps the queue full. @returns the most that has waited in the socket. */
  const fill = (forMs: number, stepMs: number): number => {
    let most = 0;
    for (let ms = 0; ms < forMs; ms += stepMs) {
      while (a.engine.isReady('b') && a.engine.post('b', type, body)) sent++;
      world.run(stepMs);
      most = Math.max(most, network.unsentBytes);
    }
    return most;
  };
  network.latencyMs = 0.02;
  network.bytesPerMs = 100_000;
  expect(fill(50, 0.1)).toBeLessThanOrEqual(131_072);

  network.bytesPerMs = 2_000_000;
  const onFastPath = fill(10, 0.02);
  expect(onFastPath).toBeGreaterThan(262_144);
  expect(onFastPath).toBeLessThanOrEqual(528 * 1024);

  network.bytesPerMs = 20_000;
  fill(200, 1);
  expect(fill(200, 1)).toBeLessThanOrEqual(131_072);
  world.run(1000);
  expect(arrived).toBe(sent);
});
