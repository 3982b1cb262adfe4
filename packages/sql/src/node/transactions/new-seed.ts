import type { Seed } from '../../seed.ts';
import type { SqlPorts } from '../ports.ts';

const secureSeed = Buffer.alloc(16);

/** The time and the random seed for a statement that is accepted now. */
export function timeAndSeed({ random, wallClock }: Pick<SqlPorts, 'random' | 'wallClock'>): {
  readonly atMs: number;
  readonly seed: Seed;
} {
  const atMs = wallClock.nowMs();
  // `random.bytes` would make a system call for each write.
  for (let at = 0; at < secureSeed.length; at += 4) secureSeed.writeUInt32LE(random.u32(), at);
  return { atMs, seed: secureSeed.toString('base64url') };
}
