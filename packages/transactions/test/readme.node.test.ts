import { runReadmeExample } from '@cluster/sim/testing/readme';
import { expect, it } from 'vitest';

it('the example of the README runs without the manager', () =>
  runReadmeExample(import.meta.dirname, async (example, printed) => {
    expect(example).not.toContain('@cluster/manager');
    await expect.poll(() => printed).toEqual([[7]]);
  }));
