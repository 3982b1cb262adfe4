import { setFlagsFromString } from 'node:v8';
import { runInThisContext } from 'node:vm';
import { expect, it } from 'vitest';
import * as z from 'zod';
import { parseConfig } from '@cluster/core';

it('a configuration with many keys keeps fast properties: V8 does not switch it to dictionary mode', () => {
  setFlagsFromString('--allow-natives-syntax');
  const isFast = runInThisContext('(object) => %HasFastProperties(object)') as (object: object) => boolean;
  const keys = Array.from({ length: 50 }, (_, i) => [`key${i}`, z.int().default(i)] as const);
  // V8 has seen objects with all keys in this order. One that lacks a key is new to it.
  const schema = z.strictObject({ ...Object.fromEntries(keys), key3: z.int().optional() });
  expect(isFast(parseConfig(schema, {}, 'X_CONFIG_INVALID'))).toBe(true);
});
