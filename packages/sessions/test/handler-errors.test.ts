import { expect, test } from 'vitest';
import { sessionsError } from '../src/errors.ts';
import { decodeFailure, encodeFailure } from '../src/wire/call-wire.ts';

const received = (cause: unknown, message = 'Session room: no seat is free.') =>
  decodeFailure(encodeFailure(sessionsError('MANAGER_SESSION_FAILED', message, { cause })));

test.each([
  ['ROOM_FULL', 'ROOM_FULL', undefined],
  [409, '409', undefined],
  ['ROOM_FULL', 'ROOM_FULL', 'x'.repeat(20_000)],
])("the code %s of a handler's error reaches the caller in `cause`", (code, expected, message) => {
  expect(received(Object.assign(new Error('no seat is free'), { code }), message)).toMatchObject({
    code: 'MANAGER_SESSION_FAILED',
    cause: { code: expected },
  });
});

test('an error without a code has no cause', () => {
  expect(received(new Error('no seat is free')).cause).toBeUndefined();
});
