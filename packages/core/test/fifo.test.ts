import { expect, test } from 'vitest';
import { Prng } from '../src/index.ts';
import { Fifo } from '../src/support.ts';

test('a fifo returns items in insertion order, over many cycles', () => {
  const fifo = new Fifo<number>();
  const prng = Prng.fromSeed(3);
  const got: unknown[] = [];
  let put = 0;
  for (let step = 0; step < 10_000; step++) {
    if (prng.chance(0.52)) fifo.push(put++);
    else if (fifo.size > 0) got.push(fifo.shift());
    expect(fifo.size).toBe(put - got.length);
  }
  expect(got).toEqual(got.map((_, at) => at));
});
