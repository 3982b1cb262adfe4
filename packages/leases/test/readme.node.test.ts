import { runReadmeExample } from '@cluster/sim/testing/readme';
import { expect, it } from 'vitest';

it('the example of the README runs without the manager', () =>
  runReadmeExample(import.meta.dirname, (example, printed) => {
    expect(example).not.toContain('@cluster/manager');
    expect(printed).toEqual([
      ['for two:', null],
      ['a higher token:', true],
    ]);
  }));
