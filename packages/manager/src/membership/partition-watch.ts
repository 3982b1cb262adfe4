/**
 * Detects partitions where no quorum is configured: this node has lost half of the members or more at once. The larger side loses fewer,
 * and only sees them die, one by one or together. `quorum` detects a partition on both sides.
 */
import type { MembershipChange, MemberView } from './ports.ts';

/** Changes that cannot increase the number of missing members. A hundred nodes that start together see thousands of them. */
const harmless: ReadonlySet<MembershipChange['type']> = new Set(['Joined', 'Updated']);

export class PartitionWatch {
  #isCutOff = false;

  /** @returns whether a partition has begun with this change. */
  update({ type }: Pick<MembershipChange, 'type'>, members: () => readonly MemberView[]): boolean {
    if (!this.#isCutOff && harmless.has(type)) return false;
    const expected = members().filter(({ state }) => state !== 'Left');
    const missing = expected.filter(({ state }) => state !== 'Alive');
    const wasCutOff = this.#isCutOff;
    this.#isCutOff = missing.length > 0 && 2 * missing.length >= expected.length;
    return this.#isCutOff && !wasCutOff;
  }
}
