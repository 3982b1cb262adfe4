/** The known peers, each with the machines of its pool entry, its breaker and its session. */
import type { Sink } from '@cluster/core';
import { backoffDelayMs } from './backoff.ts';
import { type CoreState, isOver, type PeerMachines, PeerState, type TransportCoreConfig } from './state.ts';
import {
  bulkKey,
  drainingKey,
  isClient,
  isDrainingKey,
  type Line,
  lineOf,
  peerOf,
  type PeerRole,
} from './identity.ts';
import type { TransportEffect } from './protocol.ts';
import { duplicateCode, isDefinitive, peerLeft, type Refusal, unreachable } from './refusal.ts';

type Out = Sink<TransportEffect>;
export class Pool {
  readonly #config: TransportCoreConfig;
  readonly #state: CoreState;
  readonly #machinesOf: (key: string) => PeerMachines;

  /** @param machinesOf makes the machines of a peer. */
  constructor(config: TransportCoreConfig, state: CoreState, machinesOf: (key: string) => PeerMachines) {
    this.#config = config;
    this.#state = state;
    this.#machinesOf = machinesOf;
  }

  get #peers(): Map<string, PeerState> {
    return this.#state.peers;
  }

  /** Whether there is no room for another peer. Control and bulk connections are limited separately. */
  isFull(line: Line): boolean {
    return this.#isTaken(line) && !this.#of(line).some(isOver);
  }

  /** Whether another process of a client may connect: one client may use as many slots as remain free for other peers. */
  hasShare(key: string): boolean {
    if (!isClient(key)) return true;
    const name = peerOf(key);
    // Departed peers stay for their failures until they are evicted, so over time they take all slots that are free.
    const active = [...this.#peers.values()].filter((peer) => !isOver(peer) && !isDrainingKey(peer.key));
    const own = active.filter((peer) => peerOf(peer.key) === name).length;
    return own === 0 || own < this.#config.peersMax - active.length;
  }

  /** Null when there is no room. */
  getOrAdd(key: string, role: PeerRole, nowMs: number, out: Out): PeerState | null {
    const known = this.#peers.get(key);
    if (known !== undefined) return known;
    const line = lineOf(key);
    if (this.#isTaken(line) && !this.#evict(line, out)) return null;
    return this.#add(key, role, nowMs, out);
  }

  #add(key: string, role: PeerRole, nowMs: number, out: Out): PeerState {
    const peer = new PeerState(key, role, this.#machinesOf(key));
    this.#peers.set(key, peer);
    peer.entry.start(this.#config, nowMs, out);
    peer.breaker.start(this.#config, nowMs, out);
    peer.session.start(this.#config, nowMs, out);
    return peer;
  }

  /**
   * Moves a draining node and the session on its connection to another key. The usual key is then free, so a successor is dialled
   * or admitted like any restarted node. @returns the new key.
   */
  setAside(old: PeerState, connection: number, nowMs: number, out: Out): string {
    const { key, role, bootId, sessionId } = old;
    this.#remove(old, out);
    const moved = this.#add(drainingKey(key, connection), role, nowMs, out);
    Object.assign(moved, { open: connection, bootId, sessionId });
    moved.entry.send({ type: 'ATTACHED' }, nowMs, out);
    moved.session.send({ type: 'MOVED' }, nowMs, out);
    const node = peerOf(key);
    this.#state.draining.set(node, [...(this.#state.draining.get(node) ?? []), moved.key]);
    out.emit({ type: 'setAside', peer: key, to: moved.key });
    return moved.key;
  }

  /** The draining processes of a node, one for each of their connections, the oldest first. */
  draining(node: string): readonly PeerState[] {
    return this.#state.draining.get(node)?.flatMap((key) => this.#peers.get(key) ?? []) ?? [];
  }

  /** Whether the node drains, and no successor has connected yet. */
  awaitsSuccessor(node: string): boolean {
    return this.#state.draining.has(node) && this.draining(node).some(({ hasSuccessor }) => !hasSuccessor);
  }

  /** The connection of a draining process has ended. */
  drained({ key, hasSuccessor }: PeerState, nowMs: number, out: Out): void {
    const node = peerOf(key);
    const others = this.#state.draining.get(node)?.filter((other) => other !== key) ?? [];
    if (others.length > 0) this.#state.draining.set(node, others);
    else this.#state.draining.delete(node);
    if (hasSuccessor || this.awaitsSuccessor(node)) return;
    for (const usual of [node, bulkKey(node)])
      this.#peers.get(usual)?.breaker.send({ type: 'RESET' }, nowMs, out);
  }

  fire(timer: string, nowMs: number, out: Out): void {
    // The key of a client contains a slash, so the owner cannot be read from the name of a timer.
    for (const { entry, breaker, session } of this.#peers.values()) {
      if ([entry, breaker, session].some((machine) => machine.fire(timer, nowMs, out))) return;
    }
  }

  /** Something waits for the peer. */
  need({ entry, breaker }: PeerState, nowMs: number, out: Out): void {
    if (breaker.in('closed')) entry.send({ type: 'NEEDED' }, nowMs, out);
    else breaker.send({ type: 'REQUESTED' }, nowMs, out);
  }

  attached({ entry, breaker }: PeerState, nowMs: number, out: Out): void {
    breaker.send({ type: 'SUCCEEDED' }, nowMs, out);
    entry.send({ type: 'ATTACHED' }, nowMs, out);
  }

  lost({ entry }: PeerState, redial: boolean, draw: number, nowMs: number, out: Out): void {
    // The first dial after a loss comes soon: most losses are of the connection, not of the peer.
    entry.send({ type: 'LOST', redial, delayMs: backoffDelayMs(0, draw, this.#config) }, nowMs, out);
  }

  dialFailed(peer: PeerState, refusal: Refusal, draw: number, nowMs: number, out: Out): void {
    const { entry, breaker, open } = peer;
    if (refusal.code === duplicateCode) {
      entry.send({ type: 'YIELDED' }, nowMs, out);
      return;
    }
    if (open !== null) {
      // Only the replacement connection failed: the peer is still reachable over the existing one.
      entry.send({ type: 'DIAL_FAILED', again: false, delayMs: 0 }, nowMs, out);
      return;
    }
    const { isPortClosed = false } = refusal;
    // No successor listens yet. Calls fail now instead of waiting for more dials, and the backoff stays short.
    const isDraining = refusal.code === peerLeft.code;
    if (isDraining) breaker.send({ type: 'RESET' }, nowMs, out);
    breaker.send(
      { type: 'FAILED', definitive: isDraining || isDefinitive(refusal), draw, isPortClosed },
      nowMs,
      out,
    );
    const { delayMs } = breaker.context;
    entry.send({ type: 'DIAL_FAILED', again: breaker.in('closed'), delayMs }, nowMs, out);
  }

  /** Forgets peers without connection and session, so that clients that come and go take no memory. */
  sweep(out: Out): void {
    for (const peer of this.#peers.values()) {
      // A peer that could not be reached is remembered, so that its next dial still has to wait.
      if (isOver(peer) && peer.breaker.context.failures === 0) this.#forget(peer, out);
    }
  }

  /** Ends all dialling. */
  stop(out: Out): void {
    for (const { entry, breaker } of this.#peers.values()) {
      entry.stop(out);
      breaker.stop(out);
    }
  }

  /** The session stays as long as it would without these dials: the peer can still dial in. */
  failPendingCalls({ key, lastRefusal, session, wasDialled }: PeerState, out: Out): void {
    const refusal = lastRefusal ?? unreachable;
    if (session.in('absent')) out.emit({ type: 'failPendingCalls', peer: key, refusal });
    else out.emit({ type: 'awaitPeer', peer: key, refusal, isProbablyDead: wasDialled });
  }

  #of(line: Line): readonly PeerState[] {
    return [...this.#peers.values()].filter(({ key }) => lineOf(key) === line && !isDrainingKey(key));
  }

  #isTaken(line: Line): boolean {
    const { peersMax } = this.#config;
    return this.#peers.size >= peersMax && this.#of(line).length >= peersMax;
  }

  /** Makes room by evicting a peer that is remembered only for its failures. */
  #evict(line: Line, out: Out): boolean {
    for (const peer of this.#of(line)) {
      if (!isOver(peer)) continue;
      this.#forget(peer, out);
      return true;
    }
    return false;
  }

  #forget(peer: PeerState, out: Out): void {
    this.#remove(peer, out);
    out.emit({ type: 'forget', peer: peer.key });
  }

  #remove({ key, entry, breaker, session }: PeerState, out: Out): void {
    for (const machine of [entry, breaker, session]) machine.stop(out);
    this.#peers.delete(key);
  }
}
