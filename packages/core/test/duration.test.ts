import { expect, it } from 'vitest';
import { formatDuration } from '../src/support.ts';

it.each([
  [3999.542075000005, '4000 ms'],
  [30_000, '30000 ms'],
  [12.4, '12 ms'],
  [9.96, '10 ms'],
  [2.54, '2.5 ms'],
  [5, '5 ms'],
  [0.4321, '0.43 ms'],
  [0.001234, '0.0012 ms'],
  [4.5e-13, '<0.001 ms'],
  [0, '0 ms'],
  [-0.4321, '-0.43 ms'],
  [Infinity, 'Infinity ms'],
  [NaN, 'NaN ms'],
])('a duration of %d ms reads "%s"', (ms, text) => {
  expect(formatDuration(ms)).toBe(text);
});

it.each([
  [60_000, '60 s'],
  [12_549.9, '12.5 s'],
  [999.7, '1 s'],
  [30.2, '30 ms'],
])('in seconds, a duration of %d ms reads "%s"', (ms, text) => {
  expect(formatDuration(ms, 's')).toBe(text);
});
