/** What a failing disk or file system does to a file. */
import type { Prng } from '@cluster/core';
import { unreachable } from '@cluster/core/support';

/** `zero` hits one sector, or everything from a sector on. `rollBack` replaces the file with an older copy. */
export const fileDamages = ['flip', 'zero', 'truncate', 'delete', 'rollBack'] as const;
/** A fault of one file. */
export type FileDamage = (typeof fileDamages)[number];

const sectorBytes = 512;

/** Changes `bytes` in place, in the part before any trailing zeros. @returns what is left; null if the file is deleted. */
export function damageBytes(bytes: Uint8Array, how: FileDamage, prng: Prng): Uint8Array | null {
  const dataEnd = bytes.findLastIndex((byte) => byte !== 0) + 1;
  // Half of the faults hit the most recent data.
  const span = prng.chance(0.5) ? dataEnd : Math.min(dataEnd, sectorBytes);
  const at = dataEnd - prng.between(Math.min(1, span), span);
  const sector = at - (at % sectorBytes);
  // Unlike a Uint8Array, a Buffer throws if it is filled beyond its end.
  const fill = (value: number, start: number, length: number): Uint8Array =>
    bytes.fill(value, start, Math.min(start + length, bytes.length));
  switch (how) {
    case 'flip':
      return fill((bytes[at] ?? 0) ^ (1 << prng.below(8)), at, 1);
    case 'zero':
      return fill(0, sector, prng.chance(0.3) ? sectorBytes : bytes.length);
    case 'truncate':
      return bytes.subarray(0, at);
    case 'delete':
      return null;
    case 'rollBack':
      return bytes;
    default:
      return unreachable(how);
  }
}
