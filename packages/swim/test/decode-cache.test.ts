import { describe, expect, test } from 'vitest';
import { noBytes } from '../src/core/messages.ts';
import { DecodeCache } from '../src/wire/decode-cache.ts';

const text = (bytes: Uint8Array): string => String.fromCharCode(...bytes);

describe('the decode cache', () => {
  test('decodes identical bytes once, and returns the same value', () => {
    const cache = new DecodeCache<{ text: string }>(16);
    let reads = 0;
    const read = (bytes: Uint8Array): { text: string } => ({ text: text(bytes) + String(++reads) });
    const first = cache.get(Uint8Array.of(65, 66), read);
    expect(cache.get(Uint8Array.of(65, 66), read)).toBe(first);
    expect(cache.get(Uint8Array.of(65, 67), read).text).toBe('AC2');
  });

  test('starts small, and holds 1,000 values after as many misses', () => {
    const cache = new DecodeCache<string>(16_384);
    const keys = Array.from({ length: 1000 }, (_, i) => Uint8Array.of(i, i >> 8));
    for (const key of [...keys, ...keys]) cache.get(key, () => 'kept');
    const kept = keys.filter((key) => cache.get(key, () => 'again') === 'kept');
    expect(kept.length).toBeGreaterThan(980);
  });

  test('never returns the value of another key, however few slots it has', () => {
    const cache = new DecodeCache<string>(2);
    for (let round = 0; round < 3; round++)
      for (let a = 0; a < 256; a += 5)
        expect(cache.get(Uint8Array.of(a, a ^ round), text)).toBe(text(Uint8Array.of(a, a ^ round)));
  });

  test('has two slots per hash, for the latest two colliding keys', () => {
    const cache = new DecodeCache<string>(2);
    const [a, b, c] = [Uint8Array.of(1), Uint8Array.of(2), Uint8Array.of(3)] as const;
    for (const bytes of [a, b]) cache.get(bytes, () => 'first');
    expect([cache.get(a, () => 'again'), cache.get(b, () => 'again')]).toEqual(['first', 'first']);
    cache.get(c, () => 'first');
    expect([cache.get(b, () => 'again'), cache.get(a, () => 'again')]).toEqual(['first', 'again']);
  });

  test('decodes a subrange, and gives the decoder a copy that it may keep', () => {
    const cache = new DecodeCache<Uint8Array>(16);
    const bytes = Uint8Array.of(9, 1, 2, 9);
    const kept = cache.get(bytes, (part) => part, 1, 3);
    bytes.fill(0);
    expect([...kept]).toEqual([1, 2]);
    expect(cache.get(Uint8Array.of(1, 2), () => noBytes)).toBe(kept);
  });

  test('copies the key, and stores nothing if decoding fails or the key is long', () => {
    const cache = new DecodeCache<string>(16);
    const bytes = Uint8Array.of(70);
    cache.get(bytes, text);
    bytes[0] = 71;
    expect(cache.get(Uint8Array.of(70), () => 'read again')).toBe('F');
    const fails = (): string => {
      throw new Error('unreadable');
    };
    expect(() => cache.get(Uint8Array.of(1, 2), fails)).toThrow('unreadable');
    expect(cache.get(Uint8Array.of(1, 2), () => 'readable now')).toBe('readable now');
    const long = new Uint8Array(1000);
    cache.get(long, () => 'first');
    expect(cache.get(long, () => 'second')).toBe('second');
  });
});
