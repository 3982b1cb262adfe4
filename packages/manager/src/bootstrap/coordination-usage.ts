/** Tracks whether a cluster has served a lock or session, which counts like a write when two clusters meet. */
import { claimRecord, nodeLeaseRecord, type RecordsView } from '@cluster/leases';
import { slotRecord } from '@cluster/sessions';

export class CoordinationUsage {
  readonly #records: RecordsView;
  #hasSeenLock = false;

  /** @param onLock called for the first lock, which leaves no record once it is released. */
  constructor(records: RecordsView, onLock: () => void) {
    this.#records = records;
    const prefix = claimRecord.key('');
    const listening = records.onChange((keys) => {
      if (![...keys].some((key) => key.startsWith(prefix) && key !== prefix)) return;
      listening.cancel();
      this.#hasSeenLock = true;
      onLock();
    });
  }

  get hasServed(): boolean {
    const records = this.#records;
    if (this.#hasSeenLock || records.all(slotRecord).size > 0) return true;
    // A node with databases holds a node lease for their transactions. Any other one took it for a lock.
    return [...records.all(nodeLeaseRecord).values()].some(({ value }) => value.participants.length === 0);
  }
}
