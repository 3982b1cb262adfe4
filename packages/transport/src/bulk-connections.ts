/**
 * Decides which nodes have a second connection, for bulk, beside the first one (control). A frame cannot overtake bytes
 * that are already in a socket, whether in the process or in the buffers of the system. So when Normal and Low messages
 * keep a connection full, they get one of their own, and Critical and High have the first to themselves. For the core
 * the two connections of a node are two peers, each with its own session, pool entry and breaker. This module only
 * decides which of the two a message takes.
 *
 * The order within a priority is preserved when bulk begins. The bulk connection is paused until all Normal and Low
 * frames that were given to control have arrived. Two empty frames, one behind each priority, show when that is.
 * Messages return to control when the bulk peer is forgotten because it was not used: then none of its frames is on its
 * way. If the session of the bulk peer was lost with frames on their way, messages wait for its next session, whose
 * connection ends the old one at the other node.
 *
 * Streams and requests stay on the connection on which they began.
 */
import type { LocalNode } from './local-node.ts';
import { bulkKey } from './peer/lifecycle/identity.ts';
import { isShut } from './peer/lifecycle/state.ts';
import { empty, type FrameListener, priorityIndex } from './peer/outgoing.ts';
import type { Peer } from './peer/peer.ts';
import { flagBits, frameTypes } from './wire/frame.ts';

/** What is known of the peers of a node. */
export interface KnownPeers {
  get(key: string): Peer | undefined;
  getOrAdd(key: string): Peer;
}

/** A bulk connection that is paused until control's frames have arrived. */
interface Opening {
  readonly bulk: Peer;
  /** How many of the marking frames have not arrived yet. */
  left: number;
  /** The marking frames were lost with their session, and have to be sent again in the next one. */
  isStale: boolean;
  /** Counts how often marking frames were sent. Those of earlier rounds are ignored. */
  round: number;
}

/**
 * With shorter round trips than this, a bulk connection is not worth its cost: Critical messages wait for the frames in
 * flight, which take two round trips. Measured at 50 Mbit/s, with Low messages filling the link: for round trips of 20
 * ms, Critical messages had a median of 126 ms with one connection and 55 ms with two; for round trips of 50 ms it was
 * 270 and 108 ms.
 */
const slowRoundTripMs = 5;
/**
 * For how long every round trip must be that slow. Those of a fast path are as long while the processes at its ends start, or wait for a
 * processor.
 */
const slowForMs = 1000;

const moved = [priorityIndex.Normal, priorityIndex.Low] as const;

export class BulkConnections {
  readonly #local: LocalNode;
  readonly #peers: KnownPeers;
  /**
   * The nodes to which Normal and Low messages have a connection of their own, and the key of its peer. Each message needs the key, and a
   * new string would be hashed each time.
   */
  readonly #inUse = new Map<string, string>();
  readonly #openings = new Map<string, Opening>();
  /** Since when each control connection has been crowded, and its path slow. */
  readonly #crowdedSinceMs = new Map<string, number>();

  constructor(local: LocalNode, peers: KnownPeers) {
    this.#local = local;
    this.#peers = peers;
  }

  /** The key of the peer (control or bulk) that a new message goes to. */
  keyOf(node: string, priority: number): string {
    return priority >= priorityIndex.Normal && this.#inUse.size > 0 ? (this.#inUse.get(node) ?? node) : node;
  }

  /** All messages take the first connection to their node. */
  get isUnused(): boolean {
    return this.#inUse.size === 0;
  }

  /** A frame waits for the peer. */
  queued(peer: Peer, priority: number): void {
    if (this.#local.bulkUse === 'never') return;
    const { session } = peer;
    if (session.isPaused) this.#reconnectControl(peer);
    else if (priority >= priorityIndex.Normal && session.queue.bytes >= this.#local.config.bulkAfterBytes) {
      if (this.#local.bulkUse === 'always' || (session.inFlight.roundTripMs ?? 0) >= slowRoundTripMs)
        this.#crowded(peer);
      else if (this.#crowdedSinceMs.size > 0) this.#crowdedSinceMs.delete(session.key);
    }
  }

  /** Something has left, or has arrived. */
  progressed({ session, key }: Peer): void {
    if (this.#crowdedSinceMs.size > 0 && session.queue.bytes < this.#local.config.bulkAfterBytes)
      this.#crowdedSinceMs.delete(key);
  }

  /** A connection carries the peer's session, which may be a new one. */
  attached(control: Peer): void {
    const { peer, line } = control.session;
    // Only control takes marking frames: a paused bulk connection would never send them, and wait for them for ever.
    if (line === 'bulk') return;
    const opening = this.#openings.get(peer);
    // The node has restarted without support for bulk connections. Frames for the old process do not arrive any more.
    if (!control.takesBulk) this.#leave(peer);
    else if (opening?.isStale === true) this.#mark(control, opening);
  }

  /** The bulk connection could not be made, or its peer is forgotten. */
  ended({ session }: Peer): void {
    if (session.line === 'bulk' && !session.hasLostFrames) this.#leave(session.peer);
  }

  /** One of the two peers of a node is forgotten. If neither is left, there are no messages whose order matters. */
  forgotten({ session: { peer, key } }: Peer): void {
    this.#crowdedSinceMs.delete(key);
    if (this.#peers.get(peer) === undefined && this.#peers.get(bulkKey(peer)) === undefined)
      this.#inUse.delete(peer);
  }

  /**
   * Called regularly: a paused bulk connection waits for control. If control could not be reached, perhaps nobody else
   * would connect it again.
   */
  remind(): void {
    for (const [node, { bulk, isStale }] of this.#openings)
      if (isStale && bulk.session.frames > 0) this.#peers.getOrAdd(node).wake();
  }

  #leave(node: string): void {
    const opening = this.#openings.get(node);
    if (opening !== undefined) opening.bulk.session.isPaused = false;
    this.#openings.delete(node);
    this.#inUse.delete(node);
  }

  #crowded(control: Peer): void {
    const { peer: node, line, role } = control.session;
    if (!control.takesBulk || control.connection === null || role !== 'node' || line === 'bulk') return;
    const nowMs = this.#local.clock.nowMs();
    const sinceMs = this.#crowdedSinceMs.get(node) ?? nowMs;
    this.#crowdedSinceMs.set(node, sinceMs);
    const { bulkUse, config } = this.#local;
    if (
      nowMs - sinceMs <
      (bulkUse === 'always' ? config.bulkAfterMs : Math.max(config.bulkAfterMs, slowForMs))
    )
      return;
    const key = bulkKey(node);
    const bulk = this.#local.core.peer(key);
    if (this.#inUse.has(node) || (bulk !== undefined && isShut(bulk))) return;
    this.#inUse.set(node, key);
    this.#local.metrics.bulkLines.add();
    const opening: Opening = { bulk: this.#peers.getOrAdd(key), left: 0, isStale: true, round: 0 };
    opening.bulk.session.isPaused = true;
    this.#openings.set(node, opening);
    this.#mark(control, opening);
    opening.bulk.wake();
  }

  /** Sends the marking frames. When they are acknowledged, everything before them has arrived. */
  #mark({ session }: Peer, opening: Opening): void {
    opening.isStale = false;
    opening.left = moved.length;
    const round = ++opening.round;
    const isCurrent = (): boolean =>
      this.#openings.get(session.peer) === opening && opening.round === round && !opening.isStale;
    const listener: FrameListener = {
      acknowledged: () => {
        if (isCurrent() && --opening.left === 0) this.#begin(session.peer, opening);
      },
      abandoned: () => {
        if (isCurrent()) opening.isStale = true;
      },
    };
    for (const priority of moved)
      session.send(frameTypes.void, priority | flagBits.acknowledgeNow, 0, 0, empty, listener);
  }

  /** Connects control again, so that new marking frames can be sent there. */
  #reconnectControl(bulk: Peer): void {
    const opening = this.#openings.get(bulk.session.peer);
    if (opening?.bulk === bulk && opening.isStale) this.#peers.getOrAdd(bulk.session.peer).wake();
  }

  #begin(node: string, { bulk }: Opening): void {
    this.#openings.delete(node);
    bulk.session.isPaused = false;
    bulk.wake();
  }
}
