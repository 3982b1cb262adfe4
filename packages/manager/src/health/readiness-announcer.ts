/**
 * Gossips that this node is not ready, so that routers prefer other nodes. A ready node has no tag, like a node of an older release.
 * The tag is only a hint: a rolling restart requests the readiness from the node itself.
 */
import { type Clock, describeError, type Logger, type TimerHandle } from '@cluster/core';
import { tagNames } from '../membership/node-info.ts';
import type { MembershipComponent } from '../membership/ports.ts';

const pollMs = 1000;
/** A node that has recovered should get its share of the queries soon. */
const unreadyPollMs = 250;
/** Shorter failures, as during a start or a leader election, would be over before gossip has spread them. */
const graceMs = 2000;

export interface ReadinessAnnouncerOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly membership: Pick<MembershipComponent, 'setTag'>;
  readonly isReady: () => boolean;
  /** Whether the application holds readiness back, which is announced without delay. */
  readonly isHeld: () => boolean;
  /** False once the node leaves or fails: gossip may then have stopped. */
  readonly isMember: () => boolean;
}

export class ReadinessAnnouncer {
  readonly #options: ReadinessAnnouncerOptions;
  #timer: TimerHandle | null = null;
  #unreadySinceMs: number | null = null;
  #isAnnounced = false;

  constructor(options: ReadinessAnnouncerOptions) {
    this.#options = options;
  }

  /** Checks the readiness now, and then at intervals until `stop`. */
  refresh(): void {
    const { clock, isHeld, isReady } = this.#options;
    const nowMs = clock.nowMs();
    this.#unreadySinceMs = isReady() ? null : (this.#unreadySinceMs ?? nowMs);
    const isFailing =
      this.#unreadySinceMs !== null && (this.#isAnnounced || nowMs - this.#unreadySinceMs >= graceMs);
    this.#announce(isFailing || isHeld());
    this.#timer?.cancel();
    this.#timer = clock.setTimer(this.#isAnnounced ? unreadyPollMs : pollMs, () => this.refresh());
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #announce(isUnready: boolean): void {
    if (isUnready === this.#isAnnounced) return;
    this.#isAnnounced = isUnready;
    const { logger, membership } = this.#options;
    try {
      membership.setTag?.(tagNames.unready, isUnready ? '1' : null);
    } catch (error) {
      if (!this.#options.isMember()) return;
      // The application's metadata may fill the packet.
      logger.log('warn', 'cannot announce the readiness of this node in gossip', {
        error: describeError(error),
      });
    }
  }
}
