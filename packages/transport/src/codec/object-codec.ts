/**
 * Encodes objects of known schemas as msgpackr records (see `record-packer.ts`), and validates what it decodes.
 *
 * The structures are derived from the schemas, and their hash goes into the handshake (`codecHashes`), so two builds with incompatible
 * schemas do not connect.
 */
import { describeError } from '@cluster/core/support';
import * as z from 'zod';
import { cannotDecode, cannotEncode, firstIssue } from './errors.ts';
import { codecHashOf, RecordPacker } from './record-packer.ts';
import { assertStrict, unsupportedSchema } from './schema-rules.ts';
import { type Shape, shapeOf, Shapes } from './shapes.ts';
import { signatureOf } from './signature.ts';

/** The schemas and the size limit of an {@link ObjectCodec}. */
export interface ObjectCodecOptions<S extends Schemas> {
  /** Its name in `codecHashes`. */
  readonly name: string;
  /** Increase it when the meaning or the constraints of a field change. Changes of names and types change the hash automatically. */
  readonly version: number;
  /** The kinds of objects, each a `z.strictObject`. */
  readonly kinds: S;
  /** The maximum encoded size of an object in bytes. Default 16 MiB. */
  readonly bytesMax?: number | undefined;
  /** Whether decoded binary fields are copies. Default false: they are views into the encoded bytes. */
  readonly copyBytes?: boolean | undefined;
}

type Schemas = Readonly<Record<string, z.ZodObject>>;
type Kind<S extends Schemas> = keyof S & string;

interface CompiledKind {
  readonly schema: z.ZodObject;
  readonly shape: Shape;
}

/** A compact encoding without field names, for peers that share exactly the same schemas. For most uses, `defineMessage` is simpler. */
export class ObjectCodec<S extends Schemas> {
  /** Pass it as `codecHashes`. It covers the names, order and types of all fields, but not constraints such as `max(100)`. */
  readonly hash: Readonly<Record<string, string>>;
  readonly #name: string;
  readonly #kinds: ReadonlyMap<string, CompiledKind>;
  readonly #packer: RecordPacker;

  /** @throws ClusterError `TRANSPORT_CODEC_SCHEMA` for a schema that transforms values or allows unknown fields. */
  constructor({
    name,
    version,
    kinds,
    bytesMax = 16 * 1024 * 1024,
    copyBytes = false,
  }: ObjectCodecOptions<S>) {
    const shapes = new Shapes();
    const compiled = Object.entries(kinds).map(([kind, schema]): [string, CompiledKind] => {
      const at = `${name}.${kind}`;
      const shape = shapeOf(schema, at, shapes);
      assertStrict(schema, at);
      return [kind, { schema: z.compile(schema), shape }];
    });
    const structures = shapes.structures();
    // A structure ID is one byte on the wire, in the range 0x40 to 0x7f.
    if (structures.length > 64)
      throw unsupportedSchema(name, `it has ${structures.length} object structures, and the limit is 64`);
    this.#kinds = new Map(compiled);
    this.#name = name;
    const signatures = Object.entries(kinds).map(([kind, schema]) => [kind, signatureOf(schema)]);
    this.hash = { [name]: codecHashOf({ version, signatures, structures }) };
    this.#packer = new RecordPacker({ structures, bytesMax, copyBytes, isExact: true });
  }

  /** Encodes an object. @throws ClusterError `TRANSPORT_CODEC_INVALID` if it does not match its schema or is too large. */
  encode<K extends Kind<S>>(kind: K, value: z.output<S[K]>): Uint8Array {
    return this.#pack(kind, value, false);
  }

  /**
   * Like `encode`, but the next `lend` overwrites the result. Use it where the bytes are copied immediately, as in `post`, `send`,
   * `request` and handler responses. It avoids an allocation per message.
   */
  lend<K extends Kind<S>>(kind: K, value: z.output<S[K]>): Uint8Array {
    return this.#pack(kind, value, true);
  }

  /**
   * Decodes and validates an object.
   * @throws ClusterError `TRANSPORT_CODEC_REFUSED` unless the bytes are a valid object of that kind.
   */
  decode<K extends Kind<S>>(kind: K, bytes: Uint8Array): z.output<S[K]> {
    const { shape, schema } = this.#compiled(kind);
    const value = shape.fromRecord(this.#unpack(kind, bytes));
    if (!z.validate(schema, value)) throw cannotDecode(kind, firstIssue(schema.safeParse(value).error));
    return value as z.output<S[K]>;
  }

  /** Like `decode`, but returns the output of the schema, so that checks such as `trim()` are applied. @throws as `decode`. */
  parse<K extends Kind<S>>(kind: K, bytes: Uint8Array): z.output<S[K]> {
    const { shape, schema } = this.#compiled(kind);
    const checked = schema.safeParse(shape.fromRecord(this.#unpack(kind, bytes)));
    if (!checked.success) throw cannotDecode(kind, firstIssue(checked.error));
    return checked.data as z.output<S[K]>;
  }

  #pack(kind: Kind<S>, value: unknown, isBorrowed: boolean): Uint8Array {
    const { shape, schema } = this.#compiled(kind);
    if (!z.validate(schema, value)) throw cannotEncode(kind, firstIssue(schema.safeParse(value).error));
    try {
      return this.#packer.pack(shape.toRecord(value), isBorrowed);
    } catch (error) {
      throw cannotEncode(kind, describeError(error));
    }
  }

  #unpack(kind: string, bytes: Uint8Array): unknown {
    try {
      return this.#packer.unpack(bytes);
    } catch (error) {
      throw cannotDecode(kind, describeError(error));
    }
  }

  #compiled(kind: string): CompiledKind {
    const compiled = this.#kinds.get(kind);
    if (compiled === undefined) throw cannotEncode(kind, `the codec ${this.#name} has no such kind`);
    return compiled;
  }
}
