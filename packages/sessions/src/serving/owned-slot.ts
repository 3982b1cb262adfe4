/** A slot that this node's lease owns: its latest known record, its sessions, and the leases to which they are replicated. */
import type { Due } from '@cluster/core/support';
import type { Held } from '@cluster/leases/support';
import type { SlotRecord } from '../slots/slot-record.ts';
import type { SlotChange } from '../slots/slot-writer.ts';
import type { CopySource, CopyTrack } from './backup-sender.ts';
import type { Session } from './session.ts';
import type { SlotSessions } from './slot-sessions.ts';

const none: readonly never[] = [];

export class OwnedSlot implements CopySource, Due {
  readonly slot: number;
  readonly stored: SlotSessions;
  readonly sessions: ReadonlyMap<string, Session>;
  record!: SlotRecord;
  /** The revision of the record. */
  revision = 0;
  // Every request needs these three fields of the record, which is seldom in the CPU cache.
  epoch = 0;
  since = 0;
  /** The record has a `next`. */
  isWanted = false;
  /** The lease with the backup replica. Null: the record names none. */
  copy: CopyTrack<OwnedSlot> | null = null;
  /** The leases in the record's `next`, except this lease and the current backup. */
  next: readonly CopyTrack<OwnedSlot>[] = none;
  /** Since when the record has had a `next`. */
  nextSinceMs = 0;
  /** This lease is writing to the record which lease should get the backup replica, or that there is none. */
  isChangingCopy = false;
  /** The lease that is to replace a silent backup replica. */
  replacement: string | null = null;
  /** The latest commit that hands the slot over, or moves the backup replica to another lease. */
  handover: SlotChange | null = null;
  /** Number of requests that are running, or whose result the backup replica has not acknowledged. */
  activeRequests = 0;
  /** Number of requests whose handler is running. */
  runningRequests = 0;
  /** Some caller has had a response from this slot, here or at an earlier owner. */
  hasAnswered: boolean;
  /** While callers wait for a backup replica: when they get their responses without one. */
  dueMs = 0;
  place = -1;
  /** The wait for a backup replica has timed out. Until there is one, callers get their responses immediately. */
  isAlone = false;
  /** New requests have to wait, because the slot is being handed over. */
  isHolding = false;

  constructor(slot: number, stored: SlotSessions, { value, revision }: Held<SlotRecord>) {
    this.slot = slot;
    this.stored = stored;
    this.sessions = stored.sessions;
    this.hasAnswered = stored.sessions.size > 0;
    this.setRecord(value, revision);
  }

  setRecord(record: SlotRecord, revision: number): void {
    this.record = record;
    this.revision = revision;
    this.epoch = record.epoch;
    this.since = record.since;
    this.isWanted = record.next !== null;
  }

  /** Whether callers wait because no other lease has a backup replica, or because the backup is silent. */
  get isAwaitingCopy(): boolean {
    return this.place >= 0;
  }

  /** Whether the leases in `next` have every state, except those of requests in flight. */
  get isNearlyCopied(): boolean {
    return this.next.every(({ isScanning, pending }) => !isScanning && pending <= 2 * this.activeRequests);
  }

  /**
   * Whether no request is running, and the leases in `next` have every state. Callers may still wait for the current backup replica:
   * they get their responses when the slot has been handed over.
   */
  get isQuiet(): boolean {
    const { next } = this.record;
    const { copy } = this;
    const staysNamed = copy !== null && (next?.owner === copy.lease || next?.copy === copy.lease);
    return (
      this.runningRequests === 0 &&
      this.next.every(({ isUpToDate }) => isUpToDate) &&
      (!staysNamed || copy.isUpToDate)
    );
  }
}
