/**
 * The processes of one client. Replicas of a service share a certificate, and each has a connection and a session of its own. Together they
 * have the limits of one peer.
 */
import { isClient, peerOf } from './peer/lifecycle/identity.ts';
import type { Peer } from './peer/peer.ts';

export class ClientPeers {
  readonly #byName = new Map<string, Set<Peer>>();

  add(peer: Peer): void {
    if (!isClient(peer.key)) return;
    const name = peerOf(peer.key);
    const known = this.#byName.get(name);
    if (known === undefined) this.#byName.set(name, new Set([peer]));
    else known.add(peer);
  }

  remove(peer: Peer): void {
    const name = peerOf(peer.key);
    const known = this.#byName.get(name);
    if (known?.delete(peer) === true && known.size === 0) this.#byName.delete(name);
  }

  /** The newest process that is connected, preferably one that is not draining, or else the newest. Undefined for nodes. */
  newest(name: string): Peer | undefined {
    const known = this.all(name);
    if (known === undefined) return undefined;
    const all = [...known];
    const connected = all.filter(({ connection }) => connection !== null);
    return connected.findLast(({ isLeaving }) => !isLeaving) ?? connected.at(-1) ?? all.at(-1);
  }

  /** All processes of this name; undefined for nodes. */
  all(name: string): ReadonlySet<Peer> | undefined {
    return this.#byName.size === 0 ? undefined : this.#byName.get(name);
  }
}
