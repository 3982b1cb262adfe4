/**
 * Encodes objects of known schemas as records (see `record-packer.ts`), and checks what it decodes.
 *
 * The structures follow from the schemas, and their hash goes into the handshake (`codecHashes`): two builds that would
 * misunderstand each other do not connect.
 *
 * `decode` checks each field with functions compiled from the schema (see `check.ts`), which are fast enough for the hot path.
 * `parse` checks with the schema itself, for objects that cross a boundary of trust.
 */
import { ClusterError, describeError } from '@cluster/core';
import type * as z from 'zod';
import { type Check, compileCheck, unfit } from './check.ts';
import { codecHashOf, RecordPacker } from './record-packer.ts';
import { type Shape, shapeOf, Shapes } from './shapes.ts';
import { signatureOf } from './signature.ts';

/** Which objects a codec knows, and how large they may be. */
export interface ObjectCodecOptions<S extends Schemas> {
  /** Its name in `codecHashes`. */
  readonly name: string;
  /** Increased when fields keep their names and kinds and change their meaning, or their bounds; other changes show in the hash by themselves. */
  readonly version: number;
  /** The kinds of objects, each a `z.strictObject`. */
  readonly kinds: S;
  /** Bytes of one object at most, encoded. Default 16 MiB. */
  readonly bytesMax?: number;
  /** Byte fields of a decoded object are copies. Default false: views into the bytes that were decoded, and valid as long as these. */
  readonly copyBytes?: boolean;
}

type Schemas = Readonly<Record<string, z.ZodObject>>;
type Kind<S extends Schemas> = keyof S & string;

interface CompiledKind {
  readonly schema: z.ZodObject;
  readonly shape: Shape;
  readonly check: Check;
}

/** Packs objects of known schemas into few bytes, and checks what it unpacks. */
export class ObjectCodec<S extends Schemas> {
  /** For the configuration: `codecHashes: { ...codec.hash }`. Of names, order and kinds of all fields, not of the bounds of their values. */
  readonly hash: Readonly<Record<string, string>>;
  readonly #name: string;
  readonly #kinds: ReadonlyMap<string, CompiledKind>;
  readonly #packer: RecordPacker;

  /** @throws ClusterError `TRANSPORT_CODEC_SCHEMA` for schemas whose values a codec could not give back unchanged. */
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
      return [kind, { schema, shape: shapeOf(schema, at, shapes), check: compileCheck(schema, at) }];
    });
    const structures = shapes.structures();
    // The number of a structure takes one byte on the wire, of which msgpackr has 64 values for structures.
    if (structures.length > 64) throw unfit(name, `it has ${structures.length} structures; 64 have numbers`);
    this.#kinds = new Map(compiled);
    this.#name = name;
    const signatures = Object.entries(kinds).map(([kind, schema]) => [kind, signatureOf(schema)]);
    this.hash = { [name]: codecHashOf({ version, signatures, structures }) };
    this.#packer = new RecordPacker({ structures, bytesMax, copyBytes });
  }

  /** Encodes an object. @throws ClusterError `TRANSPORT_CODEC_INVALID` when it does not fit its kind, or is too large. */
  encode<K extends Kind<S>>(kind: K, value: z.output<S[K]>): Uint8Array {
    return this.#pack(kind, value, false);
  }

  /**
   * Encodes an object into shared memory, which the next `lend` overwrites. Use it where the bytes are
   * copied at once: `post`, `send` and `request` of the transport do that, and so do answers of its handlers. It leaves
   * no garbage, which is most of what large messages cost their sender.
   */
  lend<K extends Kind<S>>(kind: K, value: z.output<S[K]>): Uint8Array {
    return this.#pack(kind, value, true);
  }

  /**
   * Decodes an object with the fast check.
   * @throws ClusterError `TRANSPORT_CODEC_REFUSED` for anything but a well-formed object of that kind.
   */
  decode<K extends Kind<S>>(kind: K, bytes: Uint8Array): z.output<S[K]> {
    const { check, shape, schema } = this.#compiled(kind);
    const value = shape.fromRecord(this.#unpack(kind, bytes));
    if (!check(value)) throw refused(kind, mismatch(schema, value));
    return value as z.output<S[K]>;
  }

  /** Decodes an object and checks it with the schema itself, for a boundary of trust. @throws as `decode`. */
  parse<K extends Kind<S>>(kind: K, bytes: Uint8Array): z.output<S[K]> {
    const { shape, schema } = this.#compiled(kind);
    const checked = schema.safeParse(shape.fromRecord(this.#unpack(kind, bytes)));
    if (!checked.success) throw refused(kind, firstIssue(checked.error));
    return checked.data as z.output<S[K]>;
  }

  #pack(kind: Kind<S>, value: unknown, isBorrowed: boolean): Uint8Array {
    const { check, shape, schema } = this.#compiled(kind);
    if (!check(value)) throw invalid(kind, mismatch(schema, value));
    try {
      return this.#packer.pack(shape.toRecord(value), isBorrowed);
    } catch (error) {
      throw invalid(kind, describeError(error));
    }
  }

  #unpack(kind: string, bytes: Uint8Array): unknown {
    try {
      return this.#packer.unpack(bytes);
    } catch (error) {
      throw refused(kind, describeError(error));
    }
  }

  #compiled(kind: string): CompiledKind {
    const compiled = this.#kinds.get(kind);
    if (compiled === undefined) throw invalid(kind, `the codec ${this.#name} has no such kind`);
    return compiled;
  }
}

/** Why a value does not fit its schema. */
function mismatch(schema: z.ZodObject, value: unknown): string {
  const { error } = schema.safeParse(value);
  return error === undefined ? 'it does not fit its schema' : firstIssue(error);
}

function firstIssue({ issues: [issue] }: z.ZodError): string {
  return issue === undefined ? 'it does not fit its schema' : `${issue.path.join('.')}: ${issue.message}`;
}

const invalid = (kind: string, problem: string): ClusterError =>
  new ClusterError({
    code: 'TRANSPORT_CODEC_INVALID',
    fault: 'caller',
    message: `This is no ${kind}: ${problem}.`,
    advice: 'Give an object that fits the schema of its kind.',
    retry: 'useless',
  });

const refused = (kind: string, problem: string): ClusterError =>
  new ClusterError({
    code: 'TRANSPORT_CODEC_REFUSED',
    fault: 'peer',
    message: `Bytes sent as ${kind} were refused: ${problem}.`,
    advice: 'Run releases of the software that fit together, and look at who sent it.',
    retry: 'useless',
  });
