/**
 * How long each member has been down, as this node has witnessed it. Followers count too: if every election restarted the count, a cluster
 * that elects more often than `replaceAfterMs` would never replace a voter. Time without a leader does not count, because this node may be
 * the one that is cut off.
 */

/** Whether a node is up at this moment. A leader knows that from Raft, and a follower from gossip and voter reports. */
export interface Liveness {
  readonly id: string;
  readonly isUp: boolean;
  /** It has not responded in this term, so `isUp` is only presumed. */
  readonly isUnheard?: boolean;
  /** Changes when the node restarts or refutes its death. */
  readonly incarnation?: number | undefined;
}

export class Downtimes {
  #down = new Map<string, { readonly forMs: number; readonly incarnation: number | undefined }>();

  /** Undefined for a node that is up. */
  of(nodeId: string): number | undefined {
    return this.#down.get(nodeId)?.forMs;
  }

  /**
   * @param elapsedMs the witnessed time since the last update.
   * @param hasLed this node has led since then. Otherwise, a node with a new incarnation may have been up meanwhile.
   */
  update(nodes: readonly Liveness[], elapsedMs: number, hasLed: boolean): void {
    const before = this.#down;
    this.#down = new Map();
    for (const { id, isUp, isUnheard = false, incarnation = before.get(id)?.incarnation } of nodes) {
      const known = before.get(id);
      const isStillDown = known !== undefined && (hasLed || known.incarnation === incarnation);
      if (!isUp || (isUnheard && isStillDown))
        this.#down.set(id, { forMs: isStillDown ? known.forMs + elapsedMs : 0, incarnation });
    }
  }
}
