import { runReadmeExample } from '@cluster/sim/testing/readme';
import { expect, test } from 'vitest';

test('the example of the README runs', () =>
  runReadmeExample(import.meta.dirname, (example, printed) => {
    expect(example.trim().split('\n').length).toBeLessThanOrEqual(12);
    // Our own arrival was before anybody could listen; the next is bob's.
    expect(printed.map(([line]) => line)).toEqual([['bob', 'ann'], 'Joined']);
  }));
