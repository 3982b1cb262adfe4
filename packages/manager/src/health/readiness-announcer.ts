/**
 * Gossips that this node is not ready, so that routers prefer other nodes. A ready node has no tag, like a node before 0.5.
 * The tag is only a hint: a rolling restart requests the readiness from the node itself.
 */
import { type Clock, describeError, type Logger, type TimerHandle } from '@cluster/core';
import { tagNames } from '../membership/node-info.ts';
import type { MembershipPort } from '../membership/ports.ts';

/** A node that has recovered should get its share of the queries soon. An idle one should rarely wake up. */
const pollMs = { announced: 250, changing: 1000, settled: 30_000 };
/** Some checks fail only a few seconds after their cause, such as the loss of the leader. */
const changingMs = 5000;
/** Shorter failures, as during a start or a leader election, would be over before gossip has spread them. */
const graceMs = 2000;

export interface ReadinessAnnouncerOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly membership: Pick<MembershipPort, 'setTag'>;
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
  #changedMs = -Infinity;
  #isSettled = false;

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
    this.#timer = this.#options.clock.setTimer(pollMs[pace], () => this.refresh());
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
