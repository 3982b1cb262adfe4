/**
 * Encodes messages as msgpackr records, which carry no field names. A decoded message is then validated against the
 * schema of its kind.
 */
import { checkInput, describeError, failureSchema } from '@cluster/core/support';
import * as z from 'zod';
import { managerError } from '../../base/errors.ts';
import {
  type ClusterMessageInput,
  loadSchema,
  type MessageKind,
  type MessageOf,
  messageSchemas,
  sessionSchema,
  wideQuerySchema,
} from './messages.ts';
import { codecHashOf, RecordPacker } from './record-codec.ts';

/** Increase it with every semantic change. Structural changes alter the hash automatically. */
const codecVersion = 1;

const nested = { session: sessionSchema, load: loadSchema, failure: failureSchema } as const;
const fieldsOf = (schema: z.ZodObject): string[] => Object.keys(schema.shape);
const nestedFields = new Map(Object.entries(nested).map(([name, schema]) => [name, fieldsOf(schema)]));

/** The fixed list: the kinds, then what they contain. The position is the number on the wire. */
const structureNames = [...Object.keys(messageSchemas), ...Object.keys(nested)];
const structureFields: readonly (readonly string[])[] = [
  ...Object.values(messageSchemas).map(fieldsOf),
  ...Object.values(nested).map(fieldsOf),
];
const fieldsByName = new Map(structureNames.map((name, i) => [name, structureFields[i] ?? []]));

/** Identifies the message format. The transport handshake rejects a peer with a different hash. */
export const messageCodecHash = codecHashOf({ codecVersion, structureNames, structureFields });

/** Options of the codec. */
export interface MessageCodecOptions {
  /** Largest encoded message, in bytes. Default 16 MiB. */
  readonly bytesMax?: number;
  /** Lifts the limits of a `Query` on its statement, parameters and key. @internal */
  readonly isWide?: boolean;
}

/** What the codec knows of a kind of message. */
interface Kind {
  readonly schema: z.ZodObject;
  /** The compiled schema of a message that has every field. */
  readonly complete: z.ZodObject;
  /** The same, but fields that have a default may be missing. */
  readonly input: z.ZodObject;
  readonly defaults: Readonly<Record<string, unknown>>;
}

function kindOf(schema: z.ZodObject): Kind {
  const [complete, input] = [{ ...schema.shape }, { ...schema.shape }];
  const defaults: Record<string, unknown> = {};
  for (const [field, inner] of Object.entries(schema.shape)) {
    if (!(inner instanceof z.ZodDefault)) continue;
    complete[field] = inner.def.innerType;
    input[field] = z.optional(inner.def.innerType);
    defaults[field] = inner.def.defaultValue;
  }
  const compile = (shape: z.ZodRawShape): z.ZodObject => z.compile(z.strictObject(shape));
  return { schema, complete: compile(complete), input: compile(input), defaults };
}

/** A kind is compiled when it is first used, because most nodes use few. */
const kinds = new Map<string, Kind>();

let wideQuery: Kind | undefined;

function kindNamed(name: MessageKind, isWide: boolean): Kind {
  if (isWide && name === 'Query') return (wideQuery ??= kindOf(wideQuerySchema));
  let kind = kinds.get(name);
  if (kind !== undefined) return kind;
  if (!Object.hasOwn(messageSchemas, name))
    throw managerError('MANAGER_MESSAGE_INVALID', `Unknown message kind ${name}.`);
  kinds.set(name, (kind = kindOf(messageSchemas[name])));
  return kind;
}

/** Encodes and decodes messages, and validates what peers send. */
export class MessageCodec {
  readonly #packer: RecordPacker;
  readonly #isWide: boolean;

  constructor({ bytesMax = 16 * 1024 * 1024, isWide = false }: MessageCodecOptions = {}) {
    this.#isWide = isWide;
    this.#packer = new RecordPacker({ structures: structureFields, bytesMax, copyBytes: true });
  }

  /** @throws ClusterError `MANAGER_MESSAGE_INVALID` when the message does not fit its schema or the bound. */
  encode(message: ClusterMessageInput): Uint8Array {
    return this.pack(message, 0, true).slice();
  }

  /**
   * Encodes a message into a shared buffer, for bytes that are soon copied elsewhere.
   * @param headBytes bytes reserved before the message, for the caller to fill.
   * @param isLent the caller needs the bytes only until the next message is encoded.
   * @throws ClusterError as `encode`.
   */
  pack(message: ClusterMessageInput, headBytes = 0, isLent = false): Uint8Array {
    const { input, schema, defaults } = kindNamed(message.kind, this.#isWide);
    const checked = z.validate(input, message) ? message : parsed(schema, message);
    try {
      return this.#packer.pack(toRecord(checked, message.kind, defaults), isLent, headBytes);
    } catch (error) {
      throw tooLarge(describeError(error));
    }
  }

  /** @throws ClusterError `MANAGER_MESSAGE_REFUSED` for anything but a well-formed message of that kind. */
  decode<K extends MessageKind>(kind: K, whole: Uint8Array, from = 0): MessageOf<K> {
    let value: unknown;
    try {
      value = this.#packer.unpack(from === 0 ? whole : whole.subarray(from));
    } catch (error) {
      throw refused(kind, describeError(error));
    }
    const { complete, schema } = kindNamed(kind, this.#isWide);
    if (z.validate(complete, value)) return value as MessageOf<K>;
    const checked = schema.safeParse(value);
    if (!checked.success) throw refused(kind, why(checked.error));
    return checked.data as MessageOf<K>;
  }
}

function parsed(schema: z.ZodObject, message: ClusterMessageInput): object {
  const checked = schema.safeParse(message);
  if (checked.success) return checked.data;
  // Validate it again, to describe the actual and the expected value of each field.
  const mistakes = checkInput(schema, message);
  const problems = mistakes.ok ? '' : mistakes.problems;
  throw managerError('MANAGER_MESSAGE_INVALID', `Invalid ${message.kind} message: ${problems}`);
}

/** Whether the value of this field has to be converted. */
function needsConversion(field: string, value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return value === undefined;
  if (field === 'statements' || field === 'entries') return true;
  const fields = nestedFields.get(field);
  return fields !== undefined && !isRecord(value, fields);
}

/** A message whose fields are in the order of its structure, as are those of its parts, is a record already. */
function isRecord(value: object, fields: readonly string[]): boolean {
  if (value.constructor !== Object) return false;
  let at = 0;
  for (const field in value)
    if (field !== fields[at++] || needsConversion(field, (value as Record<string, unknown>)[field]))
      return false;
  return at === fields.length;
}

function toRecord(value: object, name: string, defaults?: Kind['defaults']): object {
  const fields = fieldsByName.get(name) ?? [];
  if (isRecord(value, fields)) return value;
  const record: Record<string, unknown> = {};
  for (const field of fields) {
    const inner = (value as Record<string, unknown>)[field] ?? defaults?.[field] ?? null;
    record[field] =
      nestedFields.has(field) && inner !== null ? toRecord(inner, field) : withNames(field, inner);
  }
  return record;
}

/** Objects without a structure go as maps: the entries of metadata, and the statements of a transaction. */
function withNames(field: string, value: unknown): unknown {
  if (field === 'statements') return (value as object[]).map((one) => new Map(Object.entries(one)));
  if (field !== 'entries' || Array.isArray(value)) return value;
  // Schemas skip this key, and the receiver would get `__proto_`.
  if (Object.hasOwn(value as object, '__proto__')) throw new Error('its entries have the key __proto__');
  return new Map(Object.entries(value as object));
}

const tooLarge = (problem: string): ReturnType<typeof managerError> =>
  managerError('MANAGER_MESSAGE_INVALID', `The message cannot be sent: ${problem}.`);

const refused = (kind: string, problem: string): ReturnType<typeof managerError> =>
  managerError('MANAGER_MESSAGE_REFUSED', `Received an invalid ${kind} message: ${problem}.`);

function why(error: z.ZodError): string {
  const issue = error.issues[0];
  return issue === undefined ? 'it does not match the schema' : `${issue.path.join('.')}: ${issue.message}`;
}
