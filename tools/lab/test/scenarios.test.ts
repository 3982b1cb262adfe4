import * as lab from '@cluster/worlds/lab';
import { expect, test } from 'vitest';
import { Director } from '../src/page/run/director.ts';
import { scenarios } from '../src/page/scenarios.ts';
import { useSimulator } from '../src/page/simulator.ts';

useSimulator(lab);

test.each(scenarios)('$name occurs with the seed that the page uses', ({ name, spec, play }) => {
  expect(play(new Director(name, spec))).toBe(true);
});
