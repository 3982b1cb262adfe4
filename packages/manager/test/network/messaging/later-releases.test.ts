/** What this release makes of the control messages of a later one. */
import { encodeJson } from '@cluster/core/support';
import { describe, expect, it } from 'vitest';
import * as z from 'zod';
import { type Body, json } from '../../../src/network/messaging/control.ts';
import { controlMessages } from '../../../src/network/messaging/control-messages.ts';

type Schema = z.core.JSONSchema.JSONSchema;

const strings = ['host1:7947', 'a', '0123456789abc', 'set-aside/shard-3.1'];

/** A value in which every object has a further field, and every enum an unknown value. */
function laterValue(schema: Schema): unknown {
  const [first] = schema.anyOf ?? schema.oneOf ?? [];
  if (first !== undefined) return laterValue(first);
  if (schema.enum !== undefined) return 'later';
  if (schema.const !== undefined) return schema.const;
  switch (String([schema.type].flat()[0])) {
    case 'object': {
      const fields = Object.entries(schema.properties ?? {});
      return {
        ...Object.fromEntries(fields.map(([name, one]) => [name, laterValue(one as Schema)])),
        later: 1,
      };
    }
    case 'array':
      return (schema.prefixItems ?? [schema.items]).map((one) => laterValue(one as Schema));
    case 'string':
      return strings.find((text) => new RegExp(schema.pattern ?? '').test(text));
    case 'integer':
    case 'number':
      return Math.max(1, schema.minimum ?? 1);
    case 'boolean':
      return true;
    default:
      return { later: 1 };
  }
}

const responses = Object.entries(controlMessages).flatMap(([name, { response }]) => {
  const { schema } = response as Body<unknown>;
  return schema === undefined ? [] : { name, schema };
});

describe('a response of a later release', () => {
  it('is checked for most messages', () => {
    expect(responses.length).toBeGreaterThan(60);
  });

  it.each(responses)('to $name is decoded', ({ name, schema }) => {
    const value = laterValue(z.toJSONSchema(schema, { io: 'input' }));
    expect(() => json(name, schema, Infinity).decode(encodeJson(value))).not.toThrow();
  });

  it('may carry an error whose retry is then taken to be unsafe', () => {
    const failure = {
      code: 'X',
      fault: 'later',
      message: '',
      advice: '',
      retry: 'later',
      stateChanged: false,
      later: 1,
    };
    const bytes = Uint8Array.of(1, ...encodeJson(failure));
    expect(controlMessages.groupBarrier.response.decode(bytes)).toMatchObject({
      failure: { code: 'X', fault: 'peer', retry: 'unsafe' },
    });
  });
});

it.each([
  ['roster', { log: 'data', change: { nodeId: 'a', becomes: 'removed', epoch: null } }, { later: 1 }],
  ['forgetMember', { forget: 'a' }, { later: 1 }],
  ['dropMember', { nodeId: 'a', from: 'seeds' }, { from: 'later' }],
  ['recoveryStep', { step: 'record', group: 3, generation: 0, log: strings[2] }, { step: 'later' }],
  ['entryStep', { step: 'hold', group: 3, index: 1, log: strings[2] }, { step: 'later' }],
] as const)('the request %s changes state, and rejects what it does not understand', (name, known, later) => {
  const { request } = controlMessages[name];
  expect(request.decode(encodeJson(known))).toEqual(known);
  expect(() => request.decode(encodeJson({ ...known, ...later }))).toThrow('Received an invalid');
});
