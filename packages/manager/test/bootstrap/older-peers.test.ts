// A node of 0.3 has no handler for bootstrap requests.
import { expect, it } from 'vitest';
import { RemoteHandlerError } from '@cluster/transport';
import { isUnknownType } from '../../src/errors.ts';

it('a missing handler is recognised by the remote code', () => {
  expect(isUnknownType(new RemoteHandlerError('old', 'TRANSPORT_UNKNOWN_TYPE', 'no handler'))).toBe(true);
  expect(isUnknownType(new RemoteHandlerError('old', 'MANAGER_NOT_RUNNING', 'stopped'))).toBe(false);
});
