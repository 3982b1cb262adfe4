/** Validates the arguments of a member's calls before they have any effect. */
import { CallChecks, rules, type ValueRule } from '@cluster/core/support';

/** UTF-8 would replace a lone surrogate with another character. */
export const isText = (value: unknown): boolean => typeof value === 'string' && value.isWellFormed();
const text: ValueRule = { accepts: isText, expected: 'a string without a lone surrogate' };
const payload: ValueRule = {
  accepts: (value) => isText(value) || rules.bytes.accepts(value),
  expected: 'a string or a Uint8Array, without a lone surrogate',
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
    Object.prototype.toString.call(value) === '[object Object]' &&
    Object.entries(value as object)
      .flat()
      .every(isText),
  expected: 'an object with string values, without a lone surrogate',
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
    key: text,
    member: rules.name,
    name: text,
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
