/**
 * Detects partitions where no quorum is configured: this node has lost half of the members or more at once. The larger side loses fewer,
 * and only sees them die, one by one or together. `quorum` detects a partition on both sides.
 */
import type { MembershipChange, MemberView } from './ports.ts';

export class PartitionWatch {
  readonly #members: () => readonly MemberView[];
  /** The members that have not left, and those of them that are not alive. */
  readonly #expected = new Set<string>();
  readonly #missing = new Set<string>();
  readonly #live = new Set<string>();
  #isCutOff = false;

  constructor(members: () => readonly MemberView[]) {
    this.#members = members;
    this.#recount();
  }

  /** The number of members that are alive or suspected. */
  get liveCount(): number {
    return this.#live.size;
  }

  /** @returns whether a partition has begun with this change. */
  update({ type, member }: MembershipChange): boolean {
    if (member === null) this.#recount();
    else this.#count(member.id, type === 'Reaped' ? 'Left' : member.state);
    const wasCutOff = this.#isCutOff;
    this.#isCutOff = this.#missing.size > 0 && 2 * this.#missing.size >= this.#expected.size;
    return this.#isCutOff && !wasCutOff;
  }

  #recount(): void {
    this.#expected.clear();
    this.#missing.clear();
    this.#live.clear();
    for (const { id, state } of this.#members()) this.#count(id, state);
  }

  #count(id: string, state: MemberView['state']): void {
    if (state === 'Left') this.#expected.delete(id);
    else this.#expected.add(id);
    if (state === 'Left' || state === 'Alive') this.#missing.delete(id);
    else this.#missing.add(id);
    if (state === 'Left' || state === 'Dead') this.#live.delete(id);
    else this.#live.add(id);
  }
}
