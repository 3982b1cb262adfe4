/** Which runs the search for the turning point tries. */
import type { TraceBreak } from '@cluster/core/support';
import * as lab from '@cluster/worlds/lab';
import { expect, test } from 'vitest';
import { Director } from '../src/page/run/director.ts';
import { OpenRun } from '../src/page/run/open-run.ts';
import { titleOf } from '../src/page/run/titles.ts';
import { isSame, missingFault, variationsOf } from '../src/page/run/variations.ts';
import { direct, scenarios } from '../src/page/scenarios.ts';
import { useSimulator } from '../src/page/simulator.ts';

useSimulator(lab);

/** The faults without which the run passes, in the order in which they are tried. */
function decidingFaults({ log, live }: OpenRun): readonly string[] {
  const broke = log.broke as TraceBreak;
  return [...variationsOf(log, live as lab.WatchedRun, broke)].flatMap((variation) => {
    if (variation.dropped !== null) return [];
    const other = new OpenRun('', lab.openRun(variation.spec));
    other.advance(variation.untilMs);
    return isSame(other.log.broke ?? null, broke) ? [] : [titleOf(log, missingFault(log, other.log))];
  });
}

test.each(scenarios)('"$name" violates an invariant only if its slowdown makes it', (scenario) => {
  const run = direct(scenario);
  run.advance(run.playsUntilMs + 1500);
  const isHerding = scenario.name === 'Herding on a slow node';
  expect(run.log.broke && decidingFaults(run)).toEqual(isHerding ? ['slowdown of n3'] : undefined);
});

test.each([1, 2, 3])('with seed %i, neither a decoy nor the end of a fault is the turning point', (seed) => {
  const director = new Director('', { world: 'balancer', seed, nodes: 5, mutant: 'queuesIgnored' });
  director.pass(300);
  director.do({ type: 'slow', node: 'n1', meanMs: 40 });
  director.pass(50);
  director.do({ type: 'slow', node: 'n1', meanMs: 0 });
  director.pass(250);
  director.do({ type: 'slow', node: 'n3', meanMs: 40 });
  director.pass(200);
  director.do({ type: 'cut', from: 'n1', to: 'n2' });
  director.pass(20_000);
  expect(decidingFaults(director.run)).toEqual(['slowdown of n3']);
});

test.each([{ faults: true }, { faults: [0, 1] }])('the faults of the seed are tried: %j', ({ faults }) => {
  const run = new OpenRun('', lab.openRun({ world: 'balancer', seed: 1, mutant: 'queuesIgnored', faults }));
  run.advanceToBreak();
  expect(decidingFaults(run)).toEqual(['slowdown of n7']);
});
