import { expect, it } from 'vitest';
import { checkSerialOrder, errorText, type Operation, resultText } from '../src/concurrent/serial-order.ts';

const operation = (began: number, ended: number, ...steps: [string, string | null][]): Operation => ({
  client: 'c',
  began,
  ended,
  steps: steps.map(([sql, result]) => ({ sql, result })),
  stopsAtError: false,
});
const insert = 'INSERT INTO items VALUES (1, 5, NULL)';
const [none, one] = [resultText([], 0), resultText([], 1)];
const read = (began: number, ...values: number[]): Operation =>
  operation(began, began + 1, [
    'SELECT v FROM items',
    resultText(
      values.map((value) => [value]),
      0,
    ),
  ]);
const duplicate = operation(2, 3, ['BEGIN', none], [insert, errorText('UNIQUE constraint failed: items.k')]);
const increment = (began: number): Operation =>
  operation(
    began,
    9,
    ['BEGIN', none],
    ['UPDATE items SET v = v + 1 RETURNING v', resultText([[6]], 1)],
    ['COMMIT', none],
  );

it.each([
  ['reads during a write', 'serializable', [operation(1, 9, [insert, one]), read(2), read(4, 5)]],
  [
    'a write with an unknown outcome that is applied late',
    'serializable',
    [operation(1, Infinity, [insert, null]), read(2), read(4, 5)],
  ],
  ['one that is never applied', 'serializable', [operation(1, Infinity, [insert, null]), read(2)]],
  ['a stale read', 'violation', [operation(1, 2, [insert, one]), read(3)]],
  [
    'a duplicate key that a later read does not find',
    'violation',
    [operation(1, 9, [insert, one]), duplicate, read(4)],
  ],
  ['a lost update', 'violation', [operation(1, 2, [insert, one]), increment(3), increment(4)]],
])('a history with %s is: %s', (_name, kind, history) => {
  expect(checkSerialOrder(history).kind).toBe(kind);
});
