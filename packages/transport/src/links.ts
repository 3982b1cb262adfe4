/** What a protocol with timeouts needs to tell a slow link from a dead peer. */
import { callUser } from '@cluster/core/support';
import type { LocalNode } from './local-node.ts';
import type { Peer } from './peer/peer.ts';

/** Latency and congestion of the connections to other nodes. Raft uses them. */
export interface Links {
  /**
   * The round-trip time to a peer, in ms; 0 if it is below 50 ms, and null without a connection. Calls keep the
   * measurement of a slow link current, with about one ping per second.
   *
   * @param remeasure also pings a link that was fast so far. A later call returns the result.
   */
  roundTripMs(peer: string, remeasure?: boolean): number | null;
  /** The estimated time until the data that is queued or in flight has reached the peer, in ms; 0 below 128 KiB. */
  backlogMs(peer: string): number;
  /**
   * Calls the listener after each read that continues a `High` message which takes 10 ms or more to arrive. Its errors are logged.
   *
   * @returns a function that removes it.
   */
  onReceiving(listener: (peer: string) => void): () => void;
}

/** Less than this may have arrived long ago, because its acknowledgement is delayed. */
const backlogBytesMin = 131_072;

export class PeerLinks implements Links {
  readonly #local: LocalNode;
  readonly #peers: ReadonlyMap<string, Peer>;
  readonly #listeners = new Set<(peer: string) => void>();

  constructor(local: LocalNode, peers: ReadonlyMap<string, Peer>) {
    this.#local = local;
    this.#peers = peers;
  }

  roundTripMs(peer: string, remeasure = false): number | null {
    const connection = this.#peers.get(peer)?.connection ?? null;
    if (connection === null) return null;
    // The response to a keepalive would be mistaken for a sample.
    if (!connection.isPinged) connection.roundTrip.refresh(this.#local.clock.nowMs(), remeasure);
    return connection.roundTrip.ms;
  }

  backlogMs(peer: string): number {
    const session = this.#peers.get(peer)?.session;
    if (session === undefined || session.target === null) return 0;
    const bytes = session.queue.bytes + session.unacknowledged.bytes;
    return bytes < backlogBytesMin ? 0 : session.inFlight.deliveryMs(bytes, this.#local.clock.nowMs());
  }

  onReceiving(listener: (peer: string) => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  receiving(peer: string): void {
    for (const listener of this.#listeners)
      callUser(this.#local.ports.logger, 'onReceiving listener', listener, peer);
  }
}
