import * as fc from 'fast-check';
import { Packr } from 'msgpackr';
import * as z from 'zod';
import { ObjectCodec } from '@cluster/transport/codec';
import { RecordPacker } from '@cluster/transport/support';
import { afterEach, describe, expect, it, vi } from 'vitest';

const structures = [['a'], ['a', 'b'], ['b', 'a'], ['"]), process.exit(), (["', '\\', '\u2028']];
const packerOf = (copyBytes = false): RecordPacker =>
  new RecordPacker({ structures, bytesMax: 1 << 20, copyBytes });
/** As released versions have set it up. */
const released = new Packr({
  structures: structures.map((fields) => [...fields]),
  maxSharedStructures: structures.length,
  variableMapSize: true,
  mapsAsObjects: true,
});
const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');
/** JSON with bytes and bigints, which is compared much faster than values are. */
const shown = (value: unknown): string =>
  JSON.stringify(value, (_key, inner: unknown) => {
    if (inner instanceof Uint8Array) return `bytes ${hex(inner)}`;
    return typeof inner === 'bigint' || typeof inner === 'number' ? `${typeof inner} ${inner}` : inner;
  });

function expectAsReleased(value: unknown, packer = packerOf()): void {
  const bytes = new Uint8Array(released.pack(value));
  expect(hex(packer.pack(value, false))).toBe(hex(bytes));
  expect(hex(packer.pack(value, true, 3).subarray(3))).toBe(hex(bytes));
  expect(shown(packer.unpack(bytes))).toBe(shown(released.unpack(bytes)));
}

const around = (edges: readonly number[]): number[] => edges.flatMap((edge) => [edge - 1, edge, edge + 1]);
const { value: anyValue } = fc.letrec<{ value: unknown }>((tie) => ({
  value: fc.oneof(
    { maxDepth: 4 },
    fc.constantFrom(null, true, false),
    fc.integer(),
    fc.double({ noNaN: true }).map((number) => number + 0),
    fc.bigInt(-(2n ** 63n), 2n ** 64n - 1n),
    fc.string({ maxLength: 80, size: 'max' }),
    fc.string({ unit: 'binary', maxLength: 80, size: 'max' }),
    fc.nat(9000).map((length) => new Uint8Array(length).fill(length)),
    fc.array(tie('value')),
    fc.array(fc.tuple(fc.string(), tie('value'))).map((entries) => new Map(entries)),
    ...structures.map((fields) =>
      fc
        .tuple(...fields.map(() => tie('value')))
        .map((values) => Object.fromEntries(fields.map((field, i) => [field, values[i]]))),
    ),
  ),
}));

describe('records are byte-identical to those of released versions', () => {
  it('for random values', async () => {
    const packer = packerOf();
    await fc.assert(
      fc.property(anyValue, (value) => expectAsReleased(value, packer)),
      { numRuns: 1500 },
    );
  });

  it('for numbers at encoding size boundaries', () => {
    const edges = around([0, 32, 64, 128, 256, 2 ** 15, 2 ** 16, 2 ** 31, 2 ** 32, 2 ** 53]);
    const bigints = [0n, -1n, 2n ** 63n - 1n, 2n ** 63n, -(2n ** 63n), 2n ** 64n - 1n];
    expectAsReleased([...edges, ...edges.map((edge) => 0 - edge), ...bigints, 0.5, NaN, Infinity, -Infinity]);
    expect(packerOf().unpack(Uint8Array.of(0xca, 0x3f, 0xc0, 0, 0))).toBe(1.5);
  });

  it.each(around([1, 16, 32, 48, 64, 256, 65_536]))('for %i bytes, characters or items', (length) => {
    const texts = ['', 'ä', '😀'].map((first) => first.padEnd(length, 'x'));
    const items = Array.from({ length }, (_, i) => i);
    expectAsReleased([...texts, 'ä'.repeat(length), new Uint8Array(length).fill(7)]);
    expectAsReleased({ a: items, b: new Map(items.map((i) => [`k${i}`, i])) });
  });

  it.each(['ä', '中', '😀'])('for a string of %s, wherever a block boundary splits it', (letter) => {
    for (let before = 16_150; before < 16_400; before++)
      expectAsReleased([new Uint8Array(before), letter.repeat(70), 'behind']);
    for (const first of ['', 'x', 'xx', 'xxx']) expectAsReleased({ a: first + letter.repeat(32_768), b: 1 });
  });

  it('for map keys of any primitive type', () => {
    const keys = new Map<unknown, number>([1, null, true, '__proto__'].map((key, i) => [key, i]));
    expectAsReleased(keys);
  });

  it('except for -0, which they wrote as 0, and can read', () => {
    expect(released.unpack(packerOf().pack([-0, 0], false))).toEqual([-0, 0]);
  });
});

describe('a packer', () => {
  afterEach(() => void vi.unstubAllGlobals());

  it('keeps each result intact, even one that began in another block', () => {
    const packer = packerOf(true);
    const values = Array.from({ length: 400 }, (_, i) => ({ b: { a: 'x'.repeat(i * 7) }, a: { a: i } }));
    const packed = values.map((value) => (packer.pack('other', true), packer.pack(value, false)));
    expect(packed.map((bytes) => packer.unpack(bytes))).toEqual(values);
  });

  it('uses little more memory for a long string than its byte length', () => {
    expect(packerOf().pack('x'.repeat(500_000), false).buffer.byteLength).toBeLessThan(550_000);
  });

  it.each([false, true])('still works after a result was transferred (borrowed: %s)', (isBorrowed) => {
    const packer = packerOf();
    const { buffer } = packer.pack({ a: 1 }, isBorrowed);
    structuredClone(buffer, { transfer: [buffer as ArrayBuffer] });
    expect(packer.pack({ a: 5 }, isBorrowed)).toEqual(Uint8Array.of(0x40, 5));
  });

  it.each([false, true])('lets a getter pack, too (borrowed: %s)', (isBorrowed) => {
    const packer = packerOf();
    const value = {
      a: 'before',
      get b() {
        return packer.pack({ a: 5 }, isBorrowed);
      },
    };
    expect(packer.unpack(packer.pack(value, isBorrowed))).toEqual({ a: 'before', b: Uint8Array.of(0x40, 5) });
  });

  it.each<[unknown, RegExp]>([
    [[undefined], /undefined/],
    [new Date(0), /Date/],
    [2n ** 64n, /64 bits/],
    [{ b: 1 }, /no structure has the fields \["b"\]/],
    [{ a: 1, c: 1 }, /no structure has the fields \["a","c"\]/],
  ])('rejects %s, which no receiver could read, and still works', (value, why) => {
    expect(() => packerOf().pack(value, false)).toThrow(why);
    expectAsReleased({ a: 1 });
  });

  it('rejects a map with an array as a key', () => {
    expect(() => packerOf().unpack(Uint8Array.of(0x81, 0x90, 1))).toThrow(/non-string keys/);
  });

  it('writes a lone surrogate as one replacement character', () => {
    expect(packerOf().unpack(packerOf().pack('a\ud800b', false))).toBe('a\ufffdb');
  });

  it('has 64 structures', () => {
    const names = Array.from({ length: 64 }, (_, i) => `field${i}`);
    const kinds = Object.fromEntries(names.map((name) => [name, z.strictObject({ [name]: z.int() })]));
    const codec = new ObjectCodec({ name: 'many', version: 1, kinds });
    for (const name of names)
      expect(codec.decode(name, codec.encode(name, { [name]: 0 }))).toEqual({ [name]: 0 });
  });

  it('reads the one-byte IDs that 0.3 writes for structures 33 to 64', () => {
    const many = Array.from({ length: 64 }, (_, i) => [`field${i}`]);
    const packer = new RecordPacker({ structures: many, bytesMax: 100, copyBytes: false });
    for (let round = 0; round < 5; round++)
      for (let i = 0; i < 64; i++)
        expect(packer.unpack(Uint8Array.of(0x40 + i, 7))).toEqual({ [`field${i}`]: 7 });
  });

  it('rejects a cycle', () => {
    const cycle: unknown[] = [];
    cycle.push(cycle);
    expect(() => packerOf().pack(cycle, false)).toThrow(/nested more than 32/);
  });

  it('keeps a borrowed result while other packers work', () => {
    const borrowed = packerOf().pack({ a: 5 }, true);
    packerOf().pack('x'.repeat(100), true);
    released.pack('y'.repeat(100));
    expect(borrowed).toEqual(Uint8Array.of(0x40, 5));
  });

  it('works after a value of several megabytes', () => {
    const packer = new RecordPacker({ structures, bytesMax: 1 << 24, copyBytes: false });
    for (const a of ['ä'.repeat(3_000_000), 'ä'.repeat(100)])
      expect(packer.unpack(packer.pack({ a }, true))).toEqual({ a });
  });

  it('works when code generation from strings is disallowed', () => {
    const refusing = vi.fn(function () {
      throw new EvalError('not here');
    });
    vi.stubGlobal('Function', refusing);
    const kinds = { Pair: z.strictObject({ a: z.int(), b: z.string() }) };
    const codec = new ObjectCodec({ name: 'pairs', version: 1, kinds });
    vi.unstubAllGlobals();
    expect(refusing).toHaveBeenCalled();
    expect(codec.decode('Pair', codec.encode('Pair', { a: 1, b: 'b' }))).toEqual({ a: 1, b: 'b' });
    expect(() => codec.decode('Pair', Uint8Array.of(0x40, 1, 2))).toThrow(/b: /);
  });
});
