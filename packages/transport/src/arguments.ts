/** Validates the arguments of the transport's calls before they have any effect. */
import { CallChecks, rules, waitRules } from '@cluster/core/support';
import { priorities } from './peer/outgoing.ts';

const message = { priority: rules.oneOf(priorities), traceparent: rules.text, compress: rules.flag };
const forPeers = {
  accepts: (value: unknown) => rules.flag.accepts(value) || rules.callable.accepts(value),
  expected: 'true, false or a function',
};
const handler = { roles: rules.list, limit: rules.any, lent: rules.flag, compress: forPeers };

export const calls = new CallChecks('TRANSPORT_ARGUMENT_INVALID', {
  arguments: {
    to: rules.name,
    typeId: rules.whole(1, 0xffff),
    bytes: rules.bytes,
    handler: rules.callable,
    schema: rules.supplied('safeParse'),
    directory: rules.supplied('lookup'),
  },
  options: {
    request: { ...message, ...waitRules },
    send: { ...message, ...waitRules, ack: rules.oneOf(['handled', 'received']) },
    post: message,
    ready: waitRules,
    ping: waitRules,
    write: waitRules,
    openStream: { ...waitRules, priority: message.priority, traceparent: rules.text },
    handle: handler,
    handleStream: { ...handler, keepOpen: rules.flag },
  },
});
