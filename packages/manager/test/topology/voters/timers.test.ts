import { describe, expect, it } from 'vitest';
import { CatchUp } from '../../../src/topology/voters/catch-up.ts';
import { Downtimes } from '../../../src/topology/voters/downtimes.ts';

describe('the downtime of a member', () => {
  const down = { id: 'a', isUp: false, incarnation: 1 };

  it.each([
    ['continues after an election', down, false, 600],
    [
      'continues while a new leader has not heard from it',
      { ...down, isUp: true, isUnheard: true },
      false,
      600,
    ],
    ['continues after gossip has dropped it', { id: 'a', isUp: false }, false, 600],
    ['continues at a leader while it restarts without responding', { ...down, incarnation: 2 }, true, 600],
    ['restarts if it may have been up unobserved', { ...down, incarnation: 2 }, false, 0],
    ['ends when it responds', { ...down, isUp: true }, true, undefined],
  ])('%s', (_title, next, hasLed, expected) => {
    const downtimes = new Downtimes();
    downtimes.update([down], 500, false);
    downtimes.update([down], 500, false);
    downtimes.update([next], 100, hasLed);
    expect(downtimes.of('a')).toBe(expected);
  });
});

describe('a staged learner', () => {
  /** Stages `a` until it is stalled, and removes it. @returns after how many seconds; 100 if never. */
  function attempt(
    catchUp: CatchUp,
    backlogAt: (second: number) => readonly [number, number],
    spares: readonly string[] = [],
  ): number {
    const others = spares.map((id) => ({ id, role: 'spare', isUp: true }));
    let second = 0;
    for (; second < 100 && !catchUp.isStalled('a'); second++) {
      const [entries, snapshotBytes] = backlogAt(second);
      catchUp.update(
        [{ id: 'a', role: 'staged', isUp: true, backlog: { entries, snapshotBytes } }, ...others],
        1,
        1000,
      );
    }
    catchUp.update([{ id: 'a', role: 'spare', isUp: true }], 1, 0);
    return second;
  }

  it.each<[string, (second: number) => readonly [number, number], number]>([
    ['stalls if it falls further behind', (second) => [50 + second, Infinity], 10],
    ['stalls if its transfer keeps starting again', (second) => [50, 100 - (second % 3)], 13],
    ['may replay the log slowly', (second) => [500 - second, Infinity], 100],
    ['may receive a snapshot slowly', (second) => [50 + second, 500 - second], 100],
    [
      'may install a snapshot for as long as its transfer took',
      (second) => [50, Math.max(0, 29 - second)],
      60,
    ],
  ])('%s', (_title, backlogAt, seconds) => {
    expect(attempt(new CatchUp(10_000), backlogAt)).toBe(seconds);
  });

  it('gets twice the time in each attempt, unless an untried spare waits', () => {
    const catchUp = new CatchUp(10_000);
    const seconds = [[], [], [], ['b']].map((spares) => attempt(catchUp, () => [50, 0], spares));
    expect([seconds, catchUp.failuresOf('a')]).toEqual([[10, 20, 40, 10], 4]);
  });
});
