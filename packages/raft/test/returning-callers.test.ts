/** A replica waits for callers that it has answered together, as long as that pays. */
import { describe, expect, it } from 'vitest';
import { ReturningCallers } from '../src/returning-callers.ts';
import { TestGroup } from './support/group.ts';

/** Three nodes whose leader has just answered five proposals. */
function afterFive() {
  const due: (() => void)[] = [];
  const later = (run: () => void): void => void due.push(run);
  const group = new TestGroup(['a', 'b', 'c'], { afterTurn: later, afterPoll: later });
  const { name, replica } = group.electLeader();
  const endTurn = (): void => {
    for (let run = due.shift(); run !== undefined; run = due.shift()) run();
  };
  const propose = (count: number): void => {
    for (let at = 0; at < count; at++) group.propose(name, 'x');
    endTurn();
  };
  propose(5);
  const { lastIndex } = replica.core;
  while (replica.core.appliedIndex < lastIndex) {
    group.clock.advance(1);
    endTurn();
  }
  return { clock: group.clock, propose, appended: () => replica.core.lastIndex - lastIndex };
}

describe('a leader that has answered five proposals together', () => {
  it('appends the next five together, although they come in pieces', () => {
    const { propose, appended } = afterFive();
    propose(2);
    propose(2);
    expect(appended()).toBe(0);
    propose(1);
    expect(appended()).toBe(5);
  });

  it('waits no longer than a millisecond for those that do not come', () => {
    const { clock, propose, appended } = afterFive();
    propose(2);
    clock.advance(0.9);
    propose(2);
    expect(appended()).toBe(0);
    clock.advance(0.1);
    expect(appended()).toBe(4);
  });

  it('does not make a single proposal wait', () => {
    const { propose, appended } = afterFive();
    propose(1);
    expect(appended()).toBe(1);
  });
});

/** The rounds with a wait. In each, four callers are answered after 1 ms, two are back at once, and more after some time. */
function waitsIn(rounds: number, rest: (round: number) => { come: number; afterMs: number }): number[] {
  const callers = new ReturningCallers();
  return Array.from({ length: rounds }, (_, round) => round).filter((round) => {
    for (let caller = 0; caller < 4; caller++) callers.answered(1);
    const waits = callers.awaits(2, round * 10);
    const { come, afterMs } = waits ? rest(round) : { come: 0, afterMs: 0 };
    callers.began(2 + come, round * 10 + afterMs);
    return waits;
  });
}

describe('the wait for callers', () => {
  const soon = { come: 2, afterMs: 0.5 };

  it('is made in every round while all come soon', () => {
    expect(waitsIn(5, () => soon)).toEqual([0, 1, 2, 3, 4]);
  });

  it.each([
    ['never comes', { come: 1, afterMs: 0.5 }],
    ['comes late', { come: 2, afterMs: 0.6 }],
  ])('becomes rare when one %s', (_, rest) => {
    expect(waitsIn(700, () => rest)).toEqual([0, 2, 8, 30, 116, 372, 628]);
  });

  it('is left out only once when callers are late now and then', () => {
    const waits = waitsIn(9, (round) => (round % 4 === 1 ? { come: 0, afterMs: 1 } : soon));
    expect(waits).toEqual([0, 1, 3, 4, 5, 7, 8]);
  });
});
