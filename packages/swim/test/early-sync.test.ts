import { expect, test } from 'vitest';
import { alive, CoreRig } from './core-rig.ts';

/** The seconds in which a member starts a push/pull, if it learns of `growth[i]` new members at second i. */
function pushPullSeconds(size: number, growth: readonly number[]): number[] {
  const names = Array.from({ length: size }, (_, i) => `old${i}`);
  const rig = CoreRig.with(names, { pushPullPeriodMs: 3_600_000 });
  rig.answering = true;
  rig.run(2000);
  const seconds: number[] = [];
  for (let second = 0; second < 40; second++) {
    rig.take();
    rig.hear(...Array.from({ length: growth[second] ?? 0 }, (_, i) => alive(`new${second}.${i}`)));
    rig.run(500);
    // The second half of a burst arrives after the first push/pull was scheduled.
    if (growth[second] !== undefined) rig.hear(alive(`late${second}`));
    rig.run(500);
    if (rig.said('startExchange').length > 0) seconds.push(second + 1);
  }
  return seconds;
}

test('a burst of joins starts push/pulls on an older member, until the pool stops growing', () => {
  expect(pushPullSeconds(40, [10])).toEqual([1, 3]);
});

test('the backoff is capped while the burst lasts', () => {
  expect(pushPullSeconds(10, Array<number>(10).fill(4))).toEqual([1, 3, 7, 11, 15]);
});

test('a few joins start no push/pull in a large pool', () => {
  expect(pushPullSeconds(100, [5])).toEqual([]);
});
