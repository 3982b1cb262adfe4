/** A built-in handler responds to its kind of message, but has no use for the data that an application puts into one. */
import type { Logger } from '@cluster/core';
import type { MessageKind } from './messages.ts';

/** Returns a function for the built-in handler to call when it drops `entries`. Only the first call logs. */
export function ignoredPayloadWarning(logger: Logger, kind: MessageKind): (from: string) => void {
  let hasWarned = false;
  return (from) => {
    if (hasWarned) return;
    hasWarned = true;
    logger.log(
      'warn',
      `ignoring the entries of ${kind} messages: register a handler with onMessage('${kind}', handler)`,
      { from },
    );
  };
}
