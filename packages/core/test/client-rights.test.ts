import { expect, it } from 'vitest';
import { clientsSchema, type ClientWish, missingRight } from '../src/support.ts';

const clients = clientsSchema.parse({
  report: { may: 'read', metadata: true },
  shop: { databases: ['orders'], sessions: true },
  '*': { may: 'nothing' },
});
const inMain = { database: 'main' } as const;

it.each<[string, ClientWish]>([
  ['report', { to: 'read', ...inMain }],
  ['report', { to: 'metadata' }],
  ['shop', { to: 'write', database: 'orders' }],
  ['shop', { to: 'sessions' }],
])('%s may %j', (name, wish) => {
  expect(missingRight(clients, name, wish)).toBeNull();
});

it.each<[string, ClientWish, string]>([
  ['report', { to: 'write', ...inMain }, "`clients['report'].may` is 'read'"],
  ['report', { to: 'sessions' }, "`clients['report'].sessions` is not true"],
  ['shop', { to: 'read', ...inMain }, "`clients['shop'].databases` lists only orders"],
  ['constructor', { to: 'read', ...inMain }, "`clients['*'].may` is 'nothing'"],
])('%s, trying to %j, is told which permission is missing and where: %s', (name, wish, missing) => {
  expect(missingRight(clients, name, wish)).toContain(missing);
});

it('without rules every client may do everything, and with rules only the listed clients', () => {
  expect(missingRight(undefined, 'any', { to: 'write', ...inMain })).toBeNull();
  expect(missingRight(undefined, 'any', { to: 'changes', database: 'main' })).toContain(
    'does not grant that permission',
  );
  expect(missingRight({}, 'any', { to: 'read', ...inMain })).toContain('no entry for its name or for `*`');
});
