/**
 * Notifies dead members that they were declared dead, so that they refute if they are alive.
 *
 * When one dead member comes back, the network to other dead members may work again as well. So for a while, one random dead member
 * is sent its dead claim in every probe period.
 *
 * Deviation: memberlist does not do this. When a partition heals, there are hundreds of refutations, and a member that misses one
 * considers a live member dead until the next push/pull. In a pool of a hundred that takes a minute and a half.
 */
import type { Sink } from '@cluster/core';
import type { CheckpointOf } from '@cluster/core/support';
import type { SwimEffect } from './effects.ts';
import type { Gossip } from './gossip.ts';
import type { Membership } from './membership.ts';
import type { CoreContext } from './core-context.ts';
import { checksumVersion } from './prober.ts';
import { protocolMax } from './versions.ts';

/** Probe periods for which this continues after a dead member came back. */
const periods = 30;

export class DeathNotifier {
  readonly #context: CoreContext;
  readonly #members: Membership;
  readonly #gossip: Gossip;
  #dueMs = 0;

  constructor(context: CoreContext, members: Membership, gossip: Gossip) {
    this.#context = context;
    this.#members = members;
    this.#gossip = gossip;
  }

  /** Call this with every packet. Packets arrive several times in a period, so no timer is needed. */
  notifyOne(nowMs: number, out: Sink<SwimEffect>): void {
    const { counts, lastReturnMs, order } = this.#members;
    const { probePeriodMs } = this.#context.options.config;
    if (counts.dead === 0 || nowMs < this.#dueMs || nowMs - lastReturnMs > periods * probePeriodMs) return;
    this.#dueMs = nowMs + probePeriodMs;
    const isDead = (name: string): boolean => this.#members.isIn(name, 'dead');
    for (const node of order.sample(1, isDead, this.#context.prng)) {
      const row = this.#members.row(node);
      const claim = {
        type: 'dead',
        incarnation: row.incarnation,
        node,
        from: this.#context.self.name,
      } as const;
      this.#gossip.send(row.address, [claim], protocolMax(row) >= checksumVersion, out);
    }
  }

  checkpoint() {
    return { dueMs: this.#dueMs };
  }

  restore({ dueMs }: CheckpointOf<DeathNotifier>): void {
    this.#dueMs = dueMs;
  }
}
