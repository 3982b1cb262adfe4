/**
 * Compiles a schema to a plain function, for the check on the hot path. zod walks its schema again for each value and builds a
 * result object. Here the schema is walked once, and a value costs one comparison for each field. Where a field has no compiled
 * form (a union, a date), zod checks that field.
 *
 * The compiled check accepts exactly the values that the schema accepts. This holds because schemas that change a value, or that
 * accept unknown fields, are refused and never compiled.
 */
import type * as z from 'zod';
import { ClusterError } from '@cluster/core';
import { generate, quoted } from './generate.ts';

/** Whether a value is right. */
export type Check = (value: unknown) => boolean;

/** How zod describes a condition on values, such as the least length of a text. */
interface Condition {
  readonly check: string;
  readonly minimum?: number;
  readonly maximum?: number;
  readonly value?: number;
  readonly inclusive?: boolean;
  readonly format?: string;
  readonly pattern?: RegExp;
  readonly fn?: ((value: unknown) => unknown) | undefined;
}

/** How zod describes a schema, as far as a codec uses it. */
export interface Def {
  readonly type: string;
  readonly checks?: readonly { readonly _zod: { readonly def: Condition } }[];
  readonly fn?: ((value: unknown) => unknown) | undefined;
  readonly format?: string;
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

// Schemas whose output may differ from their input, or that reveal their content only when they are used.
const unsuitableTypes = new Set([
  'default',
  'prefault',
  'catch',
  'pipe',
  'transform',
  'promise',
  'lazy',
  'readonly',
]);

/** @throws ClusterError `TRANSPORT_CODEC_SCHEMA` for a schema that changes what it takes, or takes unknown fields. */
export function compileCheck(schema: z.ZodType, at: string): Check {
  const def = defOf(schema);
  if (unsuitableTypes.has(def.type))
    throw unfit(at, `a ${def.type} changes what comes, or cannot be seen through`);
  if (def.type === 'object') return objectCheck(schema as z.ZodObject, at);
  const checkWithZod: Check = (value) => schema.safeParse(value).success;
  if (def.type === 'optional' || def.type === 'nullable') {
    const inner = compileCheck(def.innerType as z.ZodType, at);
    const absent = def.type === 'optional' ? undefined : null;
    return (value) => value === absent || inner(value);
  }
  const isAllowed = conditionsOf(schema);
  if (def.type === 'array') {
    const element = compileCheck(def.element as z.ZodType, `${at}[]`);
    return (value) => {
      if (!Array.isArray(value)) return false;
      for (const item of value) if (!element(item)) return false;
      return isAllowed?.(value) === true || checkWithZod(value);
    };
  }
  const isOfType = typeCheck(def, at);
  if (isOfType === null || isAllowed === null) return checkWithZod;
  return (value) => isOfType(value) && (isAllowed(value) || checkWithZod(value));
}

/** Whether a value is of the schema's type, apart from further conditions. Null: zod has to check that. */
function typeCheck({ type, format, options = [], values = [], entries = {} }: Def, at: string): Check | null {
  if (format !== undefined) return type === 'number' && format === 'safeint' ? Number.isSafeInteger : null;
  switch (type) {
    case 'string':
      return (value) => typeof value === 'string';
    case 'number':
      return Number.isFinite;
    case 'boolean':
      return (value) => typeof value === 'boolean';
    case 'bigint':
      return (value) => typeof value === 'bigint';
    case 'custom':
      return () => true;
    case 'literal':
      return (value) => values.includes(value);
    case 'enum': {
      const names = Object.values(entries);
      // An enum of TypeScript with numbers has its names as values, too.
      return names.every((name) => typeof name === 'string')
        ? (value) => names.includes(value as string)
        : null;
    }
    case 'union': {
      const checks = options.map((option) => compileCheck(option, at));
      return (value) => checks.some((check) => check(value));
    }
    default:
      return null;
  }
}

/** The check of a `z.instanceof`; null for any other schema. */
function instanceCheck(schema: z.ZodType): Check | null {
  const { Class } = schema._zod.bag as { readonly Class?: abstract new () => unknown };
  // Where the code names the class, V8 looks it up once, and not again for every value.
  if (Class === Uint8Array) return (value) => value instanceof Uint8Array;
  return Class === undefined ? null : (value) => value instanceof Class;
}

/**
 * The conditions of a schema on values of its type. Null: it has one that only zod knows. Most values are right, so zod can have the last word about
 * the others.
 */
function conditionsOf(schema: z.ZodType): Check | null {
  const { type, fn, checks = [] } = defOf(schema);
  const conditions = checks.map(({ _zod: { def } }) => conditionOf(def));
  if (type === 'custom') conditions.unshift(instanceCheck(schema) ?? conditionOf({ check: type, fn }));
  if (conditions.includes(null)) return null;
  const [first = () => true, second, ...others] = conditions as readonly Check[];
  if (second === undefined) return first;
  return (value) => first(value) && second(value) && others.every((holds) => holds(value));
}

function conditionOf({ check, minimum = 0, maximum = 0, value: bound = 0, ...def }: Condition): Check | null {
  const { inclusive, format, pattern, fn } = def;
  switch (check) {
    case 'min_length':
      return (value) => (value as string).length >= minimum;
    case 'max_length':
      return (value) => (value as string).length <= maximum;
    case 'greater_than':
      return (value) => (value as number) > bound || (inclusive === true && value === bound);
    case 'less_than':
      return (value) => (value as number) < bound || (inclusive === true && value === bound);
    case 'number_format':
      return format === 'safeint' ? Number.isSafeInteger : null;
    case 'string_format':
      // With one of these flags, a pattern remembers where it was.
      return format !== 'regex' || pattern === undefined || pattern.global || pattern.sticky
        ? null
        : (value) => pattern.test(value as string);
    case 'custom':
      return fn === undefined ? null : (value) => fn(value) === true;
    default:
      return null;
  }
}

function objectCheck(schema: z.ZodObject, at: string): Check {
  const { catchall, checks = [] } = defOf(schema);
  if (catchall === undefined || defOf(catchall).type !== 'never')
    throw unfit(at, 'an object has to be strict: a field that nobody knows is not passed on');
  if (checks.length > 0)
    throw unfit(at, 'a refinement of a whole object has no short form: check it in the handler');
  const fields = Object.keys(schema.shape);
  const tests = fields.map((field) => compileCheck(schema.shape[field] as z.ZodType, `${at}.${field}`));
  const known = new Set(fields);
  const calls = fields.map((field, i) => `test${i}(value[${quoted(field)}])`);
  const scope = Object.fromEntries(tests.map((test, i) => [`test${i}`, test]));
  const hasRightFields =
    generate<Check>(`(value) => ${[...calls, 'true'].join(' && ')}`, scope) ??
    ((value) => fields.every((field, i) => tests[i]?.((value as Record<string, unknown>)[field])));
  return (value) => {
    if (typeof value !== 'object' || value === null || Array.isArray(value) || !hasRightFields(value))
      return false;
    // Fields mostly come in the order of the schema, and then need no look-up.
    let at = 0;
    for (const field in value) if (field !== fields[at++] && !known.has(field)) return false;
    return true;
  };
}

export const unfit = (at: string, why: string): ClusterError =>
  new ClusterError({
    code: 'TRANSPORT_CODEC_SCHEMA',
    fault: 'caller',
    message: `The schema of ${at} cannot be used for a codec: ${why}.`,
    advice: 'Use z.strictObject of plain fields; defaults and transforms belong where the message is made.',
  });
