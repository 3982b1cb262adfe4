/**
 * Finds the objects in a schema, whose fields become the structures of a codec, and converts values to records of them and back.
 * A record has the fields in the order of the schema, with null for an absent optional field, because msgpack has no `undefined`.
 * Objects with arbitrary keys (`z.record`) are encoded as maps.
 */
import type * as z from 'zod';
import { Fields } from './packing.ts';
import { defOf, unsupportedSchema } from './schema-rules.ts';

/** Converts the values of a schema for msgpackr. */
export interface Shape {
  readonly toRecord: (value: unknown) => unknown;
  readonly fromRecord: (value: unknown) => unknown;
}

/** The shape of values that msgpackr encodes as they are. */
const plain: Shape = { toRecord: (value) => value, fromRecord: (value) => value };

/** The structures of one codec. The position of a structure is its number on the wire. */
export class Shapes {
  readonly #fields: (readonly string[])[] = [];

  add(fields: readonly string[]): void {
    const key = fields.join('\n');
    if (!this.#fields.some((known) => known.join('\n') === key)) this.#fields.push(fields);
  }

  structures(): readonly (readonly string[])[] {
    return this.#fields;
  }
}

/** Scalar values. `custom`: `z.instanceof(Uint8Array)`. */
const leaves = new Set([
  'string',
  'number',
  'boolean',
  'bigint',
  'null',
  'literal',
  'enum',
  'custom',
  'template_literal',
]);

export function shapeOf(schema: z.ZodType, at: string, shapes: Shapes): Shape {
  const def = defOf(schema);
  if (leaves.has(def.type)) return plain;
  switch (def.type) {
    case 'object':
      return objectShape(schema as z.ZodObject, at, shapes);
    case 'nullable':
    case 'optional':
      return maybe(shapeOf(def.innerType as z.ZodType, at, shapes));
    case 'array':
      return arrayShape(shapeOf(def.element as z.ZodType, `${at}[]`, shapes));
    case 'record':
      return mapShape(shapeOf(def.valueType as z.ZodType, `${at}{}`, shapes));
    case 'union':
      if (def.options?.every((option) => shapeOf(option, at, new Shapes()) === plain) === true) return plain;
      throw unsupportedSchema(at, 'unions of objects or arrays are not supported; define a kind for each');
    default:
      throw unsupportedSchema(at, `the type ${def.type} is not supported`);
  }
}

function maybe(inner: Shape): Shape {
  if (inner === plain) return plain;
  return {
    toRecord: (value) => (value == null ? value : inner.toRecord(value)),
    fromRecord: (value) => (value == null ? value : inner.fromRecord(value)),
  };
}

function arrayShape(element: Shape): Shape {
  if (element === plain) return plain;
  const mapItems = (value: unknown, convert: (item: unknown) => unknown): unknown =>
    Array.isArray(value) ? value.map(convert) : value;
  return {
    toRecord: (value) => mapItems(value, (item) => element.toRecord(item)),
    fromRecord: (value) => mapItems(value, (item) => element.fromRecord(item)),
  };
}

function mapShape(inner: Shape): Shape {
  return {
    toRecord: (value) =>
      new Fields(Object.entries(value as object).map(([key, item]) => [key, inner.toRecord(item)])),
    fromRecord: (value) => {
      if (inner === plain || typeof value !== 'object' || value === null) return value;
      return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, inner.fromRecord(item)]));
    },
  };
}

/** Whether an object has exactly these fields in this order: then it is a record already. */
function isInOrder(value: object, names: readonly string[]): boolean {
  if (value.constructor !== Object) return false;
  let at = 0;
  for (const field in value) if (field !== names[at++]) return false;
  return at === names.length;
}

function objectShape(schema: z.ZodObject, at: string, shapes: Shapes): Shape {
  const names = Object.keys(schema.shape);
  if (names.length === 0) throw unsupportedSchema(at, 'an object must have at least one field');
  shapes.add(names);
  const fields = names.map((name) => {
    const field = schema.shape[name] as z.ZodType;
    const isOptional = field.safeParse(undefined).success;
    // In a record, null would mean both "absent" and "null".
    if (isOptional && field.safeParse(null).success)
      throw unsupportedSchema(`${at}.${name}`, 'a field may be optional or nullable, not both');
    return { name, isOptional, shape: shapeOf(field, `${at}.${name}`, shapes) };
  });
  const converted = fields.filter(({ isOptional, shape }) => isOptional || shape !== plain);
  return {
    toRecord: (value) => {
      if (converted.length === 0 && isInOrder(value as object, names)) return value;
      const record: Record<string, unknown> = {};
      for (const { name, shape } of fields)
        record[name] = shape.toRecord((value as Record<string, unknown>)[name]) ?? null;
      return record;
    },
    fromRecord: (value) => {
      if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
      const object = value as Record<string, unknown>;
      for (const { name, isOptional, shape } of converted) {
        const field = object[name];
        object[name] = isOptional && field === null ? undefined : shape.fromRecord(field);
      }
      return object;
    },
  };
}
