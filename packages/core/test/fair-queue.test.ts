import { expect, it } from 'vitest';
import { FairQueue, Shares } from '../src/support.ts';

it('a fair queue serves callers round-robin, regardless of their backlog', () => {
  const queue = new FairQueue<string>();
  for (const item of ['a1', 'a2', 'a3', 'b1', 'a4', 'c1', 'c2']) queue.push(item.charAt(0), item);
  expect([...queue.heads()]).toEqual(['a1', 'b1', 'c1']);
  expect(queue.remove('a', 'a3')).toBe(true);
  expect(queue.remove('a', 'a3')).toBe(false);
  expect(queue.shift((caller) => caller !== 'a')).toBe('b1');
  const order: (string | undefined)[] = [];
  while (queue.size > 0) order.push(queue.shift());
  expect(order).toEqual(['a1', 'c1', 'a2', 'c2', 'a4']);
  expect(queue.shift()).toBeUndefined();
});

it('a greedy caller gets half of the capacity, and later callers still get a share', () => {
  const shares = new Shares(100);
  const takeAll = (caller: string): number => {
    while (shares.fits(caller)) shares.add(caller);
    return shares.of(caller);
  };
  expect(['a', 'b', 'c'].map(takeAll)).toEqual([50, 25, 12]);
  shares.remove('a', 50);
  expect(shares.of('a')).toBe(0);
  expect(takeAll('b')).toBe(44);
  expect(shares.total).toBe(56);
  // The first one may be larger than what it would leave free.
  expect(shares.fits('d', 44)).toBe(true);
  expect(shares.fits('d', 45)).toBe(false);
});
