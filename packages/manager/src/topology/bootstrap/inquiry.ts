/**
 * Tracks whom a node must ask before it uses an empty Raft log. Gossip does not tell a newcomer of voters that are down, so it asks its
 * configured `peers`, and the nodes without a log, which remember their cluster.
 */
import type { CheckpointOf } from '@cluster/core/support';
import type { LogClaim } from './log-claim.ts';
import type { Peer } from './survey.ts';

/** Any number of nodes can have a provisional log, so each of them opens only one connection. */
const followersMax = { provisional: 1, discovering: 8 };

export class Inquiry {
  readonly #retryForMs: number;
  #named: Set<string>;
  #askedFollowers = new Set<string>();
  #failingSinceMs = new Map<string, number>();
  /** The lost holders that each node has reported. They count until it withdraws them, even if it stops. */
  #objections = new Map<string, readonly string[]>();

  /** @param retryForMs how long a live node without a log gets to respond. */
  constructor(knownPeers: readonly string[], retryForMs: number) {
    this.#named = new Set(knownPeers);
    this.#retryForMs = retryForMs;
  }

  /** The holders that must return or be removed first. */
  get awaited(): readonly string[] {
    return [...new Set([...this.#objections.values()].flat())];
  }

  /** The nodes that have yet to respond without an objection. */
  pending(peers: readonly Peer[], isDiscovering: boolean): readonly string[] {
    const left = followersMax[isDiscovering ? 'discovering' : 'provisional'] - this.#askedFollowers.size;
    const followers = left > 0 ? followersAmong(peers).filter((id) => !this.#askedFollowers.has(id)) : [];
    return [...this.#objections.keys(), ...this.#named, ...followers.slice(0, left)];
  }

  needsRetry(nodeId: string): boolean {
    return this.#objections.has(nodeId) || this.#failingSinceMs.has(nodeId);
  }

  add(nodeId: string): void {
    this.#named.add(nodeId);
  }

  /** Waits for a holder until it responds. */
  awaitHolder(nodeId: string): void {
    this.#setObjection(nodeId, [nodeId]);
  }

  /** @param lost the holders for which the node objects to a bootstrap. */
  responded(nodeId: string, lost: readonly string[], peers: readonly Peer[]): void {
    this.#setObjection(nodeId, lost);
    this.#finish(nodeId, peers);
  }

  /** The first request often fails, because the transport learns an address after gossip. */
  failed(nodeId: string, nowMs: number, peers: readonly Peer[]): void {
    const sinceMs = this.#failingSinceMs.get(nodeId) ?? nowMs;
    this.#named.delete(nodeId);
    if (nowMs - sinceMs < this.#retryForMs && followersAmong(peers).includes(nodeId))
      this.#failingSinceMs.set(nodeId, sinceMs);
    else this.#finish(nodeId, peers);
  }

  /** An operator has declared that the holder will not return. */
  forget(holder: string): void {
    for (const [nodeId, lost] of this.#objections)
      this.#setObjection(
        nodeId,
        lost.filter((id) => id !== holder),
      );
  }

  checkpoint(): [Set<string>, Set<string>, Map<string, number>, Map<string, readonly string[]>] {
    return [this.#named, this.#askedFollowers, this.#failingSinceMs, this.#objections];
  }

  restore(saved: CheckpointOf<Inquiry>): void {
    [this.#named, this.#askedFollowers, this.#failingSinceMs, this.#objections] = saved;
  }

  #setObjection(nodeId: string, lost: readonly string[]): void {
    if (lost.length > 0) this.#objections.set(nodeId, lost);
    else this.#objections.delete(nodeId);
  }

  #finish(nodeId: string, peers: readonly Peer[]): void {
    this.#named.delete(nodeId);
    this.#failingSinceMs.delete(nodeId);
    if (followersAmong(peers).includes(nodeId)) this.#askedFollowers.add(nodeId);
  }
}

/** The live nodes without a log. */
function followersAmong(peers: readonly Peer[]): readonly string[] {
  const withClaim = (type: LogClaim['type']): readonly Peer[] =>
    peers.filter(({ state, claim }) => state === 'alive' && claim?.type === type);
  return [...withClaim('waiting'), ...withClaim('none')].map(({ id }) => id);
}
