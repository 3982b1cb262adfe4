/**
 * Weighted rendezvous hashing (Thaler and Ravishankar, 1996; Schindelhauer and Schomaker, 2005). Balancers that see the same endpoints in
 * service map a session to the same one without coordination, and each endpoint gets sessions in proportion to its weight.
 */
import { hashText } from '@cluster/core/support';
import type { EndpointTable } from './endpoint-table.ts';
import type { SlotList } from './strategy.ts';

/** The endpoint with the highest score for the session. The list is never empty. @param seed the hash of the session's ID. */
export function homeOf(seed: number, table: EndpointTable, { list, count }: SlotList): number {
  let [home, highest] = [-1, -1];
  for (let i = 0; i < count; i++) {
    const slot = list[i] as number;
    const uniform = (mixed(hashText(table.nameOf(slot), seed)) + 0.5) / 2 ** 32;
    // The score rises with the hash, so equal weights give the same mapping as unweighted hashing.
    const rank = (table.columns.weight[slot] as number) / -Math.log(uniform);
    if (rank <= highest) continue;
    home = slot;
    highest = rank;
  }
  return home;
}

/** Names that differ in one character must not rank alike for every session. */
function mixed(hashed: number): number {
  let value = Math.imul(hashed ^ (hashed >>> 16), 0x85ebca6b);
  value = Math.imul(value ^ (value >>> 13), 0xc2b2ae35);
  return (value ^ (value >>> 16)) >>> 0;
}
