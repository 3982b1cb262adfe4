/**
 * Finds the home of each slot that this node owns: the datacenter from which its sessions are called most. The owner only writes the
 * home into the slot's record. The lease controller moves the slot (decision 0035).
 *
 * A datacenter becomes the home when it makes twice as many calls as any other, and remains so until another one makes as many.
 * Either must hold for several consecutive samples, so that neither chance nor a burst moves a slot.
 */
import type { Clock, TimerHandle } from '@cluster/core';
import { nodeOfLease } from '@cluster/leases/support';
import type { SessionLimits } from '../limits.ts';
import type { SlotTable } from '../slots/table.ts';
import type { OwnedSlot } from './owned-slot.ts';
import type { Slots } from './slots.ts';

/** Settings for tracking which datacenter calls each slot most. */
export interface HomeOptions {
  /** `''`: not known. */
  readonly datacenterOf: (nodeId: string) => string;
  /** Sampling interval. Default 15 s. */
  readonly lookMs?: number | undefined;
  /** Minimum number of calls to a slot per sample. Default 20. */
  readonly callsMin?: number | undefined;
}

interface Parts {
  readonly clock: Clock;
  readonly limits: SessionLimits;
  readonly table: SlotTable;
  readonly slots: Slots;
}

interface Calls {
  /** Since the last verdict, by `node/<id>`. */
  readonly byNode: Map<string, number>;
  /** The last verdict, and how often it was found in a row. */
  home: string | undefined;
  times: number;
}

const consecutiveSamples = 4;
const leadFactor = 2;
/** How full the nodes of a home datacenter may get if all slots go there: for an incoming slot, and for one that stays. */
const fullMax = { coming: 0.5, staying: 0.8 };

export class Homes {
  readonly #options: HomeOptions & Parts;
  readonly #calls = new Map<number, Calls>();
  /** Nodes that serve sessions, by datacenter. Calls are counted only while there are several. */
  readonly #nodes = new Map<string, number>();
  #timer: TimerHandle;

  constructor(options: HomeOptions & Parts) {
    this.#options = options;
    this.#timer = this.#scheduleSample();
  }

  /** @param node `node/<id>` of the node that made the call, or forwarded it for a client. */
  count(slot: number, node: string): void {
    if (this.#nodes.size < 2) return;
    let calls = this.#calls.get(slot);
    if (calls === undefined)
      this.#calls.set(slot, (calls = { byNode: new Map(), home: undefined, times: 0 }));
    add(calls.byNode, node, 1);
  }

  stop(): void {
    this.#timer.cancel();
  }

  #scheduleSample(): TimerHandle {
    const { clock, lookMs = 15_000 } = this.#options;
    return clock.setTimer(lookMs, () => this.#sample());
  }

  #sample(): void {
    const { datacenterOf, slots } = this.#options;
    this.#timer = this.#scheduleSample();
    this.#nodes.clear();
    for (const lease of slots.serving) add(this.#nodes, datacenterOf(nodeOfLease(lease)), 1);
    this.#nodes.delete('');
    for (const [slot, calls] of this.#calls) {
      const owned = slots.get(slot);
      if (owned === undefined || this.#nodes.size < 2) this.#calls.delete(slot);
      else this.#classify(owned, calls);
    }
  }

  #classify(owned: OwnedSlot, calls: Calls): void {
    const { callsMin = 20, datacenterOf, slots } = this.#options;
    if ([...calls.byNode.values()].reduce((sum, count) => sum + count, 0) < callsMin) return;
    const counts = new Map<string, number>();
    for (const [node, count] of calls.byNode) add(counts, datacenterOf(node.slice('node/'.length)), count);
    calls.byNode.clear();
    const [[first, most] = ['', 0], [, second] = ['', 0]] = [...counts].sort((a, b) => b[1] - a[1]);
    const isHome = first === owned.record.home;
    const leads = isHome ? most > second : most >= leadFactor * second;
    const home =
      leads && this.#fits(owned, first, isHome ? fullMax.staying : fullMax.coming) ? first : undefined;
    calls.times = home === calls.home ? calls.times + 1 : 1;
    calls.home = home;
    if (calls.times >= consecutiveSamples && home !== owned.record.home) slots.setHome(owned, home);
  }

  /** Ids are hashed, so other slots hold about as much as this one. Each may bring its backup replica. */
  #fits({ sessions }: OwnedSlot, datacenter: string, share: number): boolean {
    const { limits, table } = this.#options;
    let bytes = 0;
    for (const { weight } of sessions.values()) bytes += 2 * weight;
    const nodesFilled = table.size * Math.max(sessions.size / limits.ownMax, bytes / limits.bytesMax);
    return nodesFilled < share * (this.#nodes.get(datacenter) ?? 0);
  }
}

const add = (counts: Map<string, number>, name: string, count: number): void =>
  void counts.set(name, (counts.get(name) ?? 0) + count);
