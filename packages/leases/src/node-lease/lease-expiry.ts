/** The lease controller's work for standalone locks, which every process does: it expires leases, and removes what they leave behind. */
import type { Clock, TimerHandle } from '@cluster/core';
import { endedClaimsIn } from '../locks/lock-queues.ts';
import { type Commit, type ControlStore, recordLimits } from '../store/control-store.ts';
import { pruneEndedLeases } from '../store/ended-leases.ts';
import { claimRecord, nodeLeaseRecord } from '../store/keys.ts';
import type { RecordsView } from '../store/records-view.ts';

export interface LeaseExpiryOptions {
  readonly clock: Clock;
  readonly records: RecordsView;
  readonly controlStore: ControlStore;
  readonly outlastMs: number;
}

/** The last revision of a lease, and when this process first saw it. */
interface Seen {
  readonly revision: number;
  readonly atMs: number;
}

/** Expires leases that were not renewed, including that of an earlier process with the same node ID. */
export class LeaseExpiry {
  readonly #options: LeaseExpiryOptions;
  #seen = new Map<string, Seen>();
  /** An ended lease may still have claims. */
  #mustRemoveClaims = false;
  #timer: TimerHandle;

  constructor(options: LeaseExpiryOptions) {
    this.#options = options;
    this.#timer = options.clock.setTimer(options.outlastMs / 8, () => this.#poll());
  }

  stop(): void {
    this.#timer.cancel();
  }

  #poll(): void {
    const { clock, outlastMs, records } = this.#options;
    this.#timer = clock.setTimer(outlastMs / 8, () => this.#poll());
    if (this.#mustRemoveClaims) this.#removeClaims();
    this.#expire();
    const removal = pruneEndedLeases(records);
    if (removal !== null) this.#commit(removal);
  }

  #expire(): void {
    const { clock, records, outlastMs } = this.#options;
    const nowMs = clock.nowMs();
    const before = this.#seen;
    this.#seen = new Map();
    for (const [node, { value, revision }] of records.all(nodeLeaseRecord)) {
      if (value.ended) continue;
      const last = before.get(node);
      const seen = last?.revision === revision ? last : { revision, atMs: nowMs };
      this.#seen.set(node, seen);
      if (nowMs - seen.atMs < outlastMs) continue;
      const put = [nodeLeaseRecord.put(node, { ...value, ended: true })];
      const condition = { key: nodeLeaseRecord.key(node), revision };
      this.#commit({ if: [condition], put, remove: [] });
    }
  }

  /** Claims are also removed after pruning, because a process that expires a lease may die next. */
  #commit(commit: Commit): void {
    this.#options.controlStore.commit(commit, (outcome) => {
      this.#mustRemoveClaims ||= !outcome.ok || outcome.value.committed;
    });
  }

  /** Waiters ignore the claims of ended leases, so this only frees space for locks that are never requested again. */
  #removeClaims(): void {
    const { controlStore } = this.#options;
    const retryIfFailed = ({ ok }: { readonly ok: boolean }): void => void (this.#mustRemoveClaims ||= !ok);
    this.#mustRemoveClaims = false;
    controlStore.read([claimRecord.prefix, nodeLeaseRecord.prefix], (outcome) => {
      retryIfFailed(outcome);
      const keys = outcome.ok ? endedClaimsIn(outcome.value) : [];
      while (keys.length > 0)
        controlStore.commit(
          { if: [], put: [], remove: keys.splice(0, recordLimits.writesMax) },
          retryIfFailed,
        );
    });
  }
}
