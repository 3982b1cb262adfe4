import { expect, test } from 'vitest';
import { shortNames, withShortNames } from '../src/page/views/short-names.ts';

const labelsOf = (names: string): string => [...shortNames(names.split(' ')).values()].join(' ');

test.for([
  ['n1 orders-0', 'n1 orders-0'],
  ['orders-7d9f8b6c5d-x2k4p orders-7d9f8b6c5d-9qzwt', '…x2k4p …9qzwt'],
  ['orders-db-0 orders-db-1 orders-db-10', '…db-0 …db-1 …db-10'],
  ['orders-0.orders.default.svc orders-1.orders.default.svc', 'orders-0 orders-1'],
  ['10.0.12.7:7946 10.0.13.7:7946', '10.0.12 10.0.13'],
  ['orders-db-0 orders-db-1 billing-db-0', 'ord…db-0 ord…db-1 bil…db-0'],
  ['orders-eu-west-1a-db-0 orders-us-east-1a-db-0 orders-us-east-1a-db-1', 'order…#1 order…#2 order…#3'],
] as const)('%s are shortened to %s', ([names, labels]) => {
  expect(labelsOf(names)).toBe(labels);
});

test('names in a text are shortened, also one that begins with another', () => {
  const names = ['orders-db-1', 'orders-db-10'];
  expect(withShortNames('orders-db-10 votes for orders-db-1', names)).toBe('…db-10 votes for …db-1');
});
