import { expect, test } from 'vitest';
import { brief } from '../src/page/run/brief.ts';

test.for([
  [new Date('2001-02-03T04:05:06Z'), '2001-02-03T04:05:06.000Z'],
  [new Date(Number.NaN), 'Invalid Date'],
  [
    new TypeError('card declined', { cause: new Error('timeout') }),
    'TypeError: card declined, caused by Error: timeout',
  ],
  [Object.assign(new Error('no space'), { code: 'ENOSPC' }), 'ENOSPC: no space'],
  [{ url: new URL('https://example.com/a'), rule: /a+/g }, 'url https://example.com/a, rule /a+/g'],
  [[new ArrayBuffer(3), new Float64Array([1.5, 2])], '3 bytes 1.5 2'],
  [new Map([[{ id: 1 }, new Set()]]), 'id 1 none'],
] as const)('%o is shown as %s', ([value, text]) => {
  expect(brief(value)).toBe(text);
});

test('a cycle is marked, and a value that only occurs twice is not', () => {
  const item = { name: 'a' };
  const order = { items: [item, item] as unknown[] };
  order.items.push(order);
  expect(brief(order)).toBe('items name a name a [Circular]');
});

test('a very deep value, and one with exponentially many paths, are cut', () => {
  let [deep, wide]: unknown[] = [0, 0];
  for (let level = 0; level < 100_000; level++) [deep, wide] = [[deep], [wide, wide, wide, wide, wide, wide]];
  expect(brief(deep)).toBe('…');
  expect(brief(wide, 20)).toHaveLength(20);
});
