/**
 * The last addresses of members that are no longer in the member table: dead members that were reaped, and members known before a
 * restart that were not found since. After a partition longer than `reapAfterMs`, or one in which both sides restarted, neither side has
 * the other in its table. Only these addresses can bring the two together again. Beyond the bound, the oldest address is dropped.
 */
import type { Address, Prng } from '@cluster/core';
import type { CheckpointOf } from '@cluster/core/support';
import type { SavedPeer } from '../member.ts';

export class ForgottenMembers {
  #addresses = new Map<string, Address>();
  /** Members known before a restart, while `Rejoin` searches for them. */
  readonly #searchedPeers = new Map<string, SavedPeer>();

  /** How many addresses are tried every `reconnectPeriodMs`. */
  get size(): number {
    return this.#addresses.size;
  }

  add(name: string, address: Address, max: number): void {
    this.#addresses.set(name, address);
    const [oldest] = this.#addresses.keys();
    if (this.#addresses.size > max && oldest !== undefined) this.#addresses.delete(oldest);
  }

  startSearch(peers: readonly SavedPeer[]): void {
    for (const peer of peers) this.#searchedPeers.set(peer.name, peer);
  }

  /** Ends the search. Members that were not found count as forgotten from now on. */
  endSearch(max: number): void {
    for (const { name, address } of this.#searchedPeers.values()) this.add(name, address, max);
    this.#searchedPeers.clear();
  }

  /** Drops a member that is back, or that has left. */
  remove(name: string): void {
    this.#addresses.delete(name);
    this.#searchedPeers.delete(name);
  }

  /** The members to store for the next start. */
  savedPeers(): readonly SavedPeer[] {
    const forgotten = Array.from(this.#addresses, ([name, address]) => ({ name, address, alive: false }));
    return [...forgotten, ...this.#searchedPeers.values()];
  }

  pickAddress(prng: Prng): Address | undefined {
    return prng.pick([...this.#addresses.values()]);
  }

  checkpoint() {
    return { places: [...this.#addresses], sought: [...this.#searchedPeers.values()] };
  }

  restore({ places, sought }: CheckpointOf<ForgottenMembers>): void {
    this.#addresses = new Map(places);
    this.#searchedPeers.clear();
    this.startSearch(sought);
  }
}
