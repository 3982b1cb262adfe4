import { expect, it } from 'vitest';
import type { ReaderCalls } from '../src/node/threads/messages.ts';
import { type PooledWorker, WorkerPool } from '../src/node/threads/worker-pool.ts';
import { ports } from './support/ports.ts';

const port = {
  postMessage: () => undefined,
  on: () => undefined,
  ref: () => undefined,
  unref: () => undefined,
};

it("heavy work leaves a worker for the same caller's light work, and is not starved", async () => {
  const places = new WorkerPool<ReaderCalls>(() => port, ports.backgroundClock, 8, 6);
  const taken: string[] = [];
  const take = async (name: string): Promise<PooledWorker<ReaderCalls>> => {
    const place = await places.take('caller', undefined, name.startsWith('heavy'));
    taken.push(name);
    return place;
  };
  const heavy = [take('heavy 1'), take('heavy 2'), take('heavy 3'), take('heavy 4')] as const;
  const light = [take('light 1'), take('light 2')] as const;
  (await light[0]).leave();
  await light[1];
  expect(taken).toEqual(['heavy 1', 'heavy 2', 'heavy 3', 'light 1', 'light 2']);
  (await heavy[0]).leave();
  await heavy[3];
  expect(taken.at(-1)).toBe('heavy 4');
});

it('reports how long the oldest caller has waited', async () => {
  let nowMs = 0;
  const clock = { nowMs: () => nowMs, setTimer: () => ({ cancel: () => undefined }) };
  const places = new WorkerPool<ReaderCalls>(() => port, clock, 2);
  const first = await places.take();
  const second = places.take();
  nowMs = 3000;
  expect(places.queuedMs).toBe(3000);
  first.leave();
  await second;
  expect(places.queuedMs).toBe(0);
});
