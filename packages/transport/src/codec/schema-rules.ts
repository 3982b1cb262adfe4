/**
 * Which zod schemas an `ObjectCodec` accepts. The codec validates a value and returns it unchanged, so a schema must not transform
 * values or allow unknown fields.
 */
import { ClusterError } from '@cluster/core';
import type * as z from 'zod';

/** The parts of a zod schema definition that the codec reads. */
export interface Def {
  readonly type: string;
  readonly checks?: readonly unknown[];
  readonly innerType?: z.ZodType;
  readonly element?: z.ZodType;
  readonly keyType?: z.ZodType;
  readonly valueType?: z.ZodType;
  readonly catchall?: z.ZodType;
  readonly options?: readonly z.ZodType[];
  readonly entries?: Readonly<Record<string, unknown>>;
  readonly values?: readonly unknown[];
  readonly parts?: readonly unknown[];
}

export const defOf = (schema: z.ZodType): Def => schema.def;

/** @throws ClusterError `TRANSPORT_CODEC_SCHEMA` if an object in the schema is not strict, or is refined as a whole. */
export function assertStrict(schema: z.ZodType, at: string): void {
  const { type, innerType, element, catchall, checks = [] } = defOf(schema);
  if (innerType !== undefined) assertStrict(innerType, at);
  if (element !== undefined) assertStrict(element, `${at}[]`);
  if (type !== 'object') return;
  if (catchall === undefined || defOf(catchall).type !== 'never')
    throw unsupportedSchema(at, 'objects must be strict, because unknown fields are not transmitted');
  if (checks.length > 0)
    throw unsupportedSchema(at, 'refinements of a whole object are not supported; check it in the handler');
  for (const [name, field] of Object.entries((schema as z.ZodObject).shape))
    assertStrict(field as z.ZodType, `${at}.${name}`);
}

export const unsupportedSchema = (at: string, why: string): ClusterError =>
  new ClusterError({
    code: 'TRANSPORT_CODEC_SCHEMA',
    fault: 'caller',
    message: `The schema of ${at} is not supported: ${why}.`,
    advice: 'Use z.strictObject with plain fields. Apply defaults and transforms before encoding.',
  });
