import { join } from 'node:path';
import { expect, test } from 'vitest';
import { balancerWorld, balancerWorldWith, queuesIgnored, runSeeds } from '../src/index.ts';

const failures = join(import.meta.dirname, '../../../.cluster/failures');

test('queries do not pile up at a slow node, which gets traffic again once it is fast', () => {
  const { violations, missing } = runSeeds(balancerWorld, { first: 1, last: 4 }, { failures });
  expect([violations, missing]).toEqual([[], []]);
});

test('a balancer that ignores the queues of the nodes is found', () => {
  const run = (): unknown =>
    balancerWorldWith(queuesIgnored).run(1, { trace: false, started: () => undefined });
  expect(run).toThrow(expect.objectContaining({ invariant: 'queries do not pile up at a slow node' }));
});
