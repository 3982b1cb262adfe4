import { Prng } from '@cluster/core';
import { describe, expect, it } from 'vitest';
import {
  type AnomalyName,
  checkListAppend,
  objectionsTo,
  reportOn,
  type Step,
  type Transaction,
} from '../src/history.ts';

/** Steps as text: `x+a` appends a to the list x, and `x=ab` reads [a, b]. Without times, all transactions overlap. */
function history(...lines: readonly (string | readonly [string, Partial<Transaction>])[]): Transaction[] {
  return lines.map((line, at) => {
    const [text, more] = typeof line === 'string' ? [line, {}] : line;
    const steps = text
      .split(' ')
      .filter(Boolean)
      .map((step): Step => {
        const [key, value] = [step.codePointAt(0) ?? 0, step.slice(2)];
        return step[1] === '+' ? ['append', key, value] : ['read', key, value.split('').filter(Boolean)];
      });
    return { id: `T${at + 1}`, steps, call: 0, return: 100, status: 'ok', ...more };
  });
}

const early = { call: 0, return: 1 };
const late = { call: 2, return: 3 };
const namesIn = (transactions: readonly Transaction[]): AnomalyName[] =>
  checkListAppend(transactions).anomalies.map(({ name }) => name);

describe('an injected anomaly is found', () => {
  it.each<[string, AnomalyName[], Transaction[]]>([
    ['writes in opposite orders', ['G0'], history('x+a y+b', 'x+c y+d', 'x=ac y=db')],
    ['an aborted read', ['G1a'], history(['x+a', { status: 'fail' }], 'x=a')],
    ['an intermediate read', ['G1b', 'G-single'], history('x+a x+b', 'x=a', 'x=ab')],
    ['circular information flow', ['G1c'], history('x+a y=b', 'y+b x=a')],
    ['read skew', ['G-single'], history('x+a y+b', 'x=a y=')],
    ['a lost update', ['G-single'], history('x= x+a', 'x= x+b', 'x=ab')],
    ['write skew', ['G2'], history('x= y+a', 'y= x+b')],
    ['a long fork', ['G2'], history('x+a', 'y+b', 'x=a y=', 'x= y=b')],
    ['a stale read', ['G-single-realtime'], history(['x+a', early], ['x=', late], 'x=a')],
    ['a read that goes back in time', ['G-single-realtime'], history('x+a', ['x=a', early], ['x=', late])],
    ['a read from the future', ['G1c-realtime'], history(['x=a', early], ['x+a', late])],
    ['writes against their real-time order', ['G0-realtime'], history(['x+a', early], ['x+b', late], 'x=ba')],
    ['a lost append', ['lost', 'G-single-realtime'], history(['x+a', early], ['x+b', early], ['x=b', late])],
    ['a lost list', ['lost', 'G-single-realtime'], history(['x+a', early], ['', { ...late, isScan: true }])],
    ['a duplicate', ['duplicate'], history('x+a', 'x=aa')],
    ['a changed element', ['garbage'], history('x+a', 'x=b')],
    ['diverged replicas', ['incompatible-order'], history('x+a', 'x+b', 'x=ab', 'x=ba')],
    ['a missed own write', ['internal'], history('x+a x=')],
    ['a read of a later own write', ['internal'], history('x=a x+a')],
    ['a non-repeatable read', ['internal'], history('x+a', 'x= x=a')],
    [
      'half of a transaction of unknown outcome',
      ['G-single'],
      history(['x+a y+b', { status: 'info' }], 'x=a y=', 'y=b'),
    ],
  ])('%s', (_, names, transactions) => {
    expect(namesIn(transactions)).toEqual(names);
  });

  it('and reported with its cycle', () => {
    const text = history('x= y+a', 'y= x+b').map((transaction) => JSON.stringify(transaction));
    expect(objectionsTo(reportOn(text.join('\n')))).toEqual([
      'not strictly serializable: G2: T1 -rw-> T2 -rw-> T1',
    ]);
  });
});

it.each<[string, Transaction[]]>([
  ['a concurrent read that misses a write', history('x+a', 'x=', 'x=a')],
  ['an unknown write that never happens', history(['x+a', { ...early, status: 'info' }], ['x=', late])],
  ['an unknown write that happens late', history(['x+a', { ...early, status: 'info' }], ['x=', late], 'x=a')],
  ['a read of own writes', history('x+a', 'x=a x+b x=ab x+c x=abc')],
  ['a read that begins as a write returns', history(['x+a', early], ['x=', { call: 1, return: 2 }], 'x=a')],
])('%s is not an anomaly', (_, transactions) => {
  expect(namesIn(transactions)).toEqual([]);
});

it('the completion of a transaction replaces its invocation, and an invalid line is reported', () => {
  const [done, read] = history('x+a', 'x=a');
  const lines = [{ ...done, status: 'info', return: null }, read, done].map((line) => JSON.stringify(line));
  expect(reportOn(lines.join('\n'))).toMatchObject({
    operations: 2,
    acknowledgedWrites: 1,
    unknownOutcomes: 0,
  });
  expect(() => reportOn([...lines, '{"steps":1}'].join('\n'))).toThrow(/Line 4/);
});

describe('on random histories', () => {
  /** Each transaction takes effect at one moment between its call and its return, and reads a snapshot that is `lag` transactions old. */
  function generate(seed: number, count: number, lagMax: number): Transaction[] {
    const prng = Prng.fromSeed(seed, 'lists');
    const lists = new Map<number, { readonly at: number; readonly element: string }[]>();
    return Array.from({ length: count }, (_, at) => {
      const snapshot = at - prng.between(0, lagMax);
      const steps = Array.from({ length: prng.between(1, 3) }, (__, step): Step => {
        const key = Math.floor(at / 20) + prng.below(2);
        const list = lists.get(key) ?? [];
        lists.set(key, list);
        const seen = list.filter((item) => item.at < snapshot || item.at === at);
        if (prng.chance(0.5)) return ['read', key, seen.map(({ element }) => element)];
        list.push({ at, element: `${at}.${step}` });
        return ['append', key, `${at}.${step}`];
      });
      return { id: `T${at}`, steps, call: at - prng.below(3), return: at + prng.below(3), status: 'ok' };
    });
  }

  /** Tries every serial order that respects real time. */
  function isSerializable(
    rest: readonly Transaction[],
    lists: ReadonlyMap<number, string> = new Map(),
  ): boolean {
    if (rest.length === 0) return true;
    return rest.some((next) => {
      if (rest.some((other) => (other.return ?? Infinity) < next.call)) return false;
      const after = new Map(lists);
      const fits = next.steps.every((step) =>
        step[0] === 'append'
          ? after.set(step[1], `${after.get(step[1]) ?? ''}${step[2]},`)
          : (after.get(step[1]) ?? '') === step[2]?.map((element) => `${element},`).join(''),
      );
      return (
        fits &&
        isSerializable(
          rest.filter((other) => other !== next),
          after,
        )
      );
    });
  }

  it('the verdict matches an exhaustive search', () => {
    const verdicts = Array.from({ length: 500 }, (_, seed) => {
      const transactions = generate(seed, 6, seed % 3);
      const isValid = isSerializable(transactions);
      expect([seed, namesIn(transactions).length === 0]).toEqual([seed, isValid]);
      return isValid;
    });
    expect(new Set(verdicts).size).toBe(2);
  });

  it('a long serial history has no anomaly', () => {
    expect(namesIn(generate(1, 20_000, 0))).toEqual([]);
  });
});
