/**
 * Keeps the Raft leaders in the datacenter where most writes originate, which saves those writes a WAN round trip.
 *
 * Elections ignore datacenters, so that a cluster always gets a leader quickly. A leader elsewhere transfers leadership
 * afterwards, once a voter in the preferred datacenter has been stable for a while. A transfer briefly blocks writes, so
 * failed attempts back off.
 */
import { type Clock, describeError, type Logger, type TimerHandle } from '@cluster/core';
import { backoffMs } from '@cluster/core/support';
import type { CompleteLog } from '../replication/ports.ts';
import type { MembershipPort } from '../membership/ports.ts';
import type { MessengerComponent } from '../messaging/ports.ts';
import { tagNames, unreadyAmong } from '../membership/node-info.ts';

const pollMs = 5000;
const pauseMaxMs = 300_000;
const timeoutMs = 2000;

export interface PreferredLeaderOptions {
  readonly nodeId: string;
  /** The preferred datacenter. */
  readonly prefer: string;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly membership: Pick<MembershipPort, 'members'>;
  readonly messenger: Pick<MessengerComponent, 'isConnected'>;
  /** Nodes in state `draining` are about to restart. */
  readonly balancer: { endpoints(): readonly { readonly nodeId: string; readonly state: string }[] };
  readonly logs: () => readonly (CompleteLog | null)[];
}

export class PreferredLeader {
  readonly #options: PreferredLeaderOptions;
  /** The eligible nodes at the last poll. */
  #eligible: readonly string[] = [];
  #pauseMs = pollMs;
  #attempts = 0;
  #isStopped = false;
  #timer: TimerHandle;

  constructor(options: PreferredLeaderOptions) {
    this.#options = options;
    this.#timer = options.clock.setTimer(pollMs, () => void this.#poll());
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer.cancel();
  }

  async #poll(): Promise<void> {
    const { clock, logs, nodeId } = this.#options;
    const before = this.#eligible;
    this.#eligible = this.#findEligible();
    // A node that is back may be gone again.
    const lasting = this.#eligible.filter((id) => before.includes(id));
    const isElsewhere = !this.#eligible.includes(nodeId);
    const led = logs().filter((log) => log?.status().role === 'leader');
    const results = isElsewhere
      ? await Promise.all(led.map((log) => this.#transferLeadership(log, lasting)))
      : [];
    this.#pauseMs = results.includes(false) ? backoffMs(this.#pauseMs, 1, pauseMaxMs) : pollMs;
    if (!this.#isStopped) this.#timer = clock.setTimer(this.#pauseMs, () => void this.#poll());
  }

  /** The nodes in the preferred datacenter that are ready, and that no rolling restart is taking down. */
  #findEligible(): readonly string[] {
    const { balancer, membership, messenger, nodeId, prefer } = this.#options;
    const leaving = balancer.endpoints().filter(({ state }) => state === 'draining');
    const unready = unreadyAmong(membership.members());
    return membership
      .members()
      .filter(({ state, tags }) => state === 'Alive' && tags[tagNames.datacenter] === prefer)
      .map(({ id }) => id)
      .filter((id) => id === nodeId || (messenger.isConnected(id) && !unready.includes(id)))
      .filter((id) => leaving.every((one) => one.nodeId !== id));
  }

  /** @returns false when it failed. */
  async #transferLeadership(log: CompleteLog | null, able: readonly string[]): Promise<boolean> {
    const voters = log?.status().voters.filter((id) => able.includes(id)) ?? [];
    const to = voters[this.#attempts % Math.max(1, voters.length)];
    if (to === undefined) return true;
    this.#attempts++;
    try {
      await log?.transferLeadership(to, { timeoutMs });
      return true;
    } catch (error) {
      const { logger, prefer } = this.#options;
      logger.log('info', `leadership transfer to ${to} in ${prefer} failed`, {
        error: describeError(error),
      });
      return false;
    }
  }
}
