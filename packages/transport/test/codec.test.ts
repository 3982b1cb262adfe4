import { Packr } from 'msgpackr';
import * as fc from 'fast-check';
import * as z from 'zod';
import { ClusterError } from '@cluster/core';
import { ObjectCodec } from '@cluster/transport/codec';
import { describe, expect, it } from 'vitest';

const line = z.strictObject({ sku: z.string(), count: z.int().min(1), note: z.string().optional() });
const order = z.strictObject({
  id: z.int(),
  key: z.string().max(16),
  paid: z.boolean(),
  total: z.bigint(),
  weight: z.number(),
  state: z.enum(['new', 'sent']),
  lines: z.array(line).max(3),
  parent: z.strictObject({ id: z.int() }).nullable(),
  labels: z.record(z.string(), z.string()),
  body: z.instanceof(Uint8Array),
  either: z.union([z.string(), z.number()]),
});
type Order = z.output<typeof order>;
const note = z.strictObject({ text: z.string() });
const codec = new ObjectCodec({ name: 'orders', version: 1, kinds: { Order: order, Note: note } });

const example: Order = {
  id: 7,
  key: 'k',
  paid: true,
  total: 2n ** 60n,
  weight: 0.5,
  state: 'sent',
  lines: [
    { sku: 'a', count: 2 },
    { sku: 'b', count: 1, note: 'n' },
  ],
  parent: { id: 6 },
  labels: { color: 'red', sku: 'x' },
  body: Uint8Array.of(0, 255),
  either: 3,
};

const refusal = (act: () => unknown): string => {
  try {
    act();
  } catch (error) {
    if (ClusterError.is(error)) return `${error.code}: ${error.message}`;
    throw error;
  }
  return 'accepted';
};

describe('an object codec', () => {
  it('round-trips an object through decode and parse', () => {
    const bytes = codec.encode('Order', example);
    expect(codec.decode('Order', bytes)).toEqual(example);
    expect(codec.parse('Order', bytes)).toEqual(example);
    const bare: Order = { ...example, lines: [], parent: null, labels: {} };
    expect(codec.decode('Order', codec.encode('Order', bare))).toEqual(bare);
  });

  it('writes fields in schema order, whatever their input order, and without names', () => {
    const bytes = codec.encode('Note', { text: 'hi' });
    // the fourth structure (Order, its line, its parent, Note), a two-character string
    expect([...bytes]).toEqual([0x43, 0xa2, 0x68, 0x69]);
    const { id, key, ...rest } = example;
    expect(codec.encode('Order', { ...rest, key, id })).toEqual(codec.encode('Order', example));
  });

  it('writes a flat object in schema order directly, and any other with the same result', () => {
    const plain = new ObjectCodec({
      name: 'plain',
      version: 1,
      kinds: { Point: z.strictObject({ a: z.int(), b: z.string(), c: z.instanceof(Uint8Array) }) },
    });
    const c = Uint8Array.of(9);
    class Point {
      a = 1;
      b = 'b';
      c = c;
      toJSON(): string {
        return 'not this';
      }
    }
    const values = [
      { a: 1, b: 'b', c },
      { c, b: 'b', a: 1 },
      { b: 'b', a: 1, c },
      new Point(),
      Object.assign(Object.create({ a: 1 }) as { a: number }, { b: 'b', c }),
      Object.defineProperty({ a: 1, b: 'b', c }, 'toJSON', { value: () => 'not this' }),
    ];
    for (const value of values)
      expect([...plain.encode('Point', value)]).toEqual([0x40, 1, 0xa1, 0x62, 0xc4, 1, 9]);
    const more = { a: 1, b: 'b', c, d: 4 };
    expect(refusal(() => plain.encode('Point', more))).toContain('TRANSPORT_CODEC_INVALID');
  });

  it('returns binary fields as views of the input, or copies them', () => {
    const copying = new ObjectCodec({ name: 'orders', version: 1, kinds: { Order: order }, copyBytes: true });
    const bytes = codec.encode('Order', example);
    const [borrowed, copied] = [codec.decode('Order', bytes).body, copying.decode('Order', bytes).body];
    bytes.fill(1);
    expect([[...borrowed], [...copied]]).toEqual([
      [1, 1],
      [0, 255],
    ]);
  });

  it('returns bytes that later calls do not overwrite', () => {
    const many = Array.from({ length: 500 }, (_, i) => codec.encode('Note', { text: `note ${i}` }));
    expect(many.map((bytes) => codec.decode('Note', bytes).text)).toEqual(many.map((_, i) => `note ${i}`));
  });

  it('has a handshake hash that depends only on shapes and versions', () => {
    const make = (version: number, kinds: Record<string, z.ZodObject>): string =>
      new ObjectCodec({ name: 'n', version, kinds }).hash['n'] ?? '';
    const base = make(1, { Note: note });
    expect(base).toMatch(/^[0-9a-f]{16}$/);
    expect(make(1, { Note: z.strictObject({ text: z.string() }) })).toBe(base);
    const others = [
      make(2, { Note: note }),
      make(1, { Memo: note }),
      make(1, { Note: z.strictObject({ words: z.string() }) }),
      make(1, { Note: note, Line: line }),
    ];
    expect(new Set([base, ...others]).size).toBe(5);
  });

  it('changes its hash when field types differ, but not when only value constraints differ', () => {
    const hashOf = (a: z.ZodType, second: z.ZodType = z.string()): string =>
      new ObjectCodec({
        name: 'n',
        version: 1,
        kinds: { One: z.strictObject({ a }), Two: z.strictObject({ a: second }) },
      }).hash['n'] ?? '';
    const kinds = [
      z.string(),
      z.number(),
      z.boolean(),
      z.bigint(),
      z.instanceof(Uint8Array),
      z.instanceof(Date),
      z.string().optional(),
      z.string().nullable(),
      z.array(z.string()),
      z.array(z.number()),
      z.array(z.string().nullable()),
      z.array(z.string()).nullable(),
      z.record(z.string(), z.string()),
      z.record(z.string(), z.number()),
      z.record(z.enum(['x']), z.string()),
      z.enum(['x', 'y']),
      z.enum(['x', 'z']),
      z.literal(1),
      z.literal('1'),
      z.literal(1n),
      z.literal(null),
      z.null(),
      z.union([z.string(), z.number()]),
      z.union([z.string(), z.boolean()]),
      z.templateLiteral(['a', z.number()]),
      z.strictObject({ b: z.string() }),
      z.strictObject({ b: z.number() }),
      z.strictObject({ b: z.string().optional() }),
    ];
    expect(new Set(kinds.map((kind) => hashOf(kind))).size).toBe(kinds.length);
    // The hash covers which kind has which type.
    expect(hashOf(z.string(), z.number())).not.toBe(hashOf(z.number(), z.string()));
    // A value that one side does not accept is rejected there, and never misread.
    const bounded = [z.string().max(5), z.uuid(), z.string().regex(/x/)];
    expect(new Set([z.string(), ...bounded].map((kind) => hashOf(kind))).size).toBe(1);
    expect(hashOf(z.int().min(1))).toBe(hashOf(z.number()));
    expect(hashOf(z.array(z.string()).max(3))).toBe(hashOf(z.array(z.string())));
  });

  it('refuses to encode a value that does not match its schema, with a reason', () => {
    expect(refusal(() => codec.encode('Order', { ...example, key: 'x'.repeat(17) }))).toMatch(
      /^TRANSPORT_CODEC_INVALID: Cannot encode Order: key: /,
    );
    expect(refusal(() => codec.encode('Nothing' as 'Note', { text: '' }))).toMatch(/no such kind/);
    const small = new ObjectCodec({ name: 'small', version: 1, kinds: { Note: note }, bytesMax: 8 });
    expect(refusal(() => small.encode('Note', { text: 'x'.repeat(9) }))).toMatch(/limit of 8 bytes/);
    expect(refusal(() => small.decode('Note', new Uint8Array(9)))).toMatch(/^TRANSPORT_CODEC_REFUSED/);
  });

  it.each<[string, z.ZodObject]>([
    ['takes unknown fields', z.object({ a: z.string() })],
    ['changes what comes', z.strictObject({ a: z.string().default('x') })],
    ['transforms', z.strictObject({ a: z.string().transform((text) => text.length) })],
    ['holds anything', z.strictObject({ a: z.unknown() })],
    ['chooses between objects', z.strictObject({ a: z.union([note, line]) })],
    ['has a field that is optional and nullable', z.strictObject({ a: z.string().nullish() })],
    ['has no fields', z.strictObject({})],
    ['is refined as a whole', z.strictObject({ a: z.int() }).refine(({ a }) => a > 0)],
  ])('rejects a schema that %s', (_what, schema) => {
    const make = (): unknown => new ObjectCodec({ name: 'n', version: 1, kinds: { Kind: schema } });
    expect(refusal(make)).toMatch(/^TRANSPORT_CODEC_SCHEMA/);
  });
});

describe('bytes from a hostile peer', () => {
  const plainPackr = new Packr({ useRecords: false });
  const refuse = (bytes: Uint8Array): string => refusal(() => codec.decode('Note', bytes));

  it.each([
    ['a date', plainPackr.pack({ text: new Date() })],
    ['a regular expression', Uint8Array.of(0xc7, 4, 0x78, 0x92, 0xa1, 0x78, 0xa0)],
    ['an error', new Packr({ useRecords: false, moreTypes: true }).pack(new Error('x'))],
    ['ext 8', Uint8Array.of(0xc7, 1, 0x70, 0)],
    ['ext 16', Uint8Array.of(0xc8, 0, 1, 0x70, 0)],
    ['ext 32', Uint8Array.of(0xc9, 0, 0, 0, 1, 0x70, 0)],
    ['a record definition', new Packr({ useRecords: true }).pack({ text: 't' })],
  ])('containing %s are rejected as an extension', (_what, bytes) => {
    expect(refuse(bytes)).toMatch(/^TRANSPORT_CODEC_REFUSED: .*extension type/);
  });

  it.each([
    ['nothing', []],
    ['a structure that nobody has', [0x40 + 20, 0]],
    ['four thousand million values', [0xdd, 255, 255, 255, 255]],
    ['a string longer than the bytes', [0xdb, 127, 255, 255, 255, 0x61]],
    ['something after the end', [0x43, 0xa0, 0xc0]],
    ['another kind', [...codec.encode('Order', example)]],
    ['a number where a text should be', [0x43, 5]],
    ['a map with a field too many', [...plainPackr.pack({ text: 't', more: 1 })]],
    ['a prototype', [...plainPackr.pack(JSON.parse('{"__proto__":{"text":"t"}}'))]],
  ])('containing %s are rejected', (_what, bytes) => {
    expect(refuse(Uint8Array.from(bytes))).toMatch(/^TRANSPORT_CODEC_REFUSED/);
  });

  it('are either rejected or decoded, and leave the codec unchanged', async () => {
    const valid = codec.encode('Order', example);
    const edits = fc.array(fc.tuple(fc.nat(), fc.nat(255)), { maxLength: 4 });
    await fc.assert(
      fc.property(edits, (changes) => {
        const bytes = valid.slice();
        for (const [at, value] of changes) bytes[at % bytes.length] = value;
        return /^(accepted|TRANSPORT_CODEC_REFUSED)/.test(refusal(() => codec.decode('Order', bytes)));
      }),
      { numRuns: 3000 },
    );
    expect(codec.encode('Order', example)).toEqual(valid);
    expect(codec.decode('Order', valid)).toEqual(example);
  });
});
