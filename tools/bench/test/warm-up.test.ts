import { expect, it } from 'vitest';
import { untilSteady } from '../src/measure.ts';

it.each([
  ['a steady load', () => 100, 20_000, 6],
  ['a load that speeds up for ten seconds', (second: number) => 100 * Math.min(second, 10), 20_000, 15],
  ['a load that keeps speeding up', (second: number) => 2 ** second, 20_000, 20],
  ['a quick run', () => 100, 0, 0],
])('the warm-up of %s ends after the right time', async (_, rateAt, limitMs, expected) => {
  let seconds = 0;
  await untilSteady(async () => rateAt(++seconds), limitMs);
  expect(seconds).toBe(expected);
});
