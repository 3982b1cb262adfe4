/**
 * Each node's part in a rolling restart, whichever node coordinates it. During a restart every node holds a lease, so
 * that its return is visible. When its turn comes, a node transfers its Raft leaderships.
 *
 * The `restart` record carries the instruction, because a message could be lost with its sender.
 */
import type { Clock, TimerHandle } from '@cluster/core';
import type { Cancellable, NodeLease, RecordsView } from '@cluster/leases';
import { type RestartRecord, restartRecord } from '@cluster/leases/support';
import type { GroupReport, NodeReport } from '../../network/messaging/control-schemas.ts';
import { isComplete } from './progress.ts';

/** A Raft group on this node. */
export interface RestartGroup {
  report(): GroupReport;
  /** The voter to ask next; undefined if none should be asked now. Without it, the other voters are asked in turn. */
  successor?(): string | undefined;
  /** Starts a leadership transfer. The next report shows whether it succeeded. */
  transferLeadership(to: string): void;
}

/** Ports of {@link RestartAgent}. */
export interface RestartAgentOptions {
  readonly nodeId: string;
  readonly clock: Clock;
  readonly lease: NodeLease;
  readonly records: RecordsView;
  readonly groups: () => readonly RestartGroup[];
  readonly transactions: () => { readonly count: number; readonly oldestMs: number };
  /** Called with each new state of the rolling restart, and with null when it ends. */
  readonly onProgress: (record: RestartRecord | null) => void;
  /** Whether this process has begun to leave. It then takes and reports no lease, which would look like that of its successor. */
  readonly isDeparting?: () => boolean;
}

const pauseMs = 500;
/** For so long after the last node is back, a call on another node still belongs to that restart. */
const closeAfterMs = 60_000;

/** Performs this node's part of the rolling restart that the control store records. */
export class RestartAgent {
  readonly #options: RestartAgentOptions;
  readonly #watch: Cancellable;
  #need: Cancellable | null = null;
  #needsLease = false;
  #timer: TimerHandle | null = null;
  #closeTimer: TimerHandle | null = null;
  #isLeaving = false;
  #attempts = 0;
  #seenRevision = 0;

  constructor(options: RestartAgentOptions) {
    this.#options = options;
    this.#watch = options.records.onChange(() => this.#recordsChanged());
    this.#recordsChanged();
  }

  get isLeaving(): boolean {
    return this.#isLeaving;
  }

  /** Whether a rolling restart drains this node, or has a live coordinator and has not halted. */
  get isInProgress(): boolean {
    const { records } = this.#options;
    const record = records.get(restartRecord)?.value;
    return this.#isLeaving || (record?.halted === null && records.stands(record.by));
  }

  report(): NodeReport {
    const { groups, isDeparting, lease, transactions } = this.#options;
    const { count, oldestMs } = transactions();
    return {
      life: lease.isHeld() && isDeparting?.() !== true ? lease.id : null,
      groups: groups().map((group) => group.report()),
      transactions: count,
      oldestTransactionMs: oldestMs,
    };
  }

  stop(): void {
    this.#watch.cancel();
    this.#timer?.cancel();
    this.#closeTimer?.cancel();
    this.#need?.cancel();
  }

  #recordsChanged(): void {
    const { records, lease, onProgress } = this.#options;
    const held = records.get(restartRecord);
    if ((held?.revision ?? 0) !== this.#seenRevision) {
      this.#seenRevision = held?.revision ?? 0;
      this.#closeTimer?.cancel();
      if (held?.value.node === this.#options.nodeId) this.#closeLater();
      onProgress(held?.value ?? null);
    }
    this.#needLease(held !== undefined);
    const isLeaving = held !== undefined && isTurnOf(held.value, lease.id);
    if (isLeaving === this.#isLeaving) return;
    this.#isLeaving = isLeaving;
    this.#transferLeadership();
  }

  /** The last node removes the record of a complete restart, so that no later request is taken for its end. */
  #closeLater(): void {
    const { clock, isDeparting, lease, records } = this.#options;
    this.#closeTimer = clock.setTimer(closeAfterMs, () => {
      this.#closeLater();
      const held = records.get(restartRecord);
      if (held === undefined || !isComplete(held.value, records) || isDeparting?.() === true) return;
      const key = restartRecord.key();
      lease.commit({ if: [{ key, revision: held.revision }], put: [], remove: [key] }, () => undefined);
    });
  }

  #needLease(isNeeded: boolean): void {
    if (isNeeded === this.#needsLease || (isNeeded && this.#options.isDeparting?.() === true)) return;
    // Set before the call, because taking a lease changes the control store, which calls this method again.
    this.#needsLease = isNeeded;
    if (isNeeded) this.#need = this.#options.lease.need({});
    else this.#need?.cancel();
  }

  /** Repeated while it is this node's turn, because the voter that was asked to lead may have been unable to. */
  #transferLeadership(): void {
    this.#timer?.cancel();
    if (!this.#isLeaving) return;
    const { groups, nodeId, clock } = this.#options;
    this.#attempts++;
    for (const group of groups()) {
      const { isLeader, voters } = group.report();
      if (!isLeader) continue;
      const others = voters.filter((id) => id !== nodeId);
      const to = group.successor ? group.successor() : others[this.#attempts % Math.max(1, others.length)];
      if (to !== undefined) group.transferLeadership(to);
    }
    this.#timer = clock.setTimer(pauseMs, () => this.#transferLeadership());
  }
}

const isTurnOf = ({ halted, life: lease, step }: RestartRecord, own: string | null): boolean =>
  halted === null && own !== null && lease === own && (step === 'draining' || step === 'restarting');
