import { expect, it } from 'vitest';
import { Prng, Workers } from '../src/index.ts';
import { VirtualClock } from './virtual-clock.ts';

const p99 = (times: readonly number[]): number =>
  times.toSorted((a, b) => a - b)[Math.floor(0.99 * times.length)] ?? 0;

/** Four workers at 70% load: 95% of the statements take 3 ms, the others 200. @returns the p99 of both. */
async function run(lightFirst: boolean): Promise<{ readonly light: number; readonly heavy: number }> {
  const clock = new VirtualClock();
  const workers = new Workers({ count: 4, clock, lightFirst });
  const prng = Prng.fromSeed(3);
  const took = { light: [] as number[], heavy: [] as number[] };
  for (let i = 0; i < 8000; i++) {
    const kind = prng.chance(0.05) ? 'heavy' : 'light';
    const startMs = clock.nowMs();
    const work = () =>
      new Promise<void>((done) => clock.setTimer(prng.exponential(kind === 'heavy' ? 200 : 3), done));
    void workers.run(kind, work).then(() => took[kind].push(clock.nowMs() - startMs));
    const untilMs = clock.nowMs() + prng.exponential(4.6);
    while (clock.nowMs() < untilMs) {
      clock.runUntil(Math.min(clock.nowMs() + 1, untilMs));
      // A response lets the next statement begin.
      for (let step = 0; step < 6; step++) await Promise.resolve();
    }
  }
  return { light: p99(took.light), heavy: p99(took.heavy) };
}

it('heavy statements leave one worker for light ones, which then wait far less', async () => {
  const [plain, kept] = [await run(false), await run(true)];
  expect(kept.light).toBeLessThan(plain.light / 2);
  expect(kept.heavy).toBeLessThan(plain.heavy * 1.5);
});

it('a pool without workers is rejected', () => {
  const clock = new VirtualClock();
  expect(() => new Workers({ count: 0, clock })).toThrow('must be an integer above 0 (it is 0)');
});

it('an abandoned statement is not run, and others take its place in the queue', async () => {
  const clock = new VirtualClock();
  const workers = new Workers({ count: 1, clock });
  let finish = (): void => undefined;
  const first = workers.run('a', () => new Promise<void>((done) => (finish = done)));
  const abort = new AbortController();
  const reasonOf = (run: Promise<unknown>): Promise<unknown> => run.then(String, (error: unknown) => error);
  const refused = reasonOf(workers.run('b', () => Promise.resolve('b'), abort.signal));
  const failing = reasonOf(workers.run('c', () => Promise.reject(new Error('c fails'))));
  const last = workers.run('d', () => Promise.resolve('d'));
  expect(workers.load()).toEqual({ queueDepth: 3, utilization: 1 });
  abort.abort();
  expect(await refused).toMatchObject({ code: 'MANAGER_ABORTED' });
  finish();
  await first;
  expect(await failing).toMatchObject({ message: 'c fails' });
  expect(await last).toBe('d');
  expect(workers.load()).toEqual({ queueDepth: 0, utilization: 0 });
});
