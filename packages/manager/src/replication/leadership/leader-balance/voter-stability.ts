/**
 * Tracks which voters have been fit for long enough to get shards.
 *
 * A voter can respond to every survey and still be a bad leader: its network jitters, or it crashes under load. Elections then undo
 * the transfers. So the required time doubles whenever a voter fails to take a shard, or soon loses one that it was given.
 */
import { backoffMs } from '@cluster/core/support';
import type { LeaderReport } from '../../../network/messaging/control-schemas.ts';
import type { LeaderMove } from './leader-balance.machine.ts';

const stableMs = { min: 10_000, max: 600_000 };
/** A shard that is lost later than this does not count against its recipient. */
const probationMs = 600_000;
const failuresExpireMs = 1_800_000;

export class VoterStability {
  readonly #fit = new Map<string, { readonly boot: string; readonly sinceMs: number }>();
  readonly #failures = new Map<string, { readonly count: number; readonly atMs: number }>();
  /** The recent transfers of this node, by Raft group. */
  readonly #transfers = new Map<number, { readonly to: string; readonly atMs: number }>();

  /** Records a survey. @returns the reports of the stable voters. */
  observe(reports: ReadonlyMap<string, LeaderReport>, nowMs: number): ReadonlyMap<string, LeaderReport> {
    for (const [id, { boot }] of this.#fit) {
      const report = reports.get(id);
      if (report?.isFit !== true || report.boot !== boot) this.#fit.delete(id);
    }
    for (const [id, { atMs }] of this.#failures)
      if (nowMs - atMs > failuresExpireMs) this.#failures.delete(id);
    const stable = new Map<string, LeaderReport>();
    for (const [id, report] of reports) {
      if (!report.isFit) continue;
      const sinceMs = this.#fit.get(id)?.sinceMs ?? nowMs;
      this.#fit.set(id, { boot: report.boot, sinceMs });
      const requiredMs = backoffMs(stableMs.min, this.#failures.get(id)?.count ?? 0, stableMs.max);
      if (nowMs - sinceMs >= requiredMs) stable.set(id, report);
    }
    return stable;
  }

  /** Restarts the time of every voter. */
  reset(): void {
    this.#fit.clear();
  }

  refused(nodeId: string): void {
    this.#fit.delete(nodeId);
  }

  failed(nodeId: string, nowMs: number): void {
    this.#fit.delete(nodeId);
    this.#failures.set(nodeId, { count: (this.#failures.get(nodeId)?.count ?? 0) + 1, atMs: nowMs });
    // One incident counts once, however many shards it costs.
    for (const [group, { to }] of this.#transfers) if (to === nodeId) this.#transfers.delete(group);
  }

  transferred({ group, to }: LeaderMove, nowMs: number): void {
    this.#transfers.set(group, { to, atMs: nowMs });
  }

  /** Detects the transfers that have been undone. @param leaders by Raft group; null while there is none. */
  checkTransfers(leaders: ReadonlyMap<number, string | null>, nowMs: number): void {
    for (const [group, { to, atMs }] of this.#transfers) {
      if (nowMs - atMs > probationMs) this.#transfers.delete(group);
      else if ((leaders.get(group) ?? to) !== to) this.failed(to, nowMs);
    }
  }
}
