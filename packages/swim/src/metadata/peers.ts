/** The members that exchange metadata, with their addresses. */
import type { Address, Prng } from '@cluster/core';
import type { CheckpointOf } from '@cluster/core/support';
import type { MetadataInput } from './effects.ts';

export class Peers {
  /** Alive and suspect members. */
  #up = new Map<string, Address>();
  /** Members that are dead or have left, and are still on record. */
  #down = new Map<string, Address>();

  get size(): number {
    return this.#up.size + this.#down.size;
  }

  /** Whether any peer is up. */
  get hasPartner(): boolean {
    return this.#up.size > 0;
  }

  update({ notice, name, address, speaks }: Extract<MetadataInput, { type: 'MEMBER' }>): void {
    // A conflict is about another process that uses the name.
    if (notice === 'Conflict') return;
    this.#up.delete(name);
    this.#down.delete(name);
    if (!speaks || notice === 'Reaped') return;
    const isDown = notice === 'Dead' || notice === 'Left';
    (isDown ? this.#down : this.#up).set(name, address);
  }

  has(name: string): boolean {
    return this.addressOf(name) !== undefined;
  }

  addressOf(name: string): Address | undefined {
    return this.#up.get(name) ?? this.#down.get(name);
  }

  /** The addresses of up to `count` random peers that are up. */
  sample(count: number, prng: Prng): readonly Address[] {
    return prng.shuffle([...this.#up.values()]).slice(0, count);
  }

  checkpoint() {
    return { up: [...this.#up], down: [...this.#down] };
  }

  restore({ up, down }: CheckpointOf<Peers>): void {
    this.#up = new Map(up);
    this.#down = new Map(down);
  }
}
