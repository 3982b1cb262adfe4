/**
 * Describes a schema for the codec hash: field names, order, types and whether a field is optional or nullable. Value constraints
 * (ranges, lengths, patterns, formats) are left out: a peer with other constraints rejects a value, but never misreads it.
 */
import type * as z from 'zod';
import { defOf } from './schema-rules.ts';

export type Signature = string | readonly Signature[];

/** The signature of a supported schema. */
export function signatureOf(schema: z.ZodType): Signature {
  const def = defOf(schema);
  const { type } = def;
  const parts = [def.innerType, def.element, def.keyType, def.valueType, ...(def.options ?? [])];
  const inner = parts.filter((part) => part !== undefined).map(signatureOf);
  switch (type) {
    case 'object': {
      const { shape } = schema as z.ZodObject;
      return [type, ...Object.entries(shape).map(([name, field]) => [name, signatureOf(field as z.ZodType)])];
    }
    case 'enum':
      return [type, ...Object.values(def.entries ?? {}).map(typedText)];
    case 'literal':
      return [type, ...(def.values ?? []).map(typedText)];
    case 'template_literal':
      return [
        type,
        ...(def.parts ?? []).map((part) => (isSchema(part) ? signatureOf(part) : typedText(part))),
      ];
    case 'custom':
      return [type, (schema._zod.bag as { readonly Class?: { readonly name: string } }).Class?.name ?? ''];
    default:
      return [type, ...inner];
  }
}

const isSchema = (part: unknown): part is z.ZodType => typeof part === 'object' && part !== null;

/** A value with its type, so that 1, "1" and 1n differ. */
const typedText = (value: unknown): string => `${typeof value} ${String(value)}`;
