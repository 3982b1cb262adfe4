/** Validates the arguments of a member's calls before they have any effect. */
import { CallChecks, rules, type ValueRule } from '@cluster/core/support';

const payload: ValueRule = {
  accepts: (value) => rules.text.accepts(value) || rules.bytes.accepts(value),
  expected: 'a string or a Uint8Array',
};
const address: ValueRule = {
  accepts: (value) => {
    const { host, port } = (value ?? {}) as { readonly host?: unknown; readonly port?: unknown };
    return rules.name.accepts(host) && rules.whole(0, 65_535).accepts(port);
  },
  expected: 'an address, { host, port }',
};
const seeds: ValueRule = {
  accepts: (value) => [value].flat().every((one) => typeof one === 'string' || address.accepts(one)),
  expected: '"host:port", { host, port }, or an array of them',
};
const tags: ValueRule = {
  accepts: (value) =>
    typeof value === 'object' &&
    value !== null &&
    !Array.isArray(value) &&
    Object.values(value).every((one) => typeof one === 'string'),
  expected: 'an object with string values',
};
const object: ValueRule = {
  accepts: (value) => typeof value === 'object' && value !== null && !Array.isArray(value),
  expected: 'an object',
};
const signal = { signal: rules.signal };

export const calls = new CallChecks('SWIM_ARGUMENT_INVALID', {
  arguments: {
    address,
    change: rules.oneOf(['install', 'use', 'remove']),
    handler: rules.callable,
    join: seeds,
    key: rules.text,
    member: rules.name,
    name: rules.text,
    options: object,
    payload,
    ports: object,
    seeds,
    swim: rules.supplied('members'),
    tag: rules.name,
    target: rules.supplied('setEndpoints'),
    tags,
    to: address,
    value: payload,
  },
  options: {
    join: { ...signal, retry: rules.flag },
    changeKey: signal,
    changePoolKey: signal,
    forget: { redial: rules.flag },
    leave: signal,
    sendEvent: { coalesce: rules.flag },
    syncEndpoints: { names: rules.flag, excludeSelf: rules.flag },
    ping: { ...signal, count: rules.whole(1, 1000), timeoutMs: rules.timeoutMs },
    query: {
      ...signal,
      nodes: rules.list,
      tags: rules.any,
      acks: rules.flag,
      relayFactor: rules.whole(0, 255),
      timeoutMs: rules.timeoutMs,
    },
  },
});
