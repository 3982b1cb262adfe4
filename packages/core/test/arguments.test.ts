import { describe, expect, it } from 'vitest';
import * as z from 'zod';
import { parseConfig } from '@cluster/core';
import {
  argumentCheck,
  argumentError,
  CallChecks,
  callOptions,
  callOptionSchemas,
  rules,
  waitRules,
} from '@cluster/core/support';

const messageOf = (work: () => unknown): string => {
  try {
    work();
  } catch (error) {
    return (error as Error).message;
  }
  return 'accepted';
};

const check = argumentCheck('X_ARGUMENT_INVALID');
const strategies = z.enum(['round-robin', 'least-connections', 'adaptive']);

describe('an argument', () => {
  it('that is invalid is named, with its value and the allowed values', () => {
    const wrong = (schema: z.ZodType, value: unknown): string =>
      messageOf(() => check(schema, value, 'f(x)'));
    const list = 'f(x): must be "round-robin", "least-connections" or "adaptive"';
    expect(wrong(strategies, 'RoundRobin')).toBe(
      `${list}; did you mean "round-robin"? (it is "RoundRobin").`,
    );
    expect(wrong(strategies, 'random')).toBe(`${list} (it is "random").`);
    expect(wrong(strategies, 3)).toBe(`${list} (it is 3).`);
    expect(wrong(z.string(), undefined)).toBe('f(x): is required: a string.');
    expect(wrong(z.int().min(1).max(5), 7)).toBe('f(x): must be at most 5 (it is 7).');
    expect(wrong(z.number().gt(1), 1)).toBe('f(x): must be above 1 (it is 1).');
    expect(wrong(z.object({ a: z.array(z.int()) }), { a: [1, 'b'] })).toBe(
      'f(x).a.1: must be a number (it is "b").',
    );
    expect(wrong(z.record(z.string().max(2, 'two letters at most'), z.int()), { abc: 1 })).toBe(
      'f(x).abc: invalid key: two letters at most.',
    );
  });

  it('that is valid is returned as parsed by its schema', () => {
    expect(check(z.object({ a: z.int().default(1) }), {}, 'f(x)')).toEqual({ a: 1 });
    expect(check(strategies, 'adaptive', 'f(x)')).toBe('adaptive');
  });

  it('with a union type is validated against the intended variant', () => {
    const address = z.union([
      z.string().refine((text) => text.includes(':'), 'write host:port'),
      z.strictObject({ host: z.string(), port: z.int() }),
    ]);
    const wrong = (value: unknown): string => messageOf(() => check(address, value, 'f(x)'));
    expect(wrong('a')).toBe('f(x): write host:port (it is "a").');
    expect(wrong({ host: 'a', port: 'b' })).toBe('f(x).port: must be a number (it is "b").');
    expect(wrong(7)).toBe('f(x): must be a string or an object (it is 7).');
    expect(messageOf(() => check(z.union([z.literal('all'), z.int()]), 'x', 'f(x)'))).toBe(
      'f(x): must be "all" or a number (it is "x").',
    );
  });

  it('error is the caller’s fault, and reports that nothing changed', () => {
    const expected = {
      code: 'X_ARGUMENT_INVALID',
      fault: 'caller',
      retry: 'useless',
      stateChanged: false,
    };
    expect(() => check(z.string(), 1, 'f(x)')).toThrow(expect.objectContaining(expected));
    expect(argumentError('X_ARGUMENT_INVALID', 'f(x) must be bytes', 'text')).toMatchObject({
      ...expected,
      message: 'f(x) must be bytes (it is "text").',
    });
    expect(argumentError('X', 'f(x) is required').message).toBe('f(x) is required.');
  });

  it('is abbreviated in errors, and omitted if it may be a secret', () => {
    const wrong = (value: unknown): string => messageOf(() => check(z.never(), value, 'f(x)'));
    expect(wrong('a'.repeat(1000)).length).toBeLessThan(150);
    for (const [value, shown] of [
      [() => 1, 'a function'],
      [5n, '5n'],
      [[], 'an empty array'],
      [[1], 'an array'],
      [new Uint8Array(3), '3 bytes'],
      [null, 'null'],
    ])
      expect(wrong(value)).toContain(`(it is ${String(shown)})`);
    const secrets = z.object({
      gossipKeys: z.array(z.string().max(2)),
      tls: z.object({ key: z.string().max(2) }),
    });
    const told = messageOf(() =>
      parseConfig(secrets, { gossipKeys: ['abcdef'], tls: { key: 'ghijkl' } }, 'X'),
    );
    expect(told).toMatch(/gossipKeys\.0: .*tls\.key: /);
    expect(told).not.toMatch(/abcdef|ghijkl/);
  });
});

describe('call options', () => {
  const options = callOptions({ ...callOptionSchemas, priority: z.string().optional() }, ['key']);
  const told = (value: unknown): string => messageOf(() => check(options, value, 'f(options)'));

  it('reject a misspelled name, and ignore the options of another call', () => {
    expect(told({ timeoutMS: 5 })).toBe('f(options): unknown "timeoutMS"; did you mean "timeoutMs"?');
    expect(told({ timeOut: 5 })).toContain('did you mean "timeoutMs"?');
    for (const fine of [undefined, {}, { key: 'a' }, { consistency: 'stale' }, { priority: 'a' }])
      expect(told(fine)).toBe('accepted');
    expect(told('fast')).toBe('f(options): must be an object (it is "fast").');
  });

  it('accept any signal, and any numeric timeout', () => {
    const foreign = { aborted: false, addEventListener: () => undefined };
    for (const signal of [AbortSignal.abort(), foreign, undefined]) expect(told({ signal })).toBe('accepted');
    expect(told({ signal: new AbortController() })).toContain('f(options).signal: must be an AbortSignal');
    // The caller's remaining time may be zero or less.
    for (const timeoutMs of [1, 0.5, 0, -3, Infinity]) expect(told({ timeoutMs })).toBe('accepted');
    for (const timeoutMs of ['5', Number.NaN, null])
      expect(told({ timeoutMs })).toContain('f(options).timeoutMs: must be a number');
  });
});

describe('a hot-path call', () => {
  const calls = new CallChecks('X_ARGUMENT_INVALID', {
    arguments: {
      bytes: rules.bytes,
      name: rules.name,
      text: rules.text,
      few: rules.whole(1, 9),
      flag: rules.flag,
      handler: rules.callable,
      list: rules.list,
    },
    options: {
      send: {
        ...waitRules,
        priority: rules.oneOf(['Critical', 'High', 'Normal', 'Low']),
        session: rules.any,
        group: rules.whole(0),
      },
      open: { sessionId: rules.text },
    },
  });
  const told = (options: unknown): string =>
    calls.mistake('send', {}, options as object)?.message ?? 'accepted';

  it('has its options validated by rules that report the value and the allowed values', () => {
    expect(told({ priority: 'Urgent' })).toBe(
      'send(options.priority) must be "Critical", "High", "Normal" or "Low" (it is "Urgent").',
    );
    expect(told({ priority: 'high' })).toContain('; did you mean "High"? (it is "high").');
    expect(told({ timeoutMs: '5' })).toBe(
      'send(options.timeoutMs) must be a number of milliseconds (it is "5").',
    );
    expect(told({ signal: 1 })).toContain('must be an AbortSignal');
    expect(told({ group: -1 })).toContain('an integer of at least 0 (it is -1)');
    expect(told(null)).toBe('send(options) must be an object (it is null).');
    expect(told('fast')).toContain('must be an object');
    // Values where the options belong would be ignored. An empty list has none.
    expect([told(['a']), told([])]).toEqual([
      'send(options) must be an object (it is an array).',
      'accepted',
    ]);
  });

  it('rejects a misspelled option, but not the options of another call', () => {
    expect(told({ timeoutMS: 5 })).toBe(
      'send(options) has an unknown "timeoutMS"; did you mean "timeoutMs"?',
    );
    for (const fine of [{}, { sessionId: 7 }, { colour: 1 }, { priority: undefined, timeoutMs: -1 }])
      expect(told(fine)).toBe('accepted');
    // An object may have inherited properties.
    expect(told(Object.create({ constructor: 1 }))).toBe('accepted');
    expect(calls.mistake('close', {}, { timeoutMs: 'x' })).toBeNull();
  });

  it('has its other arguments validated the same way', () => {
    const mistake = (values: Parameters<typeof calls.mistake>[1]): string | undefined =>
      calls.mistake('f', values)?.message;
    expect(mistake({ bytes: new Uint8Array(0), name: 'a' })).toBe(undefined);
    expect(mistake({ name: 'a', bytes: 'text' })).toBe('f(bytes) must be a Uint8Array (it is "text").');
    expect(mistake({ name: '' })).toBe('f(name) must be a non-empty string (it is "").');
    expect(mistake({ text: undefined })).toBe('f(text) must be a string.');
    expect(mistake({ few: 9.5 })).toBe('f(few) must be an integer from 1 to 9 (it is 9.5).');
    expect([mistake({ flag: 7 }), mistake({ handler: 7 }), mistake({ list: 7 })]).toEqual([
      'f(flag) must be true or false (it is 7).',
      'f(handler) must be a function (it is 7).',
      'f(list) must be an array (it is 7).',
    ]);
    expect(() => calls.check('f', { flag: 7 })).toThrow(
      expect.objectContaining({ code: 'X_ARGUMENT_INVALID', stateChanged: false }),
    );
  });
});

describe('a suggestion', () => {
  const known = z
    .strictObject({ leaseReads: z.int(), heartbeatMs: z.int(), preVote: z.int(), wal: z.int() })
    .partial();
  const told = (name: string): string => messageOf(() => parseConfig(known, { [name]: 1 }, 'X'));

  it.each([
    ['leaseRead', 'leaseReads'],
    ['lease_reads', 'leaseReads'],
    ['LEASEREADS', 'leaseReads'],
    ['haertbeatMs', 'heartbeatMs'],
    ['heartbeat', 'heartbeatMs'],
    ['prevote', 'preVote'],
  ])('for %s is %s', (typed, meant) => {
    expect(told(typed)).toContain(`unknown "${typed}"; did you mean "${meant}"?`);
  });

  it.each(['colour', 'x', '', 'wa', 'a'.repeat(100)])('is not made for "%s"', (typed) => {
    expect(told(typed)).toMatch(/unknown "[^;]*$/);
  });
});
