import { decodeTrace } from '@cluster/core';
import { expect, test } from 'vitest';
import { parseBreakpoint } from '../src/breakpoint.ts';
import { BreakpointSearch } from '../src/breakpoint-search.ts';
import { toyTrace } from './testing.ts';

const steps = decodeTrace(toyTrace()).records.filter((record) => record.kind === 'step');

function search(text: string, count = Infinity): BreakpointSearch {
  const one = new BreakpointSearch(parseBreakpoint(text));
  for (const step of steps.slice(0, count)) one.add(step);
  return one;
}

test.each([
  ['state=circlng', 'The run has no state "circlng"; did you mean "circling"?'],
  ['transition=drak->*', 'The run has no state "drak"; did you mean "dark"?'],
  ['event=light', 'The run has no event "light"; did you mean "LIGHT"?'],
  ['event=rythm', 'The run has no event "rythm"; did you mean "rhythm"?'],
  ['guard=isTird', 'The run has no guard "isTird"; did you mean "isTired"?'],
  ['machine=toy.lmap', 'The run has no machine "toy.lmap"; did you mean "toy.lamp"?'],
  ['machine=moth', 'The run has no machine "moth"; did you mean "moth1"?'],
  ['machine=toy.moth/mot1', 'The run has no machine "toy.moth/mot1"; did you mean "toy.moth/moth1"?'],
  ['node=N1', 'The run has no node "N1"; did you mean "n1"?'],
  ['node=n9', 'The run has no node "n9", only n1, n2.'],
])('%s is never hit, and gets the nearest name', (text, hint) => {
  expect(search(text).explain()).toBe(`The breakpoint "${text}" is never hit. ${hint}`);
});

test('names that exist, but never occur together, get no suggestion', () => {
  const one = search('machine=moth1 state=lit');
  expect([one.isHit, one.hasUnknownName]).toEqual([false, false]);
  expect(one.explain()).toBe('The breakpoint "machine=moth1 state=lit" is never hit.');
});

test('a guard that only the definition of a machine has so far is not unknown', () => {
  expect(search('guard=isTired', 3)).toMatchObject({ isHit: false, hasUnknownName: false });
  expect(search('guard=isTired').isHit).toBe(true);
});
