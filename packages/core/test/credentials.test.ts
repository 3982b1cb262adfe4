import { expect, it } from 'vitest';
import { withoutCredentials } from '../src/index.ts';

it.each([
  ['http://monitor:secret@db:80/healthz', 'http://***@db:80/healthz'],
  ['https://api-key@[::1]/a@b', 'https://***@[::1]/a@b'],
  ['http://monitor:se@cr et@db', 'http://***@db'],
  ['http://monitor:se/cr#et@db/', 'http://***@db/'],
  ['monitor:secret@db:80', '***@db:80'],
  [
    'http://db/healthz?shard=1&api_key=secret&Token=a%20b#c',
    'http://db/healthz?shard=1&api_key=***&Token=***#c',
  ],
])('redacts %s', (name, redacted) => expect(withoutCredentials(name)).toBe(redacted));

it.each(['n1@rack', 'db:5432', 'http://db:80/users/@me', 'http://[::1]:80/?to=a@b', 'user:ann@example.com'])(
  'keeps %s',
  (name) => expect(withoutCredentials(name)).toBe(name),
);
