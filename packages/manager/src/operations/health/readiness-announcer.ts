/**
 * Gossips that this node is not ready, so that routers prefer other nodes. A ready node has no tag.
 * The tag is only a hint: a rolling restart requests the readiness from the node itself.
 */
import type { Clock, Logger, TimerHandle } from '@cluster/core';
import { describeError } from '@cluster/core/support';
import { smallClusterNodesMax } from '../../base/cluster-size.ts';
import { jitterOf } from '../../base/jitter.ts';
import { tagNames } from '../../network/membership/node-info.ts';
import type { MembershipPort } from '../../network/membership/ports.ts';

/** A node that has recovered should get its share of the queries soon. An idle one should rarely wake up. */
const pollMs = { announced: 250, changing: 1000, settled: 30_000 };
/** A check scans every shard, and a node that is starting hundreds of them has no CPU time to spare. */
export const pollMsPerShard = 4;
/** Some checks fail only a few seconds after their cause, such as the loss of the leader. */
const changingMs = 5000;
/** Shorter failures, as during a start or a leader election, would be over before gossip has spread them. */
const graceMs = 2000;
/**
 * While a large cluster starts or lacks a leader, all its gateways are unready together. Their tags would tell a router little, and each
 * is one more member change for every node. So they wait in proportion to the cluster's size, and not all equally long.
 */
const sharedGraceMsPerNode = 300;

/** `awaitsVoters`: a node without a replica is unready only because it has not reached a voter with a leader. */
export type Readiness = 'ready' | 'awaitsVoters' | 'unready';

export interface ReadinessAnnouncerOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly membership: Pick<MembershipPort, 'setTag'>;
  readonly nodeId: string;
  readonly readiness: () => Readiness;
  /** The number of live nodes. */
  readonly nodes: () => number;
  /** The number of shards. Default: 0. */
  readonly shards?: number;
  /** Whether the application holds readiness back, which is announced without delay. */
  readonly isHeld: () => boolean;
  /** False once the node leaves or fails: gossip may then have stopped. */
  readonly isMember: () => boolean;
}

export class ReadinessAnnouncer {
  readonly #options: ReadinessAnnouncerOptions;
  readonly #sharedGraceMsPerNode: number;
  #timer: TimerHandle | null = null;
  #unreadySinceMs: number | null = null;
  #isAnnounced = false;
  #changedMs = -Infinity;
  #isSettled = false;
  #nodesMax = 0;

  constructor(options: ReadinessAnnouncerOptions) {
    this.#options = options;
    this.#sharedGraceMsPerNode = jitterOf(options.nodeId)(sharedGraceMsPerNode);
  }

  /** Checks the readiness now, and then at intervals until `stop`. */
  refresh(): void {
    const { clock, isHeld } = this.#options;
    const [nowMs, readiness, nodes] = [clock.nowMs(), this.#options.readiness(), this.#options.nodes()];
    this.#unreadySinceMs = readiness === 'ready' ? null : (this.#unreadySinceMs ?? nowMs);
    // A node that is still meeting the others cannot know yet how large the cluster is.
    if (readiness === 'awaitsVoters' && (nodes === 1 || nodes > this.#nodesMax)) this.#unreadySinceMs = nowMs;
    this.#nodesMax = Math.max(this.#nodesMax, nodes);
    const isShared = readiness === 'awaitsVoters' && nodes > smallClusterNodesMax;
    const waitMs = isShared ? nodes * this.#sharedGraceMsPerNode : graceMs;
    const isFailing =
      this.#unreadySinceMs !== null && (this.#isAnnounced || nowMs - this.#unreadySinceMs >= waitMs);
    this.#announce(isFailing || isHeld());
    const isSettled = this.#unreadySinceMs === null && nowMs - this.#changedMs >= changingMs;
    this.#schedule(this.#isAnnounced ? 'announced' : isSettled ? 'settled' : 'changing');
  }

  /** Call it after an event that may affect the readiness. */
  changed(): void {
    this.#changedMs = this.#options.clock.nowMs();
    if (this.#isSettled) this.#schedule('changing');
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #schedule(pace: keyof typeof pollMs): void {
    this.#isSettled = pace === 'settled';
    this.#timer?.cancel();
    const { clock, shards = 0 } = this.#options;
    this.#timer = clock.setTimer(Math.max(pollMs[pace], pollMsPerShard * shards), () => this.refresh());
  }

  #announce(isUnready: boolean): void {
    if (isUnready === this.#isAnnounced) return;
    this.#isAnnounced = isUnready;
    const { logger, membership } = this.#options;
    try {
      membership.setTag(tagNames.unready, isUnready ? '1' : null);
    } catch (error) {
      if (!this.#options.isMember()) return;
      // The application's metadata may fill the packet.
      logger.log('warn', 'cannot announce the readiness of this node in gossip', {
        error: describeError(error),
      });
    }
  }
}
