import { Prng } from '@cluster/core';
import { expect, test } from 'vitest';
import { damageBytes, fileDamages } from '../src/disk/damage.ts';

test.each(fileDamages)('%s damages a Buffer like a Uint8Array, also in a partial sector', (how) => {
  for (const length of [0, 32, 512, 700]) {
    for (let seed = 1; seed <= 20; seed++) {
      const fromBuffer = damageBytes(Buffer.alloc(length, 7), how, Prng.fromSeed(seed));
      const fromArray = damageBytes(new Uint8Array(length).fill(7), how, Prng.fromSeed(seed));
      expect(fromBuffer && new Uint8Array(fromBuffer)).toEqual(fromArray);
    }
  }
});
