/**
 * Tracks the applied index of the other replicas, so that a read goes to one that need not wait for the index it requires.
 *
 * Responses and heartbeats contain a replica's applied index at that time. With these alone, every read after a write would go to
 * the leader: no other replica has reported the write yet, although most have it within a millisecond. So a replica also counts as
 * up to date when it keeps up, and the index has been known for longer than reads have recently had to wait at that replica.
 */
import type { ReplicaReport } from '../../../network/messaging/control-schemas.ts';

/** Used until a replica has reported how long reads wait there. */
const waitMsDefault = 5;
/** Factor on the reported wait, so that the next reads need not wait. */
const margin = 2;
/** The wait decays by this fraction with each heartbeat, so about one read in two hundred comes too early. */
const decayRate = 0.005;
/** A replica that lacks an index which has been known for longer than this does not keep up. */
const keepsUpMs = 100;
/** Number of log indexes whose first appearance is remembered. */
const marksMax = 64;
const markMs = 2;
/** A replica that has reported nothing for this long is forgotten when a new one appears. */
const silentMsMax = 3_600_000;

interface Mark {
  index: number;
  readonly fromMs: number;
  atMs: number;
}

interface Position {
  /** The applied index that it last reported. */
  readonly appliedIndex: number;
  readonly isLeader: boolean;
  readonly keepsUp: boolean;
  readonly reportedMs: number;
  /** How long an index must have been known before the replica is expected to have applied it. */
  readonly waitMs: number;
}

export class ReplicaPositions {
  readonly #positions = new Map<string, Position>();
  readonly #marks: Mark[] = [];

  /** To be called when any node has applied the log up to here. */
  reached(index: number, nowMs: number): void {
    const last = this.#marks.at(-1);
    if (last !== undefined && index <= last.index) return;
    if (last !== undefined && nowMs - last.fromMs < markMs) {
      last.index = index;
      last.atMs = nowMs;
      return;
    }
    this.#marks.push({ index, fromMs: nowMs, atMs: nowMs });
    if (this.#marks.length > marksMax) this.#marks.shift();
  }

  /** Records the applied index from a replica's response. */
  answered(id: string, appliedIndex: number, nowMs: number): void {
    const { isLeader = false, waitMs = waitMsDefault } = this.#positions.get(id) ?? {};
    this.#set(id, { appliedIndex, isLeader, waitMs }, nowMs);
  }

  /** Records the progress that a replica has reported. */
  reported(id: string, { appliedIndex, isLeader, waitedMs }: ReplicaReport, nowMs: number): void {
    const before = this.#positions.get(id)?.waitMs ?? waitMsDefault;
    const waitMs = Math.max(margin * waitedMs, (1 - decayRate) * before);
    this.#set(id, { appliedIndex, isLeader, waitMs }, nowMs);
  }

  forget(id: string): void {
    this.#positions.delete(id);
  }

  /** Whether a replica has most likely applied the index. */
  hasApplied(id: string, index: number, nowMs: number): boolean {
    const position = this.#positions.get(id);
    if (position === undefined) return false;
    // The leader has applied every acknowledged write.
    if (position.isLeader || position.appliedIndex >= index) return true;
    return position.keepsUp && this.#knownForMs(this.#firstWith(index), nowMs) > position.waitMs;
  }

  #set(id: string, position: Omit<Position, 'keepsUp' | 'reportedMs'>, nowMs: number): void {
    const missing = this.#firstWith(position.appliedIndex + 1);
    // It is unknown when indexes before the first mark appeared.
    const keepsUp =
      missing === this.#marks.length || (missing > 0 && this.#knownForMs(missing, nowMs) < keepsUpMs);
    if (!this.#positions.has(id))
      for (const [other, { reportedMs }] of this.#positions)
        if (nowMs - reportedMs > silentMsMax) this.forget(other);
    this.#positions.set(id, { keepsUp, reportedMs: nowMs, ...position });
    this.reached(position.appliedIndex, nowMs);
  }

  /** Position of the first mark with this index or a later one; the number of marks when there is none. */
  #firstWith(index: number): number {
    const marks = this.#marks;
    let first = marks.length;
    while (first > 0 && (marks[first - 1] as Mark).index >= index) first--;
    return first;
  }

  #knownForMs(at: number, nowMs: number): number {
    const mark = this.#marks[at];
    return mark === undefined ? 0 : nowMs - mark.atMs;
  }
}
