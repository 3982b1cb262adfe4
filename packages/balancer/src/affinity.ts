/**
 * Maps each session to its node. An open-addressed table of numbers: a session takes 14 bytes, a million of them 29 MB, and its id
 * is kept as a hash of 64 bits. Sessions unused for too long are dropped when room is needed.
 */
const emptyNode = 0;
const fillMax = 0.6;
const sizeMin = 1024;
/** A full table is searched for idle sessions at most once in this share of `idleMs`. */
const searchShare = 0.01;

const makeColumns = (size: number) => ({
  low: new Uint32Array(size),
  high: new Uint32Array(size),
  /** Number of the node's name, from 1; 0 = the entry is free. */
  node: new Uint16Array(size),
  /** When the session was last used, in seconds. */
  usedS: new Uint32Array(size),
});

export class AffinityTable {
  readonly #idleS: number;
  readonly #sessionsMax: number;
  #columns = makeColumns(sizeMin);
  #size = 0;
  readonly #numbers = new Map<string, number>();
  readonly #names: string[] = [''];
  /** When a full table is searched for idle sessions again. */
  #searchAtMs = -Infinity;
  // The hash of the last session that was looked up.
  #low = 0;
  #high = 0;

  constructor(idleMs: number, sessionsMax: number) {
    this.#idleS = idleMs / 1000;
    this.#sessionsMax = sessionsMax;
  }

  /** Number of stored sessions, including some that were idle for too long. */
  get size(): number {
    return this.#size;
  }

  /** Memory of the table. */
  get bytes(): number {
    return Object.values(this.#columns).reduce((sum, { byteLength }: ArrayBufferView) => sum + byteLength, 0);
  }

  /** The session's node; undefined when it has none, or was idle for too long. The call counts as use of the session. */
  nodeOf(session: string, nowMs: number): string | undefined {
    const slot = this.#find(session);
    const { node, usedS } = this.#columns;
    if (node[slot] === emptyNode || nowMs / 1000 - (usedS[slot] as number) > this.#idleS) return undefined;
    usedS[slot] = nowMs / 1000;
    return this.#names[node[slot] as number];
  }

  /** @returns false when the table is full of sessions in use; then this one is not stored. */
  assign(session: string, nodeId: string, nowMs: number): boolean {
    const number = this.#numberOf(nodeId);
    let slot = this.#find(session);
    if (this.#columns.node[slot] === emptyNode) {
      const isFull = this.#size >= this.#sessionsMax;
      if (isFull ? nowMs >= this.#searchAtMs : this.#size >= this.#columns.node.length * fillMax)
        this.#rebuild(nowMs);
      if (this.#size >= this.#sessionsMax) return false;
      slot = this.#find(session);
      this.#size++;
    }
    this.#put(slot, this.#low, this.#high, number, nowMs / 1000);
    return true;
  }

  /** Index of the session's entry, or of the free entry where it belongs. */
  #find(session: string): number {
    // Two rounds of FNV-1a with different primes.
    let [low, high] = [0x811c9dc5, 0x9747b28c];
    for (let i = 0; i < session.length; i++) {
      const code = session.charCodeAt(i);
      low = Math.imul(low ^ code, 0x01000193);
      high = Math.imul(high ^ code, 0x85ebca6b) ^ (high >>> 13);
    }
    this.#low = (low ^ (low >>> 15)) >>> 0;
    this.#high = (high ^ (high >>> 16)) >>> 0;
    return this.#slotOf(this.#low, this.#high);
  }

  #slotOf(wantedLow: number, wantedHigh: number): number {
    const { low, high, node } = this.#columns;
    const mask = node.length - 1;
    let slot = (wantedLow ^ wantedHigh) & mask;
    while (node[slot] !== emptyNode && (low[slot] !== wantedLow || high[slot] !== wantedHigh))
      slot = (slot + 1) & mask;
    return slot;
  }

  #put(slot: number, low: number, high: number, node: number, usedS: number): void {
    const columns = this.#columns;
    columns.low[slot] = low;
    columns.high[slot] = high;
    columns.node[slot] = node;
    columns.usedS[slot] = usedS;
  }

  #numberOf(nodeId: string): number {
    const known = this.#numbers.get(nodeId);
    if (known !== undefined) return known;
    // Names of former nodes are never removed. When the numbers run out, all sessions are forgotten, so that no number means two nodes.
    if (this.#names.length > 0xffff) {
      this.#numbers.clear();
      this.#names.length = 1;
      this.#columns = makeColumns(sizeMin);
      this.#size = 0;
    }
    this.#names.push(nodeId);
    this.#numbers.set(nodeId, this.#names.length - 1);
    return this.#names.length - 1;
  }

  /** Removes idle sessions, and makes room for twice as many as remain. */
  #rebuild(nowMs: number): void {
    // Searching a million sessions takes milliseconds, and finds nothing while all of them are in use.
    this.#searchAtMs = nowMs + this.#idleS * searchShare * 1000;
    const before = this.#columns;
    const isLive = (slot: number): boolean =>
      before.node[slot] !== emptyNode && nowMs / 1000 - (before.usedS[slot] as number) <= this.#idleS;
    let live = 0;
    for (let slot = 0; slot < before.node.length; slot++) if (isLive(slot)) live++;
    let size = sizeMin;
    while (size * fillMax < Math.min(this.#sessionsMax, live * 2)) size *= 2;
    this.#columns = makeColumns(size);
    this.#size = live;
    for (let slot = 0; slot < before.node.length; slot++) {
      if (!isLive(slot)) continue;
      const [low, high] = [before.low[slot] as number, before.high[slot] as number];
      const [node, usedS] = [before.node[slot] as number, before.usedS[slot] as number];
      this.#put(this.#slotOf(low, high), low, high, node, usedS);
    }
  }
}
