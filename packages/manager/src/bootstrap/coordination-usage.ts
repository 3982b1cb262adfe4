/** Tracks whether a cluster's control store has been used, which counts like a write when two clusters meet. */
import { nodeLeaseRecord } from '@cluster/leases';
import { slotRecord } from '@cluster/sessions';
import type { CoordinationComponent } from '../coordination/ports.ts';
import { usageSpans } from '../replication/durable-state.ts';

export class CoordinationUsage {
  readonly #component: CoordinationComponent;
  /** A node without a replica sees only the changes. A lock leaves no record once it is released. */
  #hasSeenUse = false;

  /** @param onUsed called for the first use. */
  constructor(component: CoordinationComponent, onUsed: () => void) {
    this.#component = component;
    component.onUsed?.(onUsed);
    const listening = component.coordination.records.onChange((keys) => {
      if (![...keys].some((key) => usageSpans.some((span) => key.startsWith(span) && key !== span))) return;
      listening.cancel();
      this.#hasSeenUse = true;
      onUsed();
    });
  }

  get hasServed(): boolean {
    const { records } = this.#component.coordination;
    if (this.#hasSeenUse || this.#component.isUsed?.() === true || records.all(slotRecord).size > 0)
      return true;
    // A node with databases holds a node lease for their transactions. Any other one took it for a lock.
    return [...records.all(nodeLeaseRecord).values()].some(({ value }) => value.participants.length === 0);
  }
}
