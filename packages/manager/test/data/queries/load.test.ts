import type { Database } from '@cluster/transactions';
import { expect, it } from 'vitest';
import { LoadMeter } from '../../../src/data/queries/reads/load.ts';

const meter = (load?: Database['load']) =>
  new LoadMeter((load === undefined ? {} : { load }) as Database, () => 0.25);

it('reports the operations in flight when the database reports no queue length', () => {
  const load = meter();
  load.inFlight++;
  expect(load.report()).toEqual({ queueDepth: 1, inFlight: 1, utilization: 0.25 });
  load.inFlight--;
  expect(load.report()).toEqual({ queueDepth: 0, inFlight: 0, utilization: 0.25 });
});

it('uses the values that the database reports, and ignores non-numeric ones', () => {
  expect(meter(() => ({ queueDepth: 7, utilization: 0.9 })).report()).toMatchObject({
    queueDepth: 7,
    utilization: 0.9,
  });
  for (const wrong of [Number.NaN, -1, Infinity])
    expect(meter(() => ({ queueDepth: wrong, utilization: wrong })).report()).toEqual({
      queueDepth: 0,
      inFlight: 0,
      utilization: 0.25,
    });
});
