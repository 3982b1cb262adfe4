/** Validates the arguments of session calls, on nodes and clients, before they have any effect. */
import type { CallOptions } from '@cluster/core';
import { CallChecks, rules, type ValueRule, waitRules } from '@cluster/core/support';
import { requestBytesMax } from '../limits.ts';
import { sessionIdLengthMax } from '../slots/slot-of.ts';

// UTF-8 replaces a lone surrogate with another character, so the owner would look up a different session.
const isSessionId = (value: unknown): boolean =>
  typeof value === 'string' && value !== '' && value.length <= sessionIdLengthMax && value.isWellFormed();
const sessionId: ValueRule = {
  accepts: isSessionId,
  expected: `a well-formed string of 1 to ${sessionIdLengthMax} characters`,
};
const request: ValueRule = {
  accepts: (value) => rules.bytes.accepts(value) && (value as Uint8Array).length <= requestBytesMax,
  expected: `a Uint8Array of at most ${requestBytesMax} bytes`,
};

const eventNumber: ValueRule = {
  accepts: (value) => Number.isSafeInteger(value) && (value as number) >= 0,
  expected: 'an event number, or 0 for all retained events',
};

/** Validates the arguments of session calls. */
export const sessionCalls = new CallChecks('MANAGER_ARGUMENT_INVALID', {
  arguments: { sessionId, request, open: rules.callable, toNodeId: rules.name },
  options: {
    'sessions.call': waitRules,
    'sessions.end': waitRules,
    'sessions.listen': { after: eventNumber, signal: waitRules.signal },
    'sessions.list': waitRules,
    'sessions.get': waitRules,
    'sessions.migrate': waitRules,
  },
});

/** The options of a call that was given none. */
export const noOptions: CallOptions = {};

/** A fast check that accepts nearly all calls. What it does not accept may still be valid, and needs the full validation. */
export function isUsualCall(id: unknown, body: unknown, options: CallOptions): boolean {
  for (const name in options) if (name !== 'timeoutMs') return false;
  return (
    isSessionId(id) &&
    body instanceof Uint8Array &&
    body.length <= requestBytesMax &&
    (options === noOptions || (typeof options?.timeoutMs === 'number' && options.timeoutMs > 0))
  );
}
