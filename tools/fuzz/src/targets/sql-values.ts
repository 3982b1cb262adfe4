/** Values of every kind that a program can hold. The database stores some as they were given, and refuses the others. */
import type { Prng } from '@cluster/core';
import type { SqlValue } from '@cluster/manager';

export interface Given {
  readonly value: unknown;
  /** What is read back; undefined: the value is refused. */
  readonly stored: SqlValue | undefined;
  /** Its text in SQL, where that is simple. */
  readonly text?: string;
}

export function sameValue(a: unknown, b: unknown): boolean {
  if (a instanceof Uint8Array && b instanceof Uint8Array) return Buffer.compare(a, b) === 0;
  // SQLite has no negative zero.
  return Object.is(a, b) || (a === 0 && b === 0);
}

const whole = [0, 1, -1, 5, 255, 2 ** 31 - 1, 2 ** 31, -(2 ** 31) - 1, 2 ** 32, 4_937_380_689, 2 ** 53 - 1];
const others = [-0, 0.1, -2.5, 1 / 3, 1e-9, 3.0000000000000004, 1e-15, Math.PI, 2 ** 53, 2 ** 60, -(2 ** 63)];
const extreme = [
  2 ** 64,
  1e300,
  1.797e308,
  1e-16,
  -1e-16,
  1.602176634e-19,
  5e-324,
  -5e-324,
  Infinity,
  -Infinity,
];
const texts = [
  '',
  'x',
  'Y',
  '1',
  '2020-02-30',
  '{"a":[1,2]}',
  "it's",
  'é€😀',
  '\uFEFFmark',
  'a\r\nb',
  '7.0',
  '1e5',
];

/** @param refused how often it is a value that the database does not take */
export function valueOf(prng: Prng, refused: number): Given {
  const of = <T>(choices: readonly T[]): T => choices[prng.below(choices.length)] as T;
  const as = (value: unknown, stored: SqlValue, text?: string): Given =>
    text === undefined ? { value, stored } : { value, stored, text };
  if (prng.chance(refused)) return { value: of(refusedValues), stored: undefined };
  switch (prng.below(8)) {
    case 0:
      return as(null, null);
    case 1: {
      const value = prng.chance(0.5);
      return as(value, Number(value), value ? '1' : '0');
    }
    case 2: {
      const value = of(whole) - (prng.chance(0.3) ? prng.below(1000) : 0);
      return as(value, value, String(value));
    }
    case 3: {
      const value = of(prng.chance(0.5) ? others : extreme);
      return as(value, value);
    }
    case 4: {
      const value = BigInt.asIntN(of([8, 32, 54, 64]), (BigInt(prng.u32()) << 32n) | BigInt(prng.u32()));
      return as(value, BigInt.asIntN(54, value) === value ? Number(value) : value, String(value));
    }
    case 5: {
      const bytes = Uint8Array.from({ length: prng.below(9) }, () => prng.below(256));
      return as(prng.chance(0.5) ? bytes : Buffer.from(bytes), bytes);
    }
    default: {
      const value = prng.chance(0.005) ? 'long '.repeat(prng.below(20_000)) : of(texts);
      return as(value, value, value);
    }
  }
}

const refusedValues: readonly unknown[] = [
  undefined,
  NaN,
  2n ** 64n,
  -(2n ** 63n) - 1n,
  '\ude00 the other half',
  'half a pair \ud83d',
  new Date(0),
  new Date(NaN),
  {},
  { id: 1 },
  Object.create(null),
  [],
  [1, 'x'],
  new Map([['x', 1]]),
  new Set(['x']),
  /x/,
  new Error('x'),
  Promise.resolve(1),
  Symbol('x'),
  () => 1,
  Object(7),
  Object('x'),
  new ArrayBuffer(8),
  new DataView(new ArrayBuffer(8), 1, 3),
  new Float64Array(1),
  new Uint16Array(2),
];
