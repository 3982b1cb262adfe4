/** Detects a staged learner that does not catch up, and remembers which spares have failed to. */
import { backoffMs } from '@cluster/core/support';

/** What a learner still lacks. */
export interface Backlog {
  readonly entries: number;
  /** The unsent part of its snapshot; Infinity without a transfer. */
  readonly snapshotBytes: number;
}

interface Progress {
  /** The smallest backlog in `term`. A transfer that starts again and again makes no progress. */
  lowest: Backlog | null;
  term: number;
  stagedMs: number;
  stalledMs: number;
}

export class CatchUp {
  readonly #timeoutMs: number;
  readonly #learners = new Map<string, Progress>();
  readonly #failures = new Map<string, number>();
  /** The learners that have stalled since the last successful promotion. */
  #stalls = 0;
  #hasUntriedSpare = false;

  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs;
  }

  /** @param elapsedMs how long this node has led since the last update. */
  update(
    servers: readonly {
      readonly id: string;
      readonly role: string;
      readonly isUp: boolean;
      readonly backlog?: Backlog | undefined;
    }[],
    term: number,
    elapsedMs: number,
  ): void {
    for (const table of [this.#learners, this.#failures])
      for (const id of table.keys()) if (!servers.some((server) => server.id === id)) table.delete(id);
    for (const { id, role, backlog } of servers) {
      if (role === 'staged') this.#advance(id, backlog, term, elapsedMs);
      else if (this.#learners.has(id)) this.#end(id, role === 'voter');
    }
    this.#hasUntriedSpare = servers.some(
      ({ id, isUp, role }) => role === 'spare' && isUp && this.failuresOf(id) === 0,
    );
  }

  /**
   * Taking or installing a large snapshot shows no progress either. So the timeout grows with the time that the transfer took, and doubles
   * with each stalled learner, until one has enough time. A second attempt gets no such extension while another spare waits for its first.
   */
  isStalled(nodeId: string): boolean {
    const { stagedMs = 0, stalledMs = 0 } = this.#learners.get(nodeId) ?? {};
    const doublings = this.#hasUntriedSpare && this.failuresOf(nodeId) > 0 ? 0 : this.#stalls;
    return stalledMs >= backoffMs(Math.max(this.#timeoutMs, stagedMs - stalledMs), doublings);
  }

  failuresOf(nodeId: string): number {
    return this.#failures.get(nodeId) ?? 0;
  }

  #end(nodeId: string, isPromoted: boolean): void {
    this.#stalls = isPromoted ? 0 : this.#stalls + Number(this.isStalled(nodeId));
    this.#failures.set(nodeId, isPromoted ? 0 : this.failuresOf(nodeId) + 1);
    this.#learners.delete(nodeId);
  }

  #advance(nodeId: string, backlog: Backlog | undefined, term: number, elapsedMs: number): void {
    const progress = this.#learners.get(nodeId) ?? { lowest: null, term, stagedMs: 0, stalledMs: 0 };
    this.#learners.set(nodeId, progress);
    progress.stagedMs += elapsedMs;
    progress.stalledMs += elapsedMs;
    if (backlog === undefined) return;
    const { entries, snapshotBytes } = (progress.term === term ? progress.lowest : null) ?? backlog;
    if (backlog.entries < entries || backlog.snapshotBytes < snapshotBytes) progress.stalledMs = 0;
    progress.term = term;
    // The log grows during a transfer, so the entries count from its end.
    const isTransferring = backlog.snapshotBytes < snapshotBytes;
    progress.lowest = {
      entries: isTransferring ? backlog.entries : Math.min(entries, backlog.entries),
      snapshotBytes: Math.min(snapshotBytes, backlog.snapshotBytes),
    };
  }
}
