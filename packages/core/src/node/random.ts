import { randomBytes, randomFillSync } from 'node:crypto';
import type { Random } from '../ports.ts';

/** Drawn in batches, because the call overhead exceeds the cost of the random numbers. */
const drawn = new Uint32Array(256);
let used = drawn.length;

/** Cryptographically secure random numbers. */
export const systemRandom: Random = {
  u32: () => {
    if (used === drawn.length) {
      randomFillSync(drawn);
      used = 0;
    }
    return drawn[used++] as number;
  },
  bytes: (length) => new Uint8Array(randomBytes(length)),
};
