/**
 * Commits changes to the slots that this lease owns. Changes are batched, because after a failover, and when a node is drained,
 * there are hundreds of them: while one commit is in flight, further changes are collected for the next.
 *
 * The conditions of a commit are the record of each slot, this node's lease, and the leases that get a slot or a backup replica.
 * After a refusal, each slot gets its current record. Revisions are never reused, so a refusal is final.
 */
import type { Clock } from '@cluster/core';
import { CancellableClock } from '@cluster/core/support';
import type { Commit, ControlStore, NodeLease } from '@cluster/leases';
import { type Held, nodeLeaseRecord, nodeOfLease, recordLimits } from '@cluster/leases/support';
import { type SlotRecord, slotRecord } from './slot-record.ts';

export interface SlotChange {
  readonly slot: number;
  readonly record: SlotRecord;
  /** The revision of the slot's record that this change replaces. */
  readonly revision: number;
  /** Leases that must not have ended when the change is committed. */
  readonly needs: readonly string[];
}

export interface SlotWriterOptions {
  readonly clock: Clock;
  readonly controlStore: Pick<ControlStore, 'read'>;
  readonly lease: Pick<NodeLease, 'commit'>;
  readonly afterTurn: (run: () => void) => void;
  /** The known revision of a lease's record. Null: the lease has ended. */
  readonly revisionOf: (lease: string) => number | null;
  /** Called with the slot's record after the commit of a change was decided. `isRefused`: the record has not changed. */
  readonly onDecided: (change: SlotChange, now: Held<SlotRecord> | null, isRefused: boolean) => void;
}

const pauseMs = 100;
/** How many commits may be in flight. Those that are retried because they got no response do not count. */
const commitsMax = 2;

export class SlotWriter {
  readonly #options: SlotWriterOptions;
  readonly #timers: CancellableClock;
  #waiting: SlotChange[] = [];
  #inFlight = 0;
  #isStopped = false;

  constructor(options: SlotWriterOptions) {
    this.#options = options;
    this.#timers = new CancellableClock(options.clock);
  }

  write(change: SlotChange): void {
    this.#waiting.push(change);
    if (this.#waiting.length === 1) this.#options.afterTurn(() => this.#flush());
  }

  stop(): void {
    this.#isStopped = true;
    this.#timers.stop();
  }

  #flush(): void {
    while (this.#waiting.length > 0 && this.#inFlight < commitsMax)
      this.#commit(this.#waiting.splice(0, countForCommit(this.#waiting)));
  }

  #commit(changes: readonly SlotChange[]): void {
    if (this.#isStopped) return;
    const { lease } = this.#options;
    const commit = this.#commitOf(changes);
    // One of the leases has ended. Nothing was sent, so the present record is the outcome.
    if (commit === null) return this.#refuse(changes);
    this.#inFlight++;
    lease.commit(commit, (outcome) => {
      this.#inFlight--;
      if (this.#isStopped) return;
      if (this.#waiting.length > 0) this.#options.afterTurn(() => this.#flush());
      // The commit may have been applied, or may still be. Only retrying the same commit gives a definite outcome.
      if (!outcome.ok) return void this.#timers.setTimer(pauseMs, () => this.#commit(changes));
      const { result, revision } = outcome.value;
      if (result !== 'committed') return this.#refuse(changes);
      for (const change of changes)
        this.#options.onDecided(change, { value: change.record, revision }, false);
    });
  }

  #commitOf(changes: readonly SlotChange[]): Commit | null {
    const conditions = changes.map(({ slot, revision }) => ({ key: slotRecord.key(slot), revision }));
    for (const need of new Set(changes.flatMap(({ needs }) => needs))) {
      const revision = this.#options.revisionOf(need);
      if (revision === null) return null;
      conditions.push({ key: nodeLeaseRecord.key(nodeOfLease(need)), revision });
    }
    return {
      if: conditions,
      put: changes.map(({ slot, record }) => slotRecord.put(slot, record)),
      remove: [],
    };
  }

  /**
   * A single change may have caused the refusal of all, so each is tried alone. After the refusal of a single change, its record is read.
   */
  #refuse(changes: readonly SlotChange[]): void {
    if (changes.length > 1) {
      for (const change of changes) this.#commit([change]);
      return;
    }
    const [change] = changes;
    if (change !== undefined) this.#readRecord(change);
  }

  #readRecord(change: SlotChange): void {
    if (this.#isStopped) return;
    const { controlStore, onDecided } = this.#options;
    const { slot, revision } = change;
    controlStore.read([slotRecord.key(slot)], (outcome) => {
      if (this.#isStopped) return;
      if (!outcome.ok) return void this.#timers.setTimer(pauseMs, () => this.#readRecord(change));
      const [entry] = outcome.value.entries;
      const now = entry === undefined ? null : { value: slotRecord.decode(entry), revision: entry.revision };
      onDecided(change, now, now?.revision === revision);
    });
  }
}

/**
 * How many of the changes fit into one commit. Its conditions are each slot, each lease that gets something, and the lease of this node. A
 * store takes one change of a key, so a second change of the same slot has to wait for the next commit.
 */
function countForCommit(changes: readonly SlotChange[]): number {
  const leases = new Set<string>();
  const slots = new Set<number>();
  const end = changes.findIndex(({ slot, needs }, before) => {
    if (slots.has(slot)) return true;
    slots.add(slot);
    for (const need of needs) leases.add(need);
    return before + 1 + leases.size + 1 > recordLimits.conditionsMax;
  });
  return end < 0 ? changes.length : end;
}
