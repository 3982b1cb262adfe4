import { randomFillSync } from 'node:crypto';
import { supports } from '../../command-version.ts';
import type { Seed } from '../../seed.ts';

const seedBytes = 16;
/** One system call serves many writes. */
const pool = Buffer.alloc(256 * seedBytes);
let used = pool.length;

/** A new seed for a command of this version. */
export function newSeed(rules: number): Seed {
  if (used === pool.length) {
    randomFillSync(pool);
    used = 0;
  }
  const at = used;
  used += seedBytes;
  return supports(rules, 'secureSeeds') ? pool.toString('base64url', at, used) : pool.readUInt32LE(at);
}
