import { supports } from '../../command-version.ts';
import type { Seed } from '../../seed.ts';
import type { SqlPorts } from '../ports.ts';

const secureSeed = Buffer.alloc(16);

/** The time and the random seed for a statement that is accepted now. @param rules the command version in use. */
export function timeAndSeed(
  { random, wallClock }: Pick<SqlPorts, 'random' | 'wallClock'>,
  rules: number,
): { readonly atMs: number; readonly seed: Seed } {
  const atMs = wallClock.nowMs();
  if (!supports(rules, 'secureSeeds')) return { atMs, seed: random.u32() };
  // `random.bytes` would make a system call for each write.
  for (let at = 0; at < secureSeed.length; at += 4) secureSeed.writeUInt32LE(random.u32(), at);
  return { atMs, seed: secureSeed.toString('base64url') };
}
