/** The maps of all members, by owner, as this member holds them. */
import type { CheckpointOf } from '@cluster/core/support';
import type { OwnerVersion } from './messages.ts';
import { emptyMap, mapOf, type OwnerMap } from './owner-map.ts';

export class Maps {
  readonly #maps = new Map<string, OwnerMap>();
  #bytes = 0;

  /** Size of all maps together. */
  get bytes(): number {
    return this.#bytes;
  }

  get size(): number {
    return this.#maps.size;
  }

  get(owner: string): OwnerMap {
    return this.#maps.get(owner) ?? emptyMap;
  }

  set(owner: string, map: OwnerMap): void {
    this.#bytes += map.bytes - this.get(owner).bytes;
    this.#maps.set(owner, map);
  }

  delete(owner: string): void {
    this.#bytes -= this.get(owner).bytes;
    this.#maps.delete(owner);
  }

  owners(): readonly string[] {
    return [...this.#maps.keys()];
  }

  /** The versions of all maps that have been written to, sorted by owner. */
  versions(): readonly OwnerVersion[] {
    return [...this.#maps]
      .filter(([, { version }]) => version.counter > 0)
      .map(([owner, { version }]) => ({ owner, ...version }))
      .toSorted((a, b) => (a.owner < b.owner ? -1 : 1));
  }

  /** A hash over all versions, whatever the order of their arrival; 0 when there are none. */
  hash(): number {
    let [low, high] = [0, 0];
    for (const { owner, epoch, boot, counter } of this.versions()) {
      const text = `${owner}/${epoch}/${boot}/${counter}`;
      low ^= fnv1a(text, 0x811c_9dc5);
      high ^= fnv1a(text, 0x1234_5678);
    }
    // As many bits as a number holds exactly.
    return (high >>> 11) * 2 ** 32 + (low >>> 0);
  }

  checkpoint() {
    return Array.from(
      this.#maps,
      ([owner, { version, collectedTo, entries }]) => [owner, version, collectedTo, [...entries]] as const,
    );
  }

  restore(maps: CheckpointOf<Maps>): void {
    this.#maps.clear();
    this.#bytes = 0;
    for (const [owner, version, collectedTo, entries] of maps)
      this.set(owner, mapOf(version, collectedTo, new Map(entries)));
  }
}

function fnv1a(text: string, basis: number): number {
  let hash = basis;
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x0100_0193);
  // FNV-1a mixes the last characters only a little. These steps spread a difference at the end of the string over all bits.
  hash = Math.imul(hash ^ (hash >>> 15), 0x2c1b_3c6d);
  return hash ^ (hash >>> 13);
}
