/** Validates the arguments of the monitor's calls before they have any effect. */
import { CallChecks, rules, type ValueRule } from '@cluster/core/support';

const isObject = (value: unknown): boolean =>
  typeof value === 'object' && value !== null && !Array.isArray(value);
const object: ValueRule = { accepts: isObject, expected: 'an object' };

/** A report comes from another node, and a malformed one must not stop this monitor. */
const report: ValueRule = {
  accepts(value) {
    const { links, doubted } = (value ?? {}) as Readonly<Record<string, unknown>>;
    return Array.isArray(links) && links.every(isObject) && Array.isArray(doubted);
  },
  expected: 'the report() of another monitor',
};

/** An endpoint in the balancer's format. */
export const peerOf = (endpoint: string | { readonly nodeId: string }): string =>
  typeof endpoint === 'string' ? endpoint : endpoint?.nodeId;

const endpoints: ValueRule = {
  accepts: (value) => Array.isArray(value) && value.map(peerOf).every(rules.name.accepts),
  expected: 'an array of non-empty strings or { nodeId }',
};

const path: ValueRule = {
  accepts: (value) => typeof value === 'string' && /^\/[!-~]*$/.test(value),
  expected: 'a URL-encoded path that starts with a slash',
};

export const calls = new CallChecks('HEALTH_ARGUMENT_INVALID', {
  arguments: {
    clock: rules.supplied('nowMs', 'setTimer'),
    endpoints,
    hosts: rules.list,
    options: object,
    peer: rules.name,
    ports: object,
    prober: rules.supplied('probe'),
    report,
    seed: { accepts: Number.isSafeInteger, expected: 'an integer' },
  },
  options: {
    httpProber: { path, headers: object, tls: object, timeoutMs: rules.timeoutMs },
    measureBandwidth: { signal: rules.signal },
    settled: { signal: rules.signal },
  },
});
